package sweeppage

import (
	"context"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/sweeps"
	"consort/coordinator/watch"
)

// The parameters of the page's address: which rows the table has, and what the plot shows.
var (
	tableOptions = []string{"phase", "where", "sort", "order", "page", "columns"}
	plotOptions  = []string{"x", "y", "colour", "logx", "logy"}
)

// sweepView makes the page of one version of a sweep for one user. It does not depend on the request.
type sweepView struct {
	*Handlers
	*sweeps.Sheet
	user    auth.Principal
	root    string
	options url.Values
}

func (h *Handlers) open(c *fiber.Ctx) (*sweepView, error) {
	name, err := request.Param(c, "name")
	if err != nil {
		return nil, err
	}
	query, err := request.Query(c)
	if err != nil {
		return nil, err
	}
	v := &sweepView{Handlers: h, user: request.Principal(c), root: page.Root(c), options: url.Values{}}
	for option, value := range query.All() {
		if value = strings.TrimSpace(value); value != "" {
			v.options.Add(option, value)
		}
	}
	v.Sheet, err = h.Sweeps.Open(request.Context(c), v.user, name)
	if c.Method() == fiber.MethodPost {
		err = auth.WithoutLapse(err)
	}
	return v, err
}

func (v *sweepView) path(segments ...string) string { return v.root + request.EscapePath(segments...) }

// below returns the address of a page that belongs to the sweep. It has the id, because a name can get another sweep.
func (v *sweepView) below(name string) string { return v.path("sweeps", v.Record.Id, name) }

func (v *sweepView) home() string { return page.SweepPath(v.root, v.user.Owner(), v.Record) }

func (v *sweepView) may(a auth.Action) bool {
	return v.Guard.Allow(v.user, a, auth.Sweep(v.Record)) == nil
}

// rowsURL returns the address of the first page of the table with other options. "" removes an option.
func (v *sweepView) rowsURL(pairs ...string) string {
	options := maps.Clone(v.options)
	options.Del("page")
	for pair := range slices.Chunk(pairs, 2) {
		if options.Del(pair[0]); pair[1] != "" {
			options.Set(pair[0], pair[1])
		}
	}
	return "?" + options.Encode() + "#rows"
}

// field is a field of a form.
type field struct{ Name, Value string }

// keptOptions returns the options that a form must send again, because it has no controls for them.
func (v *sweepView) keptOptions(names ...string) (kept []field) {
	for _, name := range names {
		for _, value := range v.options[name] {
			kept = append(kept, field{name, value})
		}
	}
	return kept
}

// sweepPage is the page of a sweep.
type sweepPage struct {
	Parts map[string]template.HTML // complete elements, by their id
	*selection

	Root string // for links to the manual
}

func (h *Handlers) getSweep(c *fiber.Ctx) error {
	v, err := h.open(c)
	if err != nil {
		return err
	}
	known := slices.Concat(tableOptions, plotOptions)
	for name := range v.options {
		if !slices.Contains(known, name) {
			return httperror.BadRequest(fmt.Sprintf("unknown parameter %.64q; known: %s", name, strings.Join(known, ", ")))
		}
	}
	content := sweepPage{Parts: map[string]template.HTML{}, selection: v.selectRows(), Root: v.root}
	if content.Problem != "" || content.Mistake != "" {
		c.Status(http.StatusBadRequest)
	}
	parts, err := v.parts(request.Context(c), content.rows)
	if err != nil {
		return err
	}
	for _, part := range parts {
		content.Parts[part.ID] = template.HTML(part.HTML) // made by a template
	}

	// The stream gets the rows of this page, so that they keep their places while the user reads them.
	follow := maps.Clone(v.options)
	follow.Set("rows", strings.Trim(fmt.Sprint(content.rows), "[]"))
	follow.Set("have", live.Fingerprint(parts))
	return h.pages.Send(c, "sweep", page.Page{
		Title: v.Record.Name, Section: "jobs", Content: content, Connect: []string{page.SampHub},
		Live: v.below("live") + "?" + follow.Encode(),
	})
}

// getSweepLive sends the changes of a sweep.
func (h *Handlers) getSweepLive(c *fiber.Ctx) error {
	v, err := h.open(c)
	if err != nil {
		return err
	}
	var rows []int
	for _, text := range strings.Fields(v.options.Get("rows")) {
		row, err := strconv.Atoi(text)
		if err != nil || row < 0 || row >= v.Len() || len(rows) == pageRows {
			return httperror.BadRequest(fmt.Sprintf(`the parameter "rows" must list at most %d row numbers`, pageRows))
		}
		rows = append(rows, row)
	}
	have, id := v.options.Get("have"), v.Record.Id
	v.options.Del("have")
	key := "sweep " + id + " " + v.options.Encode()
	v.options.Del("rows")
	v.Sheet = nil // an open page must not keep a sweep in memory

	return h.Feeds.Stream(c, live.Source{
		Key: key, Topics: []watch.Topic{watch.Job(id)},
		Parts: func(ctx context.Context) (_ []live.Part, err error) {
			now := *v
			if now.Sheet, err = h.Sweeps.Open(ctx, v.user, id); err != nil {
				return nil, err
			}
			return now.parts(ctx, rows)
		},
	}, have)
}

// parts makes the parts of the page that change, each as an element with an id. rows are those of the table.
func (v *sweepView) parts(ctx context.Context, rows []int) (parts []live.Part, err error) {
	view, err := v.Sweeps.View(v.user, v.Sheet)
	if err != nil {
		return nil, err
	}
	facts, err := v.facts(&view)
	if err != nil {
		return nil, err
	}
	offer, err := v.retryOffer()
	if err != nil {
		return nil, err
	}
	plot := v.plot()
	for _, part := range []struct {
		id      string
		content any
	}{
		{"head", v.head(&view, offer)}, {"progress", v.progress(&view)}, {"failures", v.failures(ctx, &view, offer)},
		{"plot-form", plot}, {"figure", plot}, {"facts", facts}, {"table", v.table(rows)}, {"zip", v.zipURL()},
	} {
		html, err := v.pages.Render("sweep", part.id, part.content)
		if err != nil {
			return nil, err
		}
		parts = append(parts, live.Part{ID: part.id, HTML: html})
	}
	return parts, nil
}
