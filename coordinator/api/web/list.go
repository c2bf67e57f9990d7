package web

import (
	"cmp"
	"context"
	"html/template"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/meter"
	"consort/shared/progress"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// phaseGroup is a tab of the list.
type phaseGroup struct {
	name, title string
	phases      []uws.Phase
	always      bool // shown although it has no jobs
}

var phaseGroups = []phaseGroup{
	{"", "All", nil, true},
	{"draft", "Drafts", []uws.Phase{uws.Pending}, false},
	{"waiting", "Waiting", []uws.Phase{uws.Queued, uws.Suspended}, true},
	{"held", "Held", []uws.Phase{uws.Held}, false},
	{"running", "Running", []uws.Phase{uws.Executing}, true},
	{"completed", "Completed", []uws.Phase{uws.Completed}, true},
	{"failed", "Failed", []uws.Phase{uws.Error}, true},
	{"aborted", "Aborted", []uws.Phase{uws.Aborted}, true},
	{"archived", "Archived", []uws.Phase{uws.Archived}, true},
}

// listPage is the list of jobs.
type listPage struct {
	Filters              filters
	Codes, Sites         []string
	ManySites            bool // the name is typed instead
	AllOwners            bool
	CanBeShared          bool // anonymous users cannot get shares
	Tabs                 []tab
	Headings             []heading
	Rows                 []row
	RowsHTML             []template.HTML // Rows, already rendered; rendering them again would be slow
	Empty                emptyList
	Older, Newest        string // addresses; "" if there is no such page
	First, Next          string // likewise, in a sorted list
	SortedPart           int64  // how many lines were sorted, if these are not all
	ConfirmURL, CodesURL string

	Root string // for links to the manual
}

// tab is a link to the jobs of some phases.
type tab struct {
	URL, Title string
	Count      int64
	HasCount   bool
	Current    bool
}

// row is a job or a sweep in a list.
type row struct {
	Phase, ID, ShortID, URL, Title string
	Code, Site, Owner              string
	Created                        time.Time
	Waited, Ran                    template.HTML
	Command                        string // of a script, unless the title has it
	Input, Outcome                 string
	Progress                       progress.Report
	Failed, CanChange, IsSweep     bool
}

// emptyList says why a list has no jobs.
type emptyList struct {
	Show, NoJobs, Searching bool
	IsGuest                 bool
	AllURL, CodesURL, Older string
}

func (h *Handlers) getJobs(c *fiber.Ctx) error {
	f, err := readFilters(c)
	if err != nil {
		return err
	}
	l := h.newJobList(c, f)
	p, err := l.load(request.Context(c))
	if err != nil {
		return err
	}
	if err := h.addChoices(c, p); err != nil {
		return err
	}
	parts, err := l.parts(p)
	if err != nil {
		return err
	}
	for _, row := range parts[0].Items {
		p.RowsHTML = append(p.RowsHTML, template.HTML(row.HTML))
	}
	if len(f.Mistakes) > 0 {
		c.Status(http.StatusBadRequest)
	}
	return h.pages.Send(c, "jobs", page.Page{
		Title: "Jobs", Section: "jobs", Content: p,
		Live: page.Path(c, "jobs", "live") + f.address() + "&have=" + live.Fingerprint(parts),
	})
}

// getJobsLive sends the changes of a list.
func (h *Handlers) getJobsLive(c *fiber.Ctx) error {
	f, err := readFilters(c)
	if err != nil {
		return err
	}
	l := h.newJobList(c, f)
	if err := h.Guard.Allow(l.user, auth.ListJobs, auth.Cluster); err != nil {
		return err
	}
	topic := watch.Owner(l.user.Owner())
	if l.allOwners() {
		topic = watch.All
	}
	refresh := time.Duration(0)
	if f.Shared() {
		refresh = 10 * time.Second // the topic does not have the jobs of others
	}
	return h.Feeds.Stream(c, live.Source{
		Key:    "jobs " + f.address(),
		Topics: []watch.Topic{topic},
		Parts: func(ctx context.Context) ([]live.Part, error) {
			p, err := l.load(ctx)
			if err != nil {
				return nil, err
			}
			return l.parts(p)
		},
		Refresh: refresh,
	}, strings.Clone(c.Query("have")))
}

// jobList makes the list for one user and some filters. It does not depend on the request.
type jobList struct {
	*Handlers
	user    auth.Principal
	root    string
	filters filters
	meter   *meter.Meter
}

func (h *Handlers) newJobList(c *fiber.Ctx, f filters) *jobList {
	return &jobList{h, request.Principal(c), page.Root(c), f, meter.From(request.Context(c))}
}

func (l *jobList) path(segments ...string) string { return l.root + request.EscapePath(segments...) }

// allOwners reports whether the list has the jobs of all owners.
func (l *jobList) allOwners() bool {
	return l.Guard.Allow(l.user, auth.ListAllJobs, auth.Cluster) == nil
}

// load reads the jobs.
func (l *jobList) load(ctx context.Context) (*listPage, error) {
	query, err := l.filters.query()
	if err != nil {
		return nil, err
	}
	p := &listPage{
		Root:    l.root,
		Filters: l.filters, AllOwners: l.allOwners(), CanBeShared: !l.user.Anonymous,
		ConfirmURL: l.path("jobs", "confirm"),
		CodesURL:   l.root + "/",
		Headings:   l.filters.headings(),
	}
	add := l.addNewest
	if l.filters.isSorted() {
		add = l.addSorted
	}
	read := func(q jobs.Query) (*state.JobPage, error) { return l.Jobs.Page(ctx, l.user, q) }
	if err := add(p, withSweeps(query), read); err != nil {
		return nil, err
	}
	if query.Cursor != "" {
		p.Newest = l.filters.at("").address()
	}
	if p.Tabs, err = l.tabs(ctx); err != nil {
		return nil, err
	}
	p.Empty = emptyList{
		Show: len(p.Rows) == 0, NoJobs: !l.filters.narrowed() && len(query.Phases) == 0, Searching: p.Older != "",
		AllURL: l.path("jobs"), CodesURL: l.root + "/", Older: p.Older, IsGuest: l.Guard.IsGuest(l.user),
	}
	return p, nil
}

// addNewest adds one page of the list with the newest job first, and the link to the next page.
func (l *jobList) addNewest(p *listPage, q jobs.Query, read func(jobs.Query) (*state.JobPage, error)) error {
	found, err := read(q)
	if err != nil {
		return err
	}
	if p.Rows, err = l.rows(found.Jobs); err != nil {
		return err
	}
	p.Rows = l.addSweeps(p.Rows, found.Sweeps)
	if found.Next != "" {
		p.Older = l.filters.at(found.Next).address()
	}
	return nil
}

func (l *jobList) tabs(ctx context.Context) ([]tab, error) {
	counts, err := l.Jobs.Counts(ctx, l.user, l.filters.Get("owner"))
	if err != nil {
		return nil, err
	}
	total := int64(0)
	for _, n := range counts {
		total += int64(n)
	}

	hasCounts := !l.filters.with("owner", "").narrowed() // the counters know only phase and owner
	var tabs []tab
	for _, g := range phaseGroups {
		link := l.filters.with("phase", g.name).at("")
		t := tab{
			URL: link.address(), Title: g.title, HasCount: hasCounts && g.name != "archived",
			Current: g.name == l.filters.Get("phase"),
		}
		for _, p := range g.phases {
			t.Count += int64(counts[string(p)])
		}
		if g.name == "" {
			t.Count = total
		}
		if g.always || t.Count > 0 || t.Current {
			tabs = append(tabs, t)
		}
	}
	return tabs, nil
}

// rows returns what the list shows of jobs. Completed ones have a returned value, and the values that their user gave,
// because these distinguish the runs of a code.
func (l *jobList) rows(list []*state.Job) ([]row, error) {
	given, err := l.Jobs.Given(l.user, list)
	if err != nil {
		return nil, err
	}
	returned, err := l.Jobs.FirstValues(l.user, list)
	if err != nil {
		return nil, err
	}
	var rows []row
	for _, j := range list {
		r := l.row(j)
		r.Input = filesText(given[j.Id].Files)
		r.addCommand(given[j.Id].Fill(l.Definitions.Command(l.user, j.Definition, j.DefinitionVersion)))
		if uws.Phase(j.Phase) == uws.Completed || r.Outcome == "" {
			r.Outcome = valuesText(given[j.Id].Parameters)
		}
		if v := returned[j.Id]; v != nil {
			r.Outcome = strings.TrimSuffix(v.Short()+" · "+r.Outcome, " · ")
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func (r *row) addCommand(line string) {
	start, isCut := strings.CutSuffix(r.Title, "…")
	isInTitle := line == r.Title || isCut && strings.HasPrefix(line, start)
	if !isInTitle {
		r.Command = usertext.Shorten(line, maxValues)
	}
}

// filesText returns the files of an input as one line, such as "night-1.fits and 39 more".
func filesText(names []string) string {
	if len(names) == 0 {
		return ""
	}
	first := names[0]
	if address, err := url.Parse(first); err == nil && address.Host != "" {
		first = path.Base(address.Host + address.Path)
	}
	if len(names) > 1 {
		return first + " and " + page.Number(int64(len(names)-1)) + " more"
	}
	return first
}

// maxValues is the length in characters of the values in a list.
const maxValues = 120

// valuesText returns parameters as one line, such as "max_period 54, time_unit d".
func valuesText(parameters []*command.Parameter) string {
	var texts []string
	for _, p := range parameters {
		texts = append(texts, p.Name+" "+strings.Join(strings.Fields(strings.Join(p.Values, " ")), " "))
	}
	return usertext.Shorten(strings.Join(texts, ", "), maxValues)
}

// row returns what the list shows of a job.
func (l *jobList) row(j *state.Job) row {
	r := row{
		Phase: j.Phase, ID: j.Id, ShortID: j.Id[:11], URL: l.path("jobs", j.Id), Title: page.JobTitle(j),
		Code: l.Jobs.ShownName(j.Definition, j.DefinitionVersion), Site: j.Site, Created: time.UnixMicro(j.CreatedUs),
		Failed:    uws.Phase(j.Phase) == uws.Error,
		CanChange: l.Guard.Allow(l.user, auth.ChangeJob, auth.Job(j)) == nil,
	}
	if l.allOwners() || j.Owner != l.user.Owner() {
		r.Owner = j.Owner
	}

	r.Ran = span(j.StartedUs, j.EndedUs)
	if j.ReusedFrom == "" {
		r.Waited = span(j.QueuedUs, cmp.Or(j.StartedUs, j.EndedUs))
	}
	if uws.Phase(j.Phase) != uws.Completed {
		r.Outcome = l.Scheduler.Explain(j)
	}
	if r.Progress = l.Jobs.Progress(l.user, j); !r.Progress.IsZero() {
		r.Outcome = strings.TrimSuffix(r.Progress.String()+"; "+r.Outcome, "; ")
	}
	return r
}

// span returns the time between two times of the state, in microseconds. If the second one is 0, it still grows.
func span(fromUs, toUs int64) template.HTML {
	switch {
	case fromUs == 0:
		return "–"
	case toUs == 0:
		return page.Since(time.UnixMicro(fromUs))
	}
	return template.HTML(page.Duration(time.Duration(toUs-fromUs) * time.Microsecond))
}

// parts returns the parts of the page that change.
func (l *jobList) parts(p *listPage) ([]live.Part, error) {
	parts := []live.Part{{ID: "rows", List: true}}
	for _, r := range p.Rows {
		html, err := l.pages.Render("jobs", "row", r)
		if err != nil {
			return nil, err
		}
		parts[0].Items = append(parts[0].Items, live.Item{ID: r.ID, HTML: html})
	}
	for _, part := range []struct {
		name    string
		content any
	}{{"tabs", p.Tabs}, {"empty", p.Empty}} {
		html, err := l.pages.Render("jobs", part.name, part.content)
		if err != nil {
			return nil, err
		}
		parts = append(parts, live.Part{ID: part.name, HTML: html})
	}
	return parts, nil
}

// maxSiteChoices is the length of a menu in which a site can still be found.
const maxSiteChoices = 100

// addChoices adds the codes and sites that the filters offer.
func (h *Handlers) addChoices(c *fiber.Ctx, p *listPage) error {
	published, err := h.Definitions.List(request.Principal(c))
	if err != nil {
		return err
	}
	for _, d := range published {
		p.Codes = append(p.Codes, d.Record.Name)
	}
	scripts, err := h.Definitions.OwnScripts(request.Principal(c))
	if err != nil {
		return err
	}
	p.Codes = append(scripts, p.Codes...)
	if chosen := p.Filters.Get("definition"); chosen != "" && !slices.Contains(p.Codes, chosen) {
		p.Codes = append(p.Codes, chosen) // withdrawn, or with a version
	}
	sites, err := h.Sites.List(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	if p.ManySites = len(sites) > maxSiteChoices; p.ManySites {
		return nil
	}
	for _, s := range sites {
		p.Sites = append(p.Sites, s.Name)
	}
	return nil
}
