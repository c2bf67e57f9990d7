package web

import (
	"context"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/markdown"
	"consort/shared/uws"
)

// codesPage is the first page.
type codesPage struct {
	Search, URL, JobsURL string
	Codes                []code
	Published            bool // there are codes, perhaps not in this search
	NoSite               bool // no site is online
	Running, Failed      []attention
	Welcome              *welcome // nil if the operator has no text
	IsVisitor            bool     // must log in to run a code, and sees nothing about sites and jobs

	Root string // for links to the manual
}

// code is a code that users can run.
type code struct {
	URL, Title, Name, Version, Purpose string
	Sites                              string
	Waits, Runs                        string // usual times; "" if no run is known
	Bars                               []bar
	Outcomes                           string // the bars in words
}

// bar is a run of a code. Its attributes are those of an SVG rectangle.
type bar struct {
	X, Y, Height int
	Failed       bool
}

// attention is a job that the user may want to look at.
type attention struct {
	Phase, URL, Title string
	Since             template.HTML // how long it runs or waits
	Reason            string
}

// maxAttention is how many jobs each list of the first page has.
const maxAttention = 8

func (h *Handlers) getCodes(c *fiber.Ctx) error {
	o, refusal := h.newOverview(c)
	if refusal != nil && !(h.PublicCodes && o.user.Anonymous) {
		return refusal
	}
	query, err := request.Query(c)
	if err != nil {
		return err
	}
	search, _, err := query.Single("q")
	if err != nil {
		return err
	}
	if refusal != nil {
		return o.sendPublicCodes(c, search)
	}

	p, err := o.load(request.Context(c))
	if err != nil {
		return err
	}
	p.Welcome, p.NoSite = h.welcome(c), !o.Scheduler.HasSite(o.user.Owner())
	if err := o.addCodes(p, search, o.code); err != nil {
		return err
	}
	parts, err := o.parts(p)
	if err != nil {
		return err
	}
	return h.pages.Send(c, "codes", page.Page{
		Title: "Codes", Section: "codes", Content: p,
		Live: page.Path(c, "live") + "?have=" + live.Fingerprint(parts),
	})
}

// getCodesLive sends the changes of the first page.
func (h *Handlers) getCodesLive(c *fiber.Ctx) error {
	o, err := h.newOverview(c)
	if err != nil {
		return err
	}
	return h.Feeds.Stream(c, live.Source{
		Key:    "codes",
		Topics: []watch.Topic{watch.Owner(o.user.Owner())},
		Parts: func(ctx context.Context) ([]live.Part, error) {
			p, err := o.load(ctx)
			if err != nil {
				return nil, err
			}
			return o.parts(p)
		},
	}, strings.Clone(c.Query("have")))
}

// overview makes the first page for one user. It does not depend on the request.
type overview struct {
	*Handlers
	user auth.Principal
	root string
}

func (h *Handlers) newOverview(c *fiber.Ctx) (*overview, error) {
	o := &overview{h, request.Principal(c), page.Root(c)}
	return o, h.Guard.Allow(o.user, auth.ListJobs, auth.Cluster)
}

// load reads the jobs that need attention.
func (o *overview) load(ctx context.Context) (*codesPage, error) {
	p := &codesPage{URL: o.root + "/", JobsURL: o.root + "/jobs", Root: o.root}
	active, err := o.Jobs.Page(ctx, o.user, jobs.Query{
		Owner: o.user.Owner(), Limit: maxAttention, WithoutRows: true, Sweeps: true,
		Phases: []string{string(uws.Queued), string(uws.Executing), string(uws.Suspended)},
	})
	if err != nil {
		return nil, err
	}
	for _, s := range active.Sweeps {
		p.Running = append(p.Running, o.sweepAttention(s))
	}
	for _, j := range active.Jobs {
		p.Running = append(p.Running, o.attention(j))
	}
	if p.Failed, err = o.failedSweeps(ctx); err != nil {
		return nil, err
	}
	failed, err := o.Jobs.UnseenProblems(ctx, o.user, maxAttention)
	for _, j := range failed {
		p.Failed = append(p.Failed, o.attention(j))
	}
	return p, err
}

func (o *overview) attention(j *state.Job) attention {
	a := attention{Phase: j.Phase, URL: o.root + request.EscapePath("jobs", j.Id), Title: page.JobTitle(j)}
	since := max(j.QueuedUs, j.StartedUs)
	switch uws.Phase(j.Phase) {
	case uws.Executing:
		since = j.StartedUs
	case uws.Queued, uws.Suspended:
	default:
		since, a.Reason = 0, o.Scheduler.Explain(j)
	}
	if since > 0 {
		a.Since = page.Since(time.UnixMicro(since))
	}
	return a
}

// parts returns the parts of the page that change.
func (o *overview) parts(p *codesPage) ([]live.Part, error) {
	var parts []live.Part
	for _, name := range []string{"running", "failed"} {
		html, err := o.pages.Render("codes", name, p)
		if err != nil {
			return nil, err
		}
		parts = append(parts, live.Part{ID: name, HTML: html})
	}
	return parts, nil
}

// addCodes adds the codes that match a search. show returns what the page shows of a code. Codes for tests come last.
func (o *overview) addCodes(p *codesPage, search string, show func(*definitions.Published) code) error {
	published, err := o.Definitions.List(o.user)
	if err != nil {
		return err
	}
	p.Search, p.Published = strings.TrimSpace(search), len(published) > 0
	slices.SortStableFunc(published, func(a, b *definitions.Published) int {
		return isTest(a) - isTest(b)
	})
	for _, d := range published {
		if matchesSearch(d.Definition, search) {
			p.Codes = append(p.Codes, show(d))
		}
	}
	return nil
}

// publicCode returns a code without its sites and runs.
func (o *overview) publicCode(published *definitions.Published) code {
	d := published.Definition
	return code{
		URL: o.root + request.EscapePath("codes", d.Name), Title: d.Title, Name: d.Name, Version: d.Version,
		Purpose: firstSentence(d.Description),
	}
}

func (o *overview) code(published *definitions.Published) code {
	d, shown := published.Definition, o.publicCode(published)
	shown.Sites = strings.Join(o.Scheduler.Sites(o.Jobs.Plan(o.user, published, jobs.Request{}).Needs()), ", ")
	stats := o.Jobs.RunStats(o.user, d.Name)
	shown.Waits, shown.Runs = page.UsualTime(stats.MedianWait), page.UsualTime(stats.MedianRun)
	shown.Bars, shown.Outcomes = bars(stats.Last)
	return shown
}

// isTest returns 1 for codes that only test sites and clients, 0 for others.
func isTest(d *definitions.Published) int {
	if d.Definition.Subtype == "test" {
		return 1
	}
	return 0
}

// firstSentence returns the first sentence of a description.
func firstSentence(text string) string {
	text = markdown.Plain(text)
	if i := strings.Index(text, ". "); i >= 0 {
		return text[:i+1]
	}
	return text
}

const (
	barStep     = 7  // from one bar to the next
	barBaseline = 20 // failed runs hang below this line
)

// bars returns the last runs as bars, oldest first. The longest run has the highest bar.
func bars(runs []jobs.Run) (all []bar, words string) {
	longest, failed := 0.0, 0
	for _, r := range runs {
		longest = max(longest, r.Seconds)
	}
	for i, r := range slices.Backward(runs) {
		b := bar{X: (len(runs) - 1 - i) * barStep, Y: barBaseline + 2, Height: 6, Failed: !r.Completed}
		if r.Completed {
			b.Height = 4
			if longest > 0 {
				b.Height += int(r.Seconds / longest * (barBaseline - 4))
			}
			b.Y = barBaseline - b.Height
		} else {
			failed++
		}
		all = append(all, b)
	}
	return all, fmt.Sprintf("%d completed, %d failed", len(runs)-failed, failed)
}

// matchesSearch reports whether a code has all words of a search. Parts of words match too.
func matchesSearch(d *definition.Definition, search string) bool {
	text := []string{d.Name, d.Title, d.Description, d.Type, d.Subtype}
	text = append(text, d.Aliases...)
	for _, p := range d.People {
		text = append(text, p.Name)
	}
	for _, s := range d.Software {
		text = append(text, s.Name)
	}
	all := strings.ToLower(strings.Join(text, "\n"))
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsNumber(r) }
	return !slices.ContainsFunc(strings.FieldsFunc(strings.ToLower(search), isSeparator), func(word string) bool {
		return !strings.Contains(all, word)
	})
}
