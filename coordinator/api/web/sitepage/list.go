package sitepage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/live"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/sitestatus"
	"consort/shared/definition"
	"consort/shared/userapi"
)

const (
	// pageSize is how many sites a page has. Each is a column of the table of codes.
	pageSize = 12
	// refresh is how often an open page is made again. It follows no events, because each poll of a site is one.
	refresh = 10 * time.Second
)

// listPage is the page /sites.
type listPage struct {
	Root, Search      string
	Total, TakingJobs int
	IsSearchable      bool
	FirstURL, NextURL string
	Sites             []siteRow
	HasActivity       bool // of some site
	Codes             []codeRow
	Findings          []finding
	MayAnnounce       bool
}

// siteRow is a site.
type siteRow struct {
	userapi.SiteStatus
	Size      string
	Badge     page.Badge
	IsOffline bool
	Tests     string // how many have not passed
	Downtime  *userapi.Downtime
	IsDown    bool
	ManageURL string

	// Only with Activity.
	Wait          string
	Bars          []bar
	Ended, Failed int64
}

var outcomeBadges = map[string]page.Badge{
	definition.Passed: {State: "ok", Word: "Passed"}, definition.Failed: {State: "bad", Word: "Failed"},
	definition.Differs: {State: "warn", Word: "Differs"},
}

var batchNames = map[string]string{
	"slurm": "Slurm", "htcondor": "HTCondor", "gridengine": "Grid Engine", "oar": "OAR", "pbs": "PBS", "local": "None",
}

// bar has the attributes of an SVG rectangle.
type bar struct {
	X, Y, Height int
	Failed       bool
}

// codeRow is a code, with a cell for each site of the page.
type codeRow struct {
	Name, URL string
	Cells     []cell
}

// cell is a code at a site. Without a badge, it has only the text.
type cell struct {
	Badge     page.Badge
	IsRunning bool
	Text      string
}

// finding is a test that has not passed.
type finding struct{ State, Title, Text, JobURL string }

// listing makes the page for one user. It does not depend on the request.
type listing struct {
	*Handlers
	user  auth.Principal
	root  string
	query sitestatus.Query
}

func (h *Handlers) newListing(c *fiber.Ctx) (*listing, error) {
	pairs, err := request.Query(c)
	if err != nil {
		return nil, err
	}
	search, _, searchErr := pairs.Single("q")
	from, _, err := pairs.Single("from")
	l := &listing{h, request.Principal(c), page.Root(c), sitestatus.Query{Search: search, Cursor: from, Limit: pageSize}}
	return l, cmp.Or(h.Guard.Allow(l.user, auth.ReadSites, auth.Cluster), searchErr, err)
}

// address returns the address of a path with the search, for the sites from a name on.
func (l *listing) address(path, from string) string {
	return l.root + path + "?" + url.Values{"q": {l.query.Search}, "from": {from}}.Encode()
}

func (h *Handlers) getList(c *fiber.Ctx) error {
	l, err := h.newListing(c)
	if err != nil {
		return err
	}
	p, err := l.load(request.Context(c))
	if err != nil {
		return err
	}
	return h.pages.Send(c, "sites", page.Page{
		Title: "Sites", Section: "sites", Content: p, Live: l.address("/sites/live", l.query.Cursor),
	})
}

func (h *Handlers) getListLive(c *fiber.Ctx) error {
	l, err := h.newListing(c)
	if err != nil {
		return err
	}
	return h.Feeds.Stream(c, live.Source{Key: l.address("/sites", l.query.Cursor), Parts: l.parts, Refresh: refresh}, "")
}

func (l *listing) parts(ctx context.Context) (parts []live.Part, err error) {
	p, err := l.load(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"summary", "site-rows", "code-heads", "code-rows", "findings"} {
		html, err := l.pages.Render("sites", name, p)
		if err != nil {
			return nil, err
		}
		parts = append(parts, live.Part{ID: name, HTML: html})
	}
	return parts, nil
}

func (l *listing) load(ctx context.Context) (*listPage, error) {
	list, err := l.Status.List(ctx, l.user, l.query)
	if err != nil {
		return nil, err
	}
	p := &listPage{
		Root: l.root, Search: l.query.Search, Total: list.Total, TakingJobs: list.TakingJobs,
		IsSearchable: list.Total > pageSize || l.query.Search != "",
		MayAnnounce:  l.Guard.Allow(l.user, auth.ManageCluster, auth.Cluster) == nil,
	}
	if l.query.Cursor != "" {
		p.FirstURL = l.address("/sites", "")
	}
	if list.Next != "" {
		p.NextURL = l.address("/sites", list.Next)
	}
	for _, site := range list.Sites {
		p.Sites = append(p.Sites, l.siteRow(site))
		p.HasActivity = p.HasActivity || site.Activity != nil
	}
	l.addCodes(p, list.Sites)
	return p, nil
}

func (l *listing) siteRow(site userapi.SiteStatus) siteRow {
	row := siteRow{
		SiteStatus: site, Badge: page.SiteBadge(site.State), IsOffline: site.State == userapi.SiteOffline,
		IsDown: site.State == userapi.SiteDowntime, Tests: testsText(site.Codes),
	}
	row.Batch, row.Reason = cmp.Or(batchNames[site.Batch], site.Batch, "–"), page.Sentence(site.Reason)
	if site.Total.Cores > 0 {
		row.Size = count(site.Total.Cores, "core", "cores")
	}
	if site.Total.GPUs > 0 {
		row.Size += ", " + count(site.Total.GPUs, "GPU", "GPUs")
	}
	if len(site.Downtimes) > 0 {
		row.Downtime = &site.Downtimes[0]
	}
	if l.Guard.Allow(l.user, auth.ManageSite, auth.Site(site.Name)) == nil {
		row.ManageURL = l.root + request.EscapePath("site", site.Name)
	}
	if a := site.Activity; a != nil {
		row.Wait, row.Bars = "–", bars(a)
		row.Ended, row.Failed = a.Sums()
		if a.WaitSeconds != nil {
			row.Wait = page.UsualTime(new(time.Duration(*a.WaitSeconds) * time.Second))
		}
	}
	return row
}

func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return page.Number(int64(n)) + " " + many
}

// testsText says how many tests have not passed, or is "".
func testsText(codes []userapi.SiteCode) string {
	outcomes := map[string]int{}
	for _, code := range codes {
		outcomes[code.Outcome]++
	}
	var parts []string
	if n := outcomes[definition.Failed]; n > 0 {
		parts = append(parts, count(n, "test fails", "tests fail"))
	}
	if n := outcomes[definition.Differs]; n > 0 {
		parts = append(parts, count(n, "test differs", "tests differ"))
	}
	return strings.Join(parts, ", ")
}

// bars returns a bar for each hour with attempts, and one below the line for each with failures.
func bars(a *userapi.SiteActivity) (all []bar) {
	const step, baseline, above, below = 6, 22, 20, 10
	most := int(slices.Max(a.Ended))
	for i, ended := range a.Ended {
		if good := int(ended - a.Failed[i]); good > 0 {
			height := max(1, good*above/most)
			all = append(all, bar{X: i * step, Y: baseline - height, Height: height})
		}
		if failed := int(a.Failed[i]); failed > 0 {
			all = append(all, bar{X: i * step, Y: baseline + 2, Height: max(2, failed*below/most), Failed: true})
		}
	}
	return all
}

// addCodes adds the codes that some of the sites offer, and the tests that have not passed.
func (l *listing) addCodes(p *listPage, sites []userapi.SiteStatus) {
	cells := map[string][]cell{}
	for i, site := range sites {
		for _, code := range site.Codes {
			if cells[code.Name] == nil {
				cells[code.Name] = slices.Repeat([]cell{{Text: "–"}}, len(sites))
			}
			cells[code.Name][i] = newCell(code, &site)
		}
		p.Findings = append(p.Findings, findings(l.root, &site)...)
	}
	for _, name := range slices.Sorted(maps.Keys(cells)) {
		row := codeRow{Name: name, Cells: cells[name]}
		if l.Guard.Allow(l.user, auth.CreateJob, auth.Cluster) == nil { // the page of a code is its form
			row.URL = l.root + request.EscapePath("codes", name)
		}
		p.Codes = append(p.Codes, row)
	}
}

func newCell(code userapi.SiteCode, site *userapi.SiteStatus) cell {
	isRunning := !code.Running.IsZero() && site.State != userapi.SiteOffline
	switch {
	case code.Outcome != "":
		c := cell{Badge: outcomeBadges[code.Outcome], Text: age(code.Tested) + " ago, version " + code.Version}
		if isRunning {
			c.Text += "; running again now"
		}
		return c
	case isRunning:
		return cell{IsRunning: true, Text: "for " + age(code.Running)}
	case code.Message != "":
		return cell{Text: "Not tested: " + code.Message}
	case code.HasTests && site.RunsTests, !code.Running.IsZero():
		return cell{Text: "Not tested yet"}
	}
	return cell{Text: "Offered, no test"}
}

// age returns the time since t in its largest unit.
func age(t time.Time) string {
	switch d := time.Since(t); {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d d", d/(24*time.Hour))
	case d >= time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	default:
		return fmt.Sprintf("%d min", max(1, d/time.Minute))
	}
}

// findings returns the tests of a site that have not passed.
func findings(root string, site *userapi.SiteStatus) (all []finding) {
	for _, code := range site.Codes {
		if code.Outcome == "" || code.Outcome == definition.Passed {
			continue
		}
		f := finding{
			State: outcomeBadges[code.Outcome].State, Title: code.Name + " at " + site.Name,
			Text: page.Sentence("test " + code.Message),
		}
		if code.Outcome == definition.Failed {
			f.Text += " Jobs go to other sites, if there are any, until a test passes."
		}
		if code.Job != "" {
			f.JobURL = root + request.EscapePath("jobs", code.Job)
		}
		all = append(all, f)
	}
	return all
}
