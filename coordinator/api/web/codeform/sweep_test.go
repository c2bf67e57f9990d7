package codeform_test

import (
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

const form = "/codes/everything"

var nights = []upload{{"image", "night-1.fits", "1"}, {"image", "night-2.fits", "2"}}

// keptFiles returns the fields with which a form keeps its uploads.
func keptFiles(page string) (pairs []string) {
	for _, m := range regexp.MustCompile(`name="([\w.]+\.keep)" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		pairs = append(pairs, m[1], html.UnescapeString(m[2]))
	}
	return pairs
}

// started checks that a form has started a sweep, and returns it.
func (b browser) started(a *coordtest.Answer, name string, rows int) (s userapi.Sweep) {
	b.t.Helper()
	if got := a.Header.Get("Location"); got != "/sweeps/"+name {
		b.t.Fatalf("status %d, location %q, want the sweep %s: %s", a.Status, got, name, a.Text())
	}
	if b.JSON(coordtest.Alice, "/sweeps/"+name, &s); s.Counts.Rows != rows {
		b.t.Errorf("the sweep %s has %d rows, want %d", name, s.Counts.Rows, rows)
	}
	return s
}

func TestVary(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	fields := []string{
		"form.name", "scan", "count", "3", "tables.url", "https://example.org/t.vot", "password", "hush",
		"ratio.vary", "on", "ratio.how", "range", "ratio.first", "0.2", "ratio.last", "3.2", "ratio.count", "5",
		"ratio.steps", "log", "band.vary", "on", "band.list", "g", "band.list", "r",
	}

	// Nothing starts until the button names the number of jobs.
	page := b.sendForm(form, nights, append(fields, "PHASE", "RUN")...).Text()
	coordtest.CheckHas(t, page, "Run 20 jobs", "Nothing has started yet.", "5 values: 0.2, 0.4, 0.8, 1.6, 3.2",
		"Keep 2 files", "<td>night-1_0.2_g</td>", "--each &#39;image=@night-*.fits&#39;", "--each ratio=log:0.2:3.2:5")
	fields = append(append(fields, keptFiles(page)...), "form.count", hiddenValue(t, page, "form.count"))
	coordtest.CheckHas(t, b.sendForm(form, nil, append(fields, "form.do", "enter")...).Text(), "Run 20 jobs")
	b.Open(404, "/sweeps/scan")
	s := b.started(b.sendForm(form, nil, fields...), "scan", 20)
	b.started(b.sendForm(form, nil, fields...), "scan", 20) // the browser sends it twice

	again := b.Open(200, form+"?from="+s.ID)
	coordtest.CheckHas(t, again, "Keep 2 files", `value="0.2 0.4 0.8 1.6 3.2"`, "Unchanged rows: 20.")
	finer := b.sendForm(form, nil, append(fields, "ratio.count", "9", "form.do", "count")...)
	coordtest.CheckHas(t, finer.Text(), "Run 16 jobs")
	fields[3] = "4"
	coordtest.CheckHas(t, b.sendForm(form, nil, fields...).Text(), `name="form.replace"`)

	preview := b.Send(coordtest.Form(form+"/preview", "count", "3", "image.from", "upload", "image.file", "a.fits",
		"image.file", "b.fits", "text.vary", "on", "text.list", "a, b\r\nc\r\n", "tables.file", "t.vot"))
	coordtest.CheckHas(t, preview.Text(), "Run 4 jobs", "2 values: a, b, c")
}

func TestTryTheFirstRow(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	fields := []string{"form.name", "scan", "count", "3", "tables.url", "https://example.org/t.vot",
		"band.vary", "on", "band.list", "g", "band.list", "r"}
	const button, started = "Try the first row", "The first row has started"
	page := b.sendForm(form, nights, fields...).Text()
	coordtest.CheckHas(t, page, button, "Run 4 jobs")

	fields = append(fields, keptFiles(page)...)
	try := func(more ...string) string {
		return b.sendForm(form, nil, slices.Concat(fields, more, []string{"form.do", "try"})...).Text()
	}
	coordtest.CheckHas(t, try(), started, `href="/sweeps/scan"`, "Run 3 jobs", "Unchanged rows: 1.", "Keep 2 files")
	fields[3] = "4"
	coordtest.CheckHas(t, try("form.replace", "on"), started, "Run 3 jobs")
	b.started(b.sendForm(form, nil, append(fields, "form.count", "3")...), "scan", 4)

	fields[3] = "5"
	if page := try("form.replace", "on"); !strings.Contains(page, "Nothing has started") || strings.Contains(page, button) {
		t.Errorf("want no trial that would replace all rows:\n%s", page)
	}
}

func TestWrongValuesOfASweep(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	for want, fields := range map[string][]string{
		"“0,2”":                  {"ratio.vary", "on", "ratio.list", "0,2 0,4"},
		"Has no values":          {"ratio.vary", "on"},
		"A range needs":          {"ratio.vary", "on", "ratio.how", "range", "ratio.first", "1"},
		"letters, digits":        {"ratio.vary", "on", "ratio.list", "1 2", "form.name", "my scan"},
		"Paste a table":          {"form.rows", "table"},
		"Line 3, column count":   {"form.rows", "table", "form.table", "row,count\r\nlow,1\r\nhigh,400\r\n"},
		"Line 2, column image":   {"form.rows", "table", "form.table", "image\r\nmissing.fits\r\n"},
		"has no such parameter":  {"form.rows", "table", "form.table", "mass\r\n1\r\n"},
		"you have no such sweep": {"image.from", "sweep", "image.sweep", "sweep:nothing/answer"},
	} {
		a := b.sendForm(form, nil, append(fields, "count", "3", "tables.url", "https://example.org/t.vot")...)
		if a.Status != 422 || !strings.Contains(a.Text(), want) {
			t.Errorf("%q: got status %d, want 422 and %q:\n%s", fields, a.Status, want, a.Text())
		}
	}
}

func TestTableOfRows(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	table := upload{"form.upload", "rows.csv",
		"row;image;count\nquiet;night-1.fits;1\npeak;night-2.fits;2\nlate;night-2.fits;2\n"}
	fields := []string{"form.name", "states", "form.rows", "table", "tables.url", "https://example.org/t.vot"}
	page := b.sendForm(form, append(nights, table, upload{"image", "spare.fits", "3"}), fields...).Text()
	coordtest.CheckHas(t, page, "Run 3 jobs", "Use rows.csv", "From the table</p>", "No row of the table uses 1 file of image")

	s := b.started(b.sendForm(form, nil, append(append(fields, keptFiles(page)...), "form.count", "3")...), "states", 3)
	coordtest.CheckHas(t, b.Open(200, form+"?from="+s.ID), "row,image,count\nquiet,night-1.fits,1\n", "Unchanged rows: 3.")
}

func TestNewTableReplacesTheKeptOne(t *testing.T) {
	b := newBrowser(t, coordtest.New(t)).Login(coordtest.Alice)
	fields := []string{"form.name", "texts", "form.rows", "table", "form.do", "count"}
	page := b.sendForm("/codes/probe", []upload{{"form.upload", "old.csv", "text\na\nb\n"}}, fields...).Text()
	corrected := []upload{{"form.upload", "new.csv", "text\nc\nd\ne\n"}}
	page = b.sendForm("/codes/probe", corrected, append(fields, keptFiles(page)...)...).Text()
	coordtest.CheckHas(t, page, "Run 3 jobs", "Use new.csv")
}

func TestRunAgainAsksForSecrets(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	fields := []string{"password", "hidden", "tables.url", "https://example.org/t.vot", "count", "1"}
	job := b.created(b.sendForm(form, nights[:1], fields...))
	sweep := b.started(b.sendForm(form, nights, append(fields, "form.name", "s", "form.count", "2")...), "s", 2)
	for _, id := range []string{job.ID, sweep.ID} {
		coordtest.CheckHas(t, b.Open(200, form+"?from="+id), "a secret is not copied")
	}
}

func TestSearchOfResults(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything)).Login(coordtest.Alice)
	start := func(label string) string {
		files := []upload{{"image", label + ".fits", label}, {"tables", "t.vot", "t"}}
		return "consort:" + b.created(b.sendForm(form, files, "count", "1", "RUNID", label)).ID + "/answer"
	}
	vega, deneb := start("vega"), start("deneb")
	coordtest.CheckHas(t, b.Open(200, form), vega, deneb, "answer of vega (vega.fits), when it has completed")
	coordtest.CheckHas(t, b.Open(200, "/jobs"), `title="vega.fits">vega.fits</td>`)

	for _, a := range []*coordtest.Answer{
		b.sendForm(form, nil, "count", "1", "tables.search", "vega", "form.do", "enter"),
		b.Send(coordtest.Form(form+"/preview", "tables.search", "vega")),
	} {
		if a.Status != 200 || !strings.Contains(a.Text(), vega) || strings.Contains(a.Text(), deneb) {
			t.Errorf("a search for vega: got status %d, want 200 and only its result:\n%s", a.Status, a.Text())
		}
	}
}

func TestSweepOfAProgramAgain(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything))
	change, err := b.API().SubmitSweep(t.Context(), userapi.SubmitSweep{
		Name: "scan", Definition: "everything", Values: map[string][]string{"tables": {"https://example.org/t.vot"}},
		Each: []userapi.Each{{Name: "band", Text: "g,r"}, {Name: "count", Text: "1..3"}}, // not the order of the form
	})
	if err != nil {
		t.Fatal(err)
	}
	coordtest.CheckHas(t, b.Login(coordtest.Operator).Open(200, form+"?from="+change.Sweep.ID), "Unchanged rows: 6.")
}
