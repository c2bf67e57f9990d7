package jobpage

import (
	"context"
	"fmt"
	"html/template"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// jobOptions are the parameters of the page's address.
type jobOptions struct {
	Log  string // stderr, stdout, or "" to choose
	Find string // text to find in the log
	// Stream is the log that was chosen for an empty Log. The choice stays, so that the reader keeps their place.
	Stream string
	Line   int64  // first line of the log to show; 0: the last lines
	Show   string // result that is shown at length

	Attempt uint64 // whose log is shown, or jobs.NewestAttempt
}

// jobView makes the page of a job for one user. It does not depend on the request.
type jobView struct {
	*Handlers
	user    auth.Principal
	root    string
	id      string
	options jobOptions

	figure    *mainFigure // once it was found
	resultsOf string      // what results was made from
	results   string      // they never change, and their previews need most of the time
	steps     []stepView
	others    map[string]*state.Job // see otherJob
}

// jobPage is the page of a job. The parts are complete elements.
type jobPage struct {
	Head, Notice, Timeline, LogHead, LogFoot, Results, Facts, Lineage template.HTML
	Running, Figure, Values, Progress, LogSearch                      template.HTML
	Log                                                               []template.HTML
	Share                                                             *sharePanel // nil for readers
	Link                                                              *linkPanel  // of a visitor who has opened a link

	Root string // for links to the manual
}

// jobData is what all parts of the page are made from.
type jobData struct {
	*jobs.Job
	attempts []*state.Attempt
	now      time.Time
	runnable []*definition.Definition // see runnableCodes
	url      string                   // of the page; a page that answers a form has another address, so its links cannot be relative
}

func (d *jobData) phase() uws.Phase { return uws.Phase(d.Phase) }

// ended reports whether nothing will change any more.
func (d *jobData) ended() bool { return d.phase().Final() && !d.AttemptOpen }

func (h *Handlers) readJob(c *fiber.Ctx) (*jobs.Job, error) {
	id, err := request.Param(c, "id")
	if err != nil {
		return nil, err
	}
	j, err := h.Jobs.Get(request.Context(c), request.Principal(c), "", id)
	if err != nil {
		return nil, httperror.HideForMethod(c.Method(), err)
	}
	return j, nil
}

func (h *Handlers) newJobView(c *fiber.Ctx) (*jobView, error) {
	id, err := request.Param(c, "id")
	if err != nil {
		return nil, err
	}
	query, err := request.Query(c)
	if err != nil {
		return nil, err
	}
	v := &jobView{Handlers: h, user: request.Principal(c), root: page.Root(c), id: id}
	line := ""
	for name, field := range map[string]*string{
		"log": &v.options.Log, "find": &v.options.Find, "line": &line, "show": &v.options.Show,
		"stream": &v.options.Stream,
	} {
		if *field, _, err = query.Single(name); err != nil {
			return nil, err
		}
	}
	if line != "" {
		if _, err := fmt.Sscan(line, &v.options.Line); err != nil || v.options.Line < 1 {
			return nil, httperror.BadRequest("line must be a line number, starting at 1")
		}
	}
	if v.options.Attempt, err = request.Attempt(c); err != nil {
		return nil, err
	}
	for _, log := range []string{v.options.Log, v.options.Stream} {
		if log != "" && log != "stderr" && log != "stdout" {
			return nil, httperror.NotFound("there is no such log; the logs are stderr and stdout")
		}
	}
	return v, nil
}

func (v *jobView) path(segments ...string) string { return v.root + request.EscapePath(segments...) }

func (h *Handlers) getJob(c *fiber.Ctx) error {
	v, err := h.newJobView(c)
	if err != nil {
		return err
	}
	return v.send(c, nil)
}

// send answers with the page. made is the link that the request has made, or nil.
func (v *jobView) send(c *fiber.Ctx, made *newLink) error {
	d, err := v.load(request.Context(c))
	if isRefusal(err) && !v.Studies.Withdrawal(request.Context(c), v.id).IsZero() {
		return v.sendWithdrawn(c, v.id)
	}
	if err != nil {
		return httperror.HideForbidden(err)
	}
	if v.options.Show != "" && page.WantsPart(c) {
		return v.sendResult(c, d)
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	parts, err := v.parts(ctx, d)
	if err != nil {
		return err
	}

	content := newJobPage(parts)
	content.Root = v.root
	if content.Share = v.sharePanel(c, d); content.Share != nil {
		content.Share.New = made
	} else {
		content.Link = v.linkPanel(c, d, d.Sharing.FindLink(v.user.Link))
	}
	p := page.Page{Title: d.title(), Section: "jobs", Content: content, Connect: []string{page.SampHub}, HasFrames: true}
	if !d.ended() {
		query := new(fasthttp.Args)
		c.Context().QueryArgs().CopyTo(query)
		query.Set("stream", v.options.Stream)
		query.Set("have", live.Fingerprint(parts))
		p.Live = v.path("jobs", v.id, "live") + "?" + query.String()
	}
	return v.pages.Send(c, "job", p)
}

// getJobLive sends the changes of a job.
func (h *Handlers) getJobLive(c *fiber.Ctx) error {
	v, err := h.newJobView(c)
	if err != nil {
		return err
	}
	if _, err := h.readJob(c); err != nil {
		return err
	}
	return h.Feeds.Stream(c, live.Source{
		Key:    fmt.Sprintf("job %s %#v", v.id, v.options),
		Topics: []watch.Topic{watch.Job(v.id)},
		Parts: func(ctx context.Context) ([]live.Part, error) {
			d, err := v.load(ctx)
			if err != nil {
				return nil, err
			}
			return v.parts(ctx, d)
		},
		Refresh: 10 * time.Second, // the time line moves
	}, strings.Clone(c.Query("have")))
}

func (h *Handlers) postRun(c *fiber.Ctx) error {
	j, err := h.readJob(c)
	if err != nil {
		return err
	}
	if err := h.Jobs.Run(request.Context(c), request.Principal(c), "", j.Id); err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "jobs", j.Id))
}

// load reads the job and its attempts. If the job has ended, it also stores that its owner has seen that.
func (v *jobView) load(ctx context.Context) (*jobData, error) {
	j, attempts, err := v.Jobs.GetWithAttempts(ctx, v.user, "", v.id)
	if err != nil {
		return nil, err
	}
	d := &jobData{Job: j, attempts: attempts, now: roundedNow(time.UnixMicro(j.CreatedUs)), url: v.path("jobs", j.Id)}
	v.others = map[string]*state.Job{j.Id: j.Job}
	if d.phase().Final() {
		_ = v.Jobs.MarkSeen(ctx, v.user, v.id) // the page is more important; the next view tries again
	}
	return d, nil
}

// roundedNow returns the present for durations. It is rounded, so that parts that show durations do not change, and are
// not sent, with each line of a log.
func roundedNow(created time.Time) time.Time {
	now := time.Now()
	if now.Sub(created) < time.Minute {
		return now.Truncate(time.Second)
	}
	return now.Truncate(10 * time.Second)
}

// parts makes the parts of the page, each as an element with an id.
func (v *jobView) parts(ctx context.Context, d *jobData) ([]live.Part, error) {
	log, err := v.log(ctx, d)
	if err != nil {
		return nil, err
	}
	notice, err := v.notice(ctx, d, log)
	if err != nil {
		return nil, err
	}
	facts, err := v.facts(ctx, d)
	if err != nil {
		return nil, err
	}
	picture, err := v.lineage(ctx, d, facts)
	if err != nil {
		return nil, err
	}
	results, err := v.renderResults(ctx, d, log.Shown)
	if err != nil {
		return nil, err
	}

	parts := []live.Part{{ID: "results", HTML: results}}
	for _, part := range []struct {
		id      string
		content any
	}{
		{"main-figure", v.mainFigure(ctx, d)},
		{"head", v.head(ctx, d)}, {"notice", notice}, {"timeline", newTimeline(d)}, {"log-head", log}, {"log-foot", log},
		{"log-search", v.logSearch(d, log)},
		{"facts", facts}, {"lineage", picture}, {"values", userapi.Measurements(d.Returned())},
		{"job-progress", v.Jobs.Progress(v.user, d.Job.Job)}, {"running", v.watchURL(d)},
	} {
		html, err := v.pages.Render("job", part.id, part.content)
		if err != nil {
			return nil, err
		}
		parts = append(parts, live.Part{ID: part.id, HTML: html})
	}

	lines := live.Part{ID: "log", List: true}
	for _, line := range log.Lines {
		html, err := v.pages.Render("job", "line", line)
		if err != nil {
			return nil, err
		}
		lines.Items = append(lines.Items, live.Item{ID: fmt.Sprintf("L%d", line.Number), HTML: html})
	}
	return append(parts, lines), nil
}

// newJobPage puts the parts into a page.
func newJobPage(parts []live.Part) jobPage {
	var p jobPage
	fields := map[string]*template.HTML{
		"head": &p.Head, "notice": &p.Notice, "timeline": &p.Timeline, "log-head": &p.LogHead, "log-foot": &p.LogFoot,
		"results": &p.Results, "facts": &p.Facts, "lineage": &p.Lineage, "values": &p.Values, "job-progress": &p.Progress,
		"running": &p.Running, "main-figure": &p.Figure, "log-search": &p.LogSearch,
	}
	for _, part := range parts {
		if field := fields[part.ID]; field != nil {
			*field = template.HTML(part.HTML) // made by a template
		}
		for _, item := range part.Items {
			p.Log = append(p.Log, template.HTML(item.HTML))
		}
	}
	return p
}
