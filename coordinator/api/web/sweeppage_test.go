package web_test

import (
	"bufio"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const spectrum = `format = 2
name = "spectrum"
version = "1"
title = "Spectrum"
run.command = ["/bin/true"]
duration = { default = "1h", max = "90m" }
resources = { memory = { default = "64 MiB", min = "64 MiB", max = "1 GiB" } }
parameter = [
  { name = "energy", type = "double", default = 1, unit = "TeV" },
  { name = "angle", type = "double", default = 0 },
  { name = "note", default = "<none>" },
]
input = [{ name = "earlier", file = "earlier.txt", required = false }]

[[output]]
name = "answer"
main = true
file = "answer.txt"
values = true
value = [{ name = "flux", unit = "cm**-2" }]

[[output]]
name = "map"
file = "map.png"
content_type = "image/png"
`

// sweepWorld has the sweep "scan" of alice, who is logged in.
type sweepWorld struct {
	*coordtest.World
	alice *coordtest.Browser
}

func newWorldWithSpectrum(t *testing.T) sweepWorld {
	w := sweepWorld{World: coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.Definitions = append(c.Definitions,
			definitions.Folder{Name: "spectrum", FS: fstest.MapFS{"definition.toml": {Data: []byte(spectrum)}}})
	})}
	if errors := w.DefinitionErrors(); len(errors) > 0 {
		t.Fatal(errors)
	}
	w.alice = coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	return w
}

func newSweepWorld(t *testing.T, energies string) sweepWorld {
	w := newWorldWithSpectrum(t)
	count := fmt.Sprint(len(strings.Fields(energies)))
	w.alice.Submit("/codes/spectrum", "form.name", "scan", "form.count", count, "energy.vary", "on",
		"energy.list", energies, "angle.vary", "on", "angle.list", "0.5")
	return w
}

func (w sweepWorld) sweep() (s userapi.Sweep) {
	w.JSON(coordtest.Alice, "/sweeps/scan", &s)
	return s
}

func (w sweepWorld) complete(flux string) {
	w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput(`{"flux": `+flux+`, "flux_err": 0.213e-12}`),
		coordtest.Output{Output: "map", Path: "map.png", ContentType: "image/png", Data: []byte(flux)})
}

func find(t *testing.T, page, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("the page lacks %s:\n%s", pattern, page)
	}
	return html.UnescapeString(m[1])
}

var rowName = regexp.MustCompile(`<th scope="row">(?:<a [^>]*>)?([^<_]*)`)

// energies returns the energies of the rows of a page.
func energies(page string) string {
	var names []string
	for _, m := range rowName.FindAllStringSubmatch(page, -1) {
		names = append(names, m[1])
	}
	return strings.Join(names, " ")
}

func TestPageOfASweep(t *testing.T) {
	w := newSweepWorld(t, "1 2 3 4 5 6")
	b := w.alice
	w.complete("39.7312e-12")
	w.complete("9.234e-12")
	w.Site.TakeLease().Fail(definition.ClassDefinition, "the job needed more memory than it had", siteapi.Facts{})
	w.Site.TakeLease().Fail(definition.ClassRunLimit, "the job reached its run limit of 1h", siteapi.Facts{})
	w.Site.TakeLease().Fail(definition.ClassUser, "no <events>", siteapi.Facts{})

	page := b.Open(200, "/sweeps/scan")
	coordtest.CheckHas(t, page, "5 of 6 have ended.", "2 completed", "3 failed", "1 waiting", "&lt;none&gt;",
		"1 row ran out of memory", `name="resource_memory" value="128 MiB"`, `name="EXECUTIONDURATION" value="1h30m"`,
		"<code>no &lt;events&gt;</code>", ">cm⁻²<", `39.73e-12 <span class="err">± 0.21e-12</span>`, `/results/map"`,
		`<path class="trace`, ">Failed</text>", ">To come</text>", `<option value="flux" selected>`)
	for query, want := range map[string]string{
		"": "1 2 3 4 5 6", "order=desc": "6 5 4 3 2 1", "sort=flux": "2 1 3 4 5 6", "phase=ERROR": "3 4 5",
		"sort=flux&order=desc": "1 2 3 4 5 6", "where=energy+>+1+and+energy<4": "2 3", "where=flux>1": "",
		"where=flux>39.73e-12": "1",
	} {
		if got := energies(b.Open(200, "/sweeps/scan?"+query)); got != want {
			t.Errorf("?%s: got the rows %q, want %q", query, got, want)
		}
	}
	coordtest.CheckHas(t, b.Open(400, "/sweeps/scan?where=mass>1"), "there is no column", `value="mass&gt;1"`,
		`aria-invalid="true"`, "Rows 1–6 of 6")
	filtered := b.Open(200, "/sweeps/alice:scan?phase=COMPLETED")
	b.Open(200, find(t, filtered, `href="([^"]*)">All files`))
	table := b.Open(200, find(t, filtered, `href="([^"]*)">CSV`))
	link := b.Open(200, find(t, filtered, `data-link="([^"]*)"`))
	sent := w.Get(strings.TrimPrefix(link, w.URL)).Text()
	if strings.Count(table, "COMPLETED") != 2 || strings.Contains(table+sent, "no <events>") ||
		!strings.Contains(sent, "<VOTABLE") {
		t.Errorf("want the two completed rows in the download and by the link for TOPCAT, got:\n%s\n%s", table, sent)
	}
	w.Want(404, w.Get(strings.TrimPrefix(link, w.URL)+"x"))

	retry := "/sweeps/" + w.sweep().ID + "/retry"
	where := find(t, page, `(?s)ran out of memory.*?name="rows.where" value="([^"]*)"`)
	coordtest.CheckHas(t, b.Open(200, retry+"?where="+url.QueryEscape(where)), "Retry 1 row", `name="energy" value="3"`)
	refused := b.SendFrom(retry, "alice", retry, "rows.where", where, "energy", "much", "was.energy", "3")
	coordtest.CheckHas(t, refused.Text(), `id="refusal-energy"`, `value="much"`)
	b.Submit(retry, "rows.where", where, "resource_memory", "128MiB", "energy", "")
	testenv.WaitFor(t, "the new job of row 3", func() bool {
		page = b.Open(200, "/sweeps/scan?where=energy=3")
		return strings.Contains(page, `<th scope="row"><a`)
	})
	coordtest.CheckHas(t, page, "2 failed", "Changed by a retry", ">128 MiB<")

	job := b.Open(200, find(t, page, `<th scope="row"><a href="([^"]*)"`))
	coordtest.CheckHas(t, job, `of the sweep <a href="/sweeps/scan">scan</a>`)
	coordtest.CheckHas(t, b.Open(200, find(t, job, `Replaces the job <a href="([^"]*)"`)), "Was replaced by the job")
}

func TestRowsKeepTheirPlacesInAnOpenPage(t *testing.T) {
	w := newSweepWorld(t, "1 2")
	w.complete("5e-12")
	stream := find(t, w.alice.Open(200, "/sweeps/scan?sort=flux"), `data-live="([^"]*)"`)
	answer, stop := w.alice.Follow(stream, "same-origin")
	defer stop()
	w.complete("3e-12")

	events := bufio.NewScanner(answer.Body)
	events.Buffer(nil, 1<<20)
	for events.Scan() {
		if event := strings.ReplaceAll(events.Text(), `\"`, `"`); strings.Contains(event, ">3.00e-12 <") {
			if got := energies(event); got != "1 2" {
				t.Errorf("after an update, the rows are %q, want 1 2", got)
			}
			return
		}
	}
	t.Errorf("the stream ended without the second value: %v", events.Err())
}

func TestChangesAndRights(t *testing.T) {
	w := newSweepWorld(t, "1 2")
	alice, bob, path := w.alice, coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob), "/sweeps/"+w.sweep().ID
	w.complete("1")
	alice.Submit("/codes/spectrum", "form.name", "next", "form.count", "2", "earlier.sweep", "sweep:scan/answer")
	coordtest.CheckHas(t, alice.Open(200, path), `Is used by <a href="/sweeps/next">`)
	gathering := alice.Submit("/codes/spectrum", "earlier.ref", "sweep:scan/answer")
	coordtest.CheckHas(t, alice.Open(200, gathering), `Waits for the sweep <a href="/sweeps/scan">`)
	bob.Open(404, path)

	for name, want := range map[string]string{"nobody": "There is no user", " ": "Enter the name", "alice": "owns the sweep"} {
		coordtest.CheckHas(t, alice.SendFrom(path+"/share", "alice", path+"/share", "user", name).Text(), want, `id="refusal-user"`)
	}
	coordtest.CheckHas(t, alice.Open(200, alice.Submit(path+"/share", "user", "bob")), "The user bob")
	page := bob.Open(200, "/sweeps/alice:scan")
	if strings.Contains(page, "Abort…") || strings.Contains(page, "/sweeps/next") {
		t.Errorf("a reader sees a button or a sweep of the owner:\n%s", page)
	}
	shared := bob.Open(200, "/jobs?shared=1")
	if !strings.Contains(shared, `href="`+path+`"`) || strings.Contains(shared, `<tr id="j`) {
		t.Errorf("want the shared sweep as one line, got:\n%s", shared)
	}
	for _, change := range []string{"retry", "abort", "delete", "keep", "share"} {
		bob.Open(403, path+"/"+change)
		w.Want(http.StatusForbidden, bob.Send(coordtest.Form(path+"/"+change)))
		alice.Open(200, path+"/"+change)
	}

	for date, want := range map[string]string{
		"2001-01-01": "lies in the past", time.Now().Add(48 * time.Hour).Format(time.DateOnly): "already kept until",
	} {
		coordtest.CheckHas(t, alice.SendFrom(path+"/keep", "alice", path+"/keep", "until", date).Text(), want, `id="refusal-until"`)
	}
	alice.Submit(path+"/keep", "until", "")
	alice.Submit(path + "/abort")
	testenv.WaitFor(t, "the end of the sweep", func() bool { return w.sweep().Phase == "ABORTED" })
	coordtest.CheckHas(t, alice.Open(200, path), "Aborted: 1 row", "Delete…")
	alice.Submit(path + "/delete")
	alice.Open(404, path)
}

func TestLargeSweep(t *testing.T) {
	testenv.Slow(t)
	w := newSweepWorld(t, "1")
	b := w.alice
	b.Submit("/codes/spectrum", "RUNID", "older job")
	b.Submit("/codes/spectrum", "form.name", "large", "form.count", "1201", "energy.vary", "on", "energy.list", "1..1201")
	page := b.Open(200, "/sweeps/large?page=13")
	coordtest.CheckHas(t, page, "A sample of 1\u202f000 of the 1\u202f201 rows.",
		"Rows 1\u202f201–1\u202f201 of", ">Previous<")

	// A page of the list reads at most 750 jobs, so the older job shows that those of the rows are not read.
	testenv.WaitFor(t, "the jobs of 800 rows", func() bool {
		return strings.Contains(b.Open(200, "/sweeps/large?where=800"), `<th scope="row"><a`)
	})
	for _, path := range []string{"/jobs", "/jobs?phase=waiting", "/jobs?definition=spectrum", "/"} {
		list := b.Open(200, path)
		coordtest.CheckHas(t, list, `href="/sweeps/large"`, "1\u202f201 waiting", "older job")
		if n := strings.Count(list, `href="/jobs/j`); n != 1 {
			t.Errorf("%s has %d single jobs, want 1", path, n)
		}
	}
	if list := b.Open(200, "/jobs?phase=failed"); strings.Contains(list, "/sweeps/") {
		t.Errorf("a sweep without failed rows is among the failed jobs:\n%s", list)
	}
	coordtest.CheckHas(t, b.Open(200, "/jobs?search=LARGE"), `href="/sweeps/large"`)
	coordtest.CheckHas(t, b.Open(200, "/jobs?param=energy=800"), ">800</a>")
	if n := strings.Count(w.GetAs(coordtest.Alice, "/rest/spectrum").Text(), "<uws:jobref"); n < 802 {
		t.Errorf("the list of UWS has %d jobs, want also those of the rows", n)
	}
}

func TestMapOfAGrid(t *testing.T) {
	w := newSweepWorld(t, "1 2 3")
	w.alice.Submit("/codes/spectrum", "form.name", "scan", "form.count", "6", "energy.vary", "on",
		"energy.list", "1 2 3", "angle.vary", "on", "angle.list", "0.5 0.666666666666667 1")
	for i := range 8 {
		w.complete(fmt.Sprint(i, ".123456789"))
	}
	w.Site.TakeLease().Fail(definition.ClassUser, "no events", siteapi.Facts{})
	page := w.GetAs(coordtest.Alice, "/sweeps/scan").Text()
	figure := find(t, page, `(?s)(<figure id="figure">.*?</figure>)`)
	coordtest.CheckHas(t, page, "Partly completed")
	coordtest.CheckHas(t, figure, `id="colour-bar"`, ">0.6667<", ">7.12<")
	places := map[string]bool{}
	for _, place := range regexp.MustCompile(`</title><rect x="\S+ y="\S+`).FindAllString(figure, -1) {
		places[place] = true
	}
	if len(places) != 9 {
		t.Errorf("the cells are at %v; want 9 places, also one for the failed row", places)
	}
}

func TestKeptColumnsSurviveTheForm(t *testing.T) {
	w := newSweepWorld(t, "1")
	table, column := "|E     |KOI  |G     |angle |\n|double|char |double|double|\n|TeV   |     |mag   |      |\n"+
		" 2      2D3   8.5    5\n", "energy=E"
	for _, name := range []string{"first", "again"} {
		w.alice.Submit("/codes/spectrum", "form.name", name, "form.count", "1", "form.rows", "table", "form.table", table,
			"form.column", column, "form.carry", "KOI, G", "angle", "7")
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/api/v1/sweeps/"+name+"/table").Text(), "2,2,2D3,8.5,", ",mag")
		link := find(t, w.GetAs(coordtest.Alice, "/sweeps/"+name).Text(), `href="([^"]*)">Run again`)
		form := w.GetAs(coordtest.Alice, html.UnescapeString(link)).Text()
		table, column = strings.TrimSpace(html.UnescapeString(find(t, form, `name="form.table"[^>]*>([^<]*)`))), ""
	}
}

func TestRetryWithRetractedInput(t *testing.T) {
	w := newSweepWorld(t, "1")
	w.complete("1")
	var source string
	testenv.WaitFor(t, "the job of the row", func() bool {
		source = regexp.MustCompile(`\bj0\w+`).FindString(w.alice.Open(200, "/sweeps/scan"))
		return source != ""
	})
	client, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Alice, HTTPClient: w.Client})
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.SubmitSweep(t.Context(), userapi.SubmitSweep{
		Name: "next", Definition: "spectrum", Values: userapi.Fields{"earlier": {"consort:" + source + "/answer"}},
		Rows: &userapi.RowsTable{Columns: []string{"energy"}, Rows: []userapi.TableLine{{Cells: []string{"2"}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	w.alice.Submit("/sweeps/next/abort")
	testenv.WaitFor(t, "the aborted row", func() bool {
		return strings.Contains(w.alice.Open(200, "/sweeps/next/retry"), "Retry 1 row")
	})
	if _, err := client.Retract(t.Context(), userapi.Retract{Entity: prov.ResultID(source, "answer").String(), Reason: "a cloud"}); err != nil {
		t.Fatal(err)
	}

	refused := w.form("/sweeps/next/retry").send()
	coordtest.CheckHas(t, refused.Text(), "was retracted", "tick “Use retracted inputs”", `id="refusal-form.retracted"`)
	w.alice.Submit("/sweeps/next/retry", "form.retracted", "on")
}
