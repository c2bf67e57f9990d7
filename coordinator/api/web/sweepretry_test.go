package web_test

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	dom "golang.org/x/net/html"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// openForm is the form of a page as a browser would send it.
type openForm struct {
	b      *coordtest.Browser
	action string
	values url.Values
}

// form opens a page, and returns its first form that retries rows or runs a code.
func (w sweepWorld) form(address string) *openForm {
	document, err := dom.Parse(strings.NewReader(w.alice.Open(200, address)))
	if err != nil {
		w.T.Fatal(err)
	}
	for n := range document.Descendants() {
		action := attributes(n)["action"]
		if n.Data == "form" && (strings.HasSuffix(action, "/retry") || fieldsOf(n).Has("form.name")) {
			return &openForm{w.alice, action, fieldsOf(n)}
		}
	}
	w.T.Fatalf("%s has no such form", address)
	return nil
}

func attributes(n *dom.Node) map[string]string {
	all := map[string]string{}
	for _, a := range n.Attr {
		all[a.Key] = a.Val
	}
	return all
}

func fieldsOf(form *dom.Node) url.Values {
	values := url.Values{}
	for n := range form.Descendants() {
		a := attributes(n)
		_, isChecked := a["checked"]
		_, isSelected := a["selected"]
		switch isBox := a["type"] == "checkbox" || a["type"] == "radio"; {
		case n.Data == "option" && isSelected:
			values.Add(attributes(n.Parent)["name"], a["value"])
		case n.Data == "textarea" && n.FirstChild != nil:
			values.Add(a["name"], n.FirstChild.Data)
		case n.Data != "input" || a["type"] == "file" || a["type"] == "submit" || isBox && !isChecked:
		case isBox && a["value"] == "":
			values.Add(a["name"], "on")
		default:
			values.Add(a["name"], a["value"])
		}
	}
	return values
}

// send changes some fields, and sends the form.
func (f *openForm) send(changes ...string) *coordtest.Answer {
	for pair := range slices.Chunk(changes, 2) {
		f.values.Set(pair[0], pair[1])
	}
	var pairs []string
	for name, values := range f.values {
		for _, value := range values {
			pairs = append(pairs, name, value)
		}
	}
	return f.b.Send(coordtest.Form(f.action, pairs...))
}

// newStoppedWorld has a sweep of 4 rows with a fixed note. The first has failed, and the others wait.
func newStoppedWorld(t *testing.T) sweepWorld {
	w := newWorldWithSpectrum(t)
	w.alice.Submit("/codes/spectrum", "form.name", "scan", "form.count", "4", "energy.vary", "on", "energy.list", "1..4",
		"note", "bad", "form.parallel", "1", "form.failures", "1", "PRIORITY", "3")
	w.fail()
	return w
}

func (w sweepWorld) fail() {
	w.Site.TakeLease().Fail(definition.ClassUser, "no events", siteapi.Facts{})
}

func (w sweepWorld) column(name string) string {
	var page userapi.SweepRows
	w.JSON(coordtest.Alice, "/sweeps/scan/rows", &page)
	var cells []string
	for _, row := range page.Rows {
		cells = append(cells, row.Cells[name])
	}
	return strings.Join(cells, " ")
}

func (w sweepWorld) wantColumn(name, want string) {
	w.T.Helper()
	if got := w.column(name); got != want {
		w.T.Errorf("the rows have %s = %q, want %q", name, got, want)
	}
}

func (w sweepWorld) link(text string) string {
	return find(w.T, w.alice.Open(200, "/sweeps/scan"), `href="([^"]*)">`+text)
}

func (w sweepWorld) fixed(name string) []string {
	for _, p := range w.sweep().Values {
		if p.Name == name {
			return p.Values
		}
	}
	return nil
}

func TestRetryCorrectsAStoppedSweep(t *testing.T) {
	t.Parallel()
	w := newStoppedWorld(t)
	form, stale := w.form(w.link("Change values")), w.form(w.link("Change values"))
	coordtest.CheckHas(t, form.send("form.parallel", "few", "EXECUTIONDURATION", "9h").Text(),
		`id="refusal-form.parallel"`, `id="refusal-EXECUTIONDURATION"`)
	w.Want(303, form.send("form.parallel", "2", "EXECUTIONDURATION", "80m", "note", "good", "energy", "1.5"))
	w.wantColumn("note", "good good good good")
	w.wantColumn("energy", "1.5 2 3 4")
	if got := w.fixed("note"); !slices.Equal(got, []string{"good"}) {
		t.Errorf("the fixed value is %q after the retry, want good", got)
	}
	coordtest.CheckHas(t, w.Want(409, stale.send("note", "other")).Text(), "retried meanwhile")

	w.fail()
	coordtest.CheckHas(t, w.Want(409, stale.send()).Text(), `id="refusal-note"`, `value="other"`)
	w.Want(303, stale.send("note", "bad", "angle", "5"))
	w.wantColumn("note", "good good good good")
	if got := w.sweep().Parallel; got != 2 {
		t.Errorf("after a stale form, %d rows run at once, want 2", got)
	}
}

func TestRunASweepAgainAfterRetries(t *testing.T) {
	t.Parallel()
	w := newStoppedWorld(t)
	w.Want(303, w.form(w.link("Change values")).send("note", "good"))
	w.fail()
	form := w.form(w.link("Change values"))
	form.values.Del("rows.waiting")
	w.Want(303, form.send("angle", "5", "resource_memory", "128MiB"))
	if s := w.sweep(); w.fixed("angle") != nil || !slices.Equal(s.Differing, []string{"angle", "resource_memory"}) {
		t.Errorf("got the values %+v and %q, want angle and memory to differ", s.Values, s.Differing)
	}
	coordtest.CheckHas(t, w.alice.Open(200, "/sweeps/scan"), "differs between rows")

	coordtest.CheckHas(t, w.alice.Open(200, w.link("Run again")), "Unchanged rows: 4.")
	again, got := w.form(w.link("Run again")), map[string]string{}
	want := map[string]string{
		"note": "good", "form.parallel": "1", "form.failures": "1", "PRIORITY": "3", "resource_memory": "128 MiB",
		"form.table": "row,energy,angle\n1,1,5\n2,2,\n3,3,\n4,4,\n",
	}
	for name := range want {
		got[name] = again.values.Get(name)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the form that runs the sweep again (-want +got):\n%s", diff)
	}

	if err := w.API().ResumeSweep(t.Context(), "alice:scan", userapi.SweepLimits{Parallel: new(3)}); err != nil {
		t.Fatal(err)
	}
	w.Want(303, again.send("form.failures", ""))
	if s := w.sweep(); s.Parallel != 3 || s.MaxFailures != 0 {
		t.Errorf("got the limits %d and %d, want the 3 from meanwhile, and none", s.Parallel, s.MaxFailures)
	}
}

// TestFormsRunTheVersionThatTheyShow has a new version with another default.
func TestFormsRunTheVersionThatTheyShow(t *testing.T) {
	t.Parallel()
	w := newStoppedWorld(t)
	opened := w.form("/codes/spectrum")
	next := strings.NewReplacer(`version = "1"`, `version = "2"`, "default = 0", "default = 7").Replace(spectrum)
	bundle, err := definition.Load(fstest.MapFS{"definition.toml": {Data: []byte(next)}}, ".")
	if err == nil {
		_, err = w.API().Publish(t.Context(), bundle, false)
	}
	if err != nil {
		t.Fatal(err)
	}

	coordtest.CheckHas(t, w.Want(409, opened.send()).Text(), "the form of version 2", `name="angle" value="0"`)
	coordtest.CheckHas(t, w.alice.Open(200, "/sweeps/scan/retry"), "0 in version 1", "7 in version 2")

	own := w.alice.Open(200, w.link("Run again"))
	coordtest.CheckHas(t, own, `name="angle" value="0"`, "Unchanged rows: 3.")
	newer := w.form(find(t, own, `href="([^"]*)">Use 2`))
	coordtest.CheckHas(t, w.Want(422, newer.send()).Text(), "the form is for version 2", `name="form.replace"`)
	w.Want(303, newer.send("form.replace", "on", "form.count", "4"))
	if got := w.sweep().DefinitionVersion; got != "2" {
		t.Errorf("after Replace, the sweep has version %s, want 2", got)
	}
}

func TestRetryWithAnotherVersion(t *testing.T) {
	t.Parallel()
	w := newStoppedWorld(t)
	setStatus := func(ref string) {
		err := w.API().SetDefinitionStatus(t.Context(), ref, userapi.DefinitionStatus{Status: "withdrawn", Reason: "a bug"})
		if err != nil {
			t.Fatal(err)
		}
	}
	next := strings.NewReplacer(`version = "1"`, `version = "2"`,
		`name = "note", default = "<none>"`, `name = "band", required = true`).Replace(spectrum)
	bundle, err := definition.Load(fstest.MapFS{"definition.toml": {Data: []byte(next)}}, ".")
	if err == nil {
		_, err = w.API().Publish(t.Context(), bundle, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	setStatus("spectrum@1")
	if page := w.alice.Open(200, "/sweeps/scan"); strings.Contains(page, "Retry it") {
		t.Errorf("the page offers a retry with the withdrawn version:\n%s", page)
	}

	form := w.form(w.link("Retry with 2…"))
	form.values.Del("rows.without.note")
	refused := form.send().Text()
	coordtest.CheckHas(t, refused, `id="refusal-band"`, `id="refusal-rows.without.note"`)
	if strings.Contains(refused, "-p note") {
		t.Errorf("the page names an option of the command line:\n%s", refused)
	}
	w.Want(303, form.send("band", "g", "rows.without.note", "on"))
	w.wantColumn("band", "g g g g")
	if got := w.fixed("note"); got != nil {
		t.Errorf("the sweep still shows the value %q, which no row has", got)
	}
	coordtest.CheckHas(t, w.alice.Open(200, w.link("Run again")), "Unchanged rows: 4.")

	w.fail()
	setStatus("spectrum@2")
	page := w.alice.Open(200, "/sweeps/scan")
	if coordtest.CheckHas(t, page, "cannot be retried here", "a bug"); strings.Contains(page, "/retry") {
		t.Errorf("the page offers a retry, although no version can run:\n%s", page)
	}
}

func TestLinksOfASweepWorkForEachReader(t *testing.T) {
	t.Parallel()
	w := newStoppedWorld(t)
	path := "/sweeps/" + w.sweep().ID
	w.alice.Submit(path+"/share", "user", "bob")
	for _, token := range []string{coordtest.Alice, coordtest.Bob, coordtest.Operator} {
		b := coordtest.NewBrowser(t, w.Node).Login(token)
		main := find(t, b.Open(200, path+"?where=energy<3")+b.Open(200, path+"?where=energy>9"), `(?s)<main (.*)</main>`)
		for _, m := range regexp.MustCompile(`href="(/[^"#]*)"`).FindAllStringSubmatch(main, -1) {
			if a := b.Send(coordtest.Request{Method: "GET", Path: m[1]}); a.Status >= http.StatusBadRequest {
				t.Errorf("%s: status %d for %s, want a page", m[1], a.Status, token)
			}
		}
	}
}

func TestTabsCountTheRowsOfSweeps(t *testing.T) {
	t.Parallel()
	w := newSweepWorld(t, "1 2 3 4")
	w.complete("1")
	w.alice.Submit("/sweeps/scan/pause")
	w.alice.Submit("/codes/spectrum")
	testenv.WaitFor(t, "the jobs that the pause aborts", func() bool {
		return strings.Contains(w.GetAs(coordtest.Alice, "/api/v1/jobs?phase=ABORTED").Text(), "ABORTED")
	})
	wantTabs := func(all, waiting, completed int) {
		t.Helper()
		coordtest.CheckHas(t, w.alice.Open(200, "/jobs"), fmt.Sprintf("All <small>%d<", all), "Aborted <small>0<",
			fmt.Sprintf("Waiting <small>%d<", waiting), fmt.Sprintf("Completed <small>%d<", completed))
	}
	wantTabs(5, 4, 1)
	w.alice.Submit("/sweeps/scan/delete")
	wantTabs(1, 1, 0)
}

func TestMistakesInFiltersAndInTheFormOfASweep(t *testing.T) {
	t.Parallel()
	w := newSweepWorld(t, "1")
	b, yesterday := w.alice, url.QueryEscape(time.Now().UTC().Add(-24*time.Hour).Format("2 Jan"))
	coordtest.CheckHas(t, b.Open(200, "/jobs?after="+yesterday), `href="/sweeps/scan"`)
	coordtest.CheckHas(t, b.Open(200, "/jobs?before="+yesterday), "No job matches")
	for name, text := range map[string]string{"after": "soon", "param": "clip", "search": strings.Repeat("x", 300)} {
		coordtest.CheckHas(t, b.Open(400, "/jobs?"+name+"="+text), `value="`+text+`"`, `id="`+name+`-error"`,
			`aria-describedby="`+name+`-error"`, `href="/sweeps/scan"`)
	}

	for want, fields := range map[string][]string{
		">Memory</a>":              {"resource_memory", "9 GiB"},
		">Rows at once</a>":        {"form.parallel", "-1"},
		"enter the id of a job or": {"RESOURCE_AFTER", "nothing"},
		"Tick “Replace” to":        {"form.name", "scan", "angle.vary", "on", "angle.list", "0.5", "note", "other"},
	} {
		page := b.Send(coordtest.Form("/codes/spectrum", append(fields, "energy.vary", "on", "energy.list", "1")...)).Text()
		summary := html.UnescapeString(find(t, page, `(?s)your attention(.*?)</div>`))
		if !strings.Contains(summary, want) || strings.Contains(summary, "--") {
			t.Errorf("%q: got %q, want %q and no option", fields, summary, want)
		}
	}
}
