package codeform_test

import (
	"bytes"
	"html"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// everything has each kind of parameter and input.
const everything = `format = 1
name = "everything"
version = "2.0.0"
title = "Everything <b>"
description = "Has every kind of field."
cite = ["doi:10.1000/a&b"]
duration = { default = "1h", max = "2h" }
resources = { cores = { default = 1, min = 1, max = 8 }, memory = "64 MiB" }

[[parameter]]
name = "count"
type = "int"
min = 1
max = 9
unit = "pixel"
description = "How many."

[[parameter]]
name = "ratio"
type = "double"
default = 0.5

[[parameter]]
name = "vector"
type = "double"
arraysize = "3"
required = false

[[parameter]]
name = "band"
default = "g"
options = [{ value = "g" }, { value = "r", title = "red" }]

[[parameter]]
name = "bands"
multiplicity = "*"
default = ["g"]
options = [{ value = "g" }, { value = "r" }, { value = "i" }]

[[parameter]]
name = "on"
type = "boolean"
default = true

[[parameter]]
name = "maybe"
type = "boolean"
required = false

[[parameter]]
name = "text"
default = "a"
max_length = 1000

[[parameter]]
name = "words"
multiplicity = "0..5"
group = "advanced"

[[parameter]]
name = "password"
secret = true
required = false

[[input]]
name = "image"
content_type = ["image/fits"]
max_size = "1 MiB"
file = "image.fits"
required = false

[[input]]
name = "tables"
multiplicity = "*"
file = "tables/"

[run]
command = ["/bin/true"]

[[output]]
name = "answer"
main = true
file = "answer.txt"
content_type = "text/plain"
`

func withEverything(c *coordinator.Config) {
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "forms", FS: fstest.MapFS{
		"everything/definition.toml": {Data: []byte(everything)},
	}})
}

// upload is a file of a form.
type upload struct{ field, name, data string }

// browser is a browser that sends forms with files.
type browser struct {
	*coordtest.Browser
	t *testing.T
}

func newBrowser(t *testing.T, n *coordtest.Node) browser {
	return browser{coordtest.NewBrowser(t, n), t}
}

func (b browser) Login(token string) browser {
	b.Browser.Login(token)
	return b
}

// sendForm sends a form as a browser does. pairs are names and values.
func (b browser) sendForm(path string, files []upload, pairs ...string) *coordtest.Answer {
	b.t.Helper()
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for i := 0; i+1 < len(pairs); i += 2 {
		_ = w.WriteField(pairs[i], pairs[i+1])
	}
	for _, f := range files {
		part, err := w.CreateFormFile(f.field, f.name)
		if err != nil {
			b.t.Fatal(err)
		}
		_, _ = io.WriteString(part, f.data)
	}
	_ = w.Close()
	return b.Send(coordtest.Request{Method: "POST", Path: path, Type: w.FormDataContentType(), Body: &body})
}

// created checks that a form created a job, and returns it.
func (b browser) created(a *coordtest.Answer) *userapi.Job {
	b.t.Helper()
	id, ok := strings.CutPrefix(a.Header.Get("Location"), "/jobs/")
	if a.Status != http.StatusSeeOther || !ok {
		b.t.Fatalf("status %d, location %q: %s", a.Status, a.Header.Get("Location"), a.Text())
	}
	return b.View(id)
}

// values returns the values that a job was given, without defaults.
func values(j *userapi.Job) map[string]string {
	given := map[string]string{}
	for _, p := range j.Parameters {
		if !p.Default {
			given[p.Name] = strings.Join(p.Values, "|")
		}
	}
	return given
}

func hiddenValue(t *testing.T, page, name string) string {
	t.Helper()
	m := regexp.MustCompile(`name="` + regexp.QuoteMeta(name) + `" value="([^"]*)"`).FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("there is no field %s:\n%s", name, page)
	}
	return html.UnescapeString(m[1])
}

func TestFormFields(t *testing.T) {
	n := coordtest.New(t, withEverything)
	if errors := n.DefinitionErrors(); len(errors) > 0 {
		t.Fatal(errors)
	}
	b := newBrowser(t, n)
	page := b.Open(200, "/codes/everything")
	coordtest.CheckHas(t, page,
		"Everything &lt;b&gt;", "https://doi.org/10.1000/a&amp;b", "How many. 1 to 9.", "<span>pixel</span>",
		`name="count" value="" inputmode="numeric"`, `name="ratio" value="0.5"`, "Values separated by spaces",
		`<option value="g" selected>g</option>`, `<option value="r">red</option>`,
		`type="checkbox" name="bands" value="i">`,
		`<input type="hidden" name="on" value="false"><input type="checkbox" id="field-on" name="on" value="true" checked`,
		`<option value="">not set</option>`, `<textarea id="field-text" name="text"`, `name="words.lines"`,
		`type="password" id="field-password"`, `type="file" name="image"`,
		`accept=".fits,.fit,.fts,image/fits" data-max="1048576"`,
		`type="file" name="tables" aria-label="File to upload" multiple`, `name="resource_cores" value="1"`,
		`name="EXECUTIONDURATION" value="1h"`,
	)
	if strings.Contains(page, "resource_memory") {
		t.Error("a resource that users cannot change has a field")
	}
	coordtest.CheckHas(t, b.sendForm("/codes/everything", nil, "count", "3", "bands.boxes", "").Text(), "Needs at least one selected value.")
	b.Open(404, "/codes/nothing")
	b.Open(200, "/codes/everything@2.0.0")

	job := b.created(b.sendForm("/codes/everything", []upload{{"tables", "a.vot", "1"}, {"tables", "b.vot", "2"}},
		"count", "3", "ratio", "0.50", "vector", "", "band", "r", "bands", "g", "bands", "i", "on", "false", "maybe", "",
		"text", "one\r\ntwo", "words.lines", " x \r\n\r\ny z\r\n", "password", "hush", "image.from", "none",
		"resource_cores", "4", "RUNID", "É <i>", "EXECUTIONDURATION", "30m", "PHASE", "RUN"))
	want := map[string]string{
		"count": "3", "band": "r", "bands": "g|i", "on": "false", "text": "one\ntwo", "words": "x|y z",
	}
	got := values(job)
	delete(got, "password")
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("%s is %q, want %q", name, got[name], want[name])
		}
	}
	if len(got) != len(want) || job.Label != "É <i>" || job.Resources.Cores != 4 || len(job.Inputs) != 2 {
		t.Errorf("%v, label %q, %d cores, %d inputs", got, job.Label, job.Resources.Cores, len(job.Inputs))
	}
}

// TestFormPrefill checks that the address can fill in a form, and that wrong values in it are shown.
func TestFormPrefill(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything))
	page := b.Open(200, "/codes/everything?Count=12&BAND=r&bands=r&words=x&words=%3Ci%3E&on=false&RUNID=%22a&nonsense=1"+
		"&image=https:%2F%2Fexample.org/a.fits&tables=consort:j/x")
	coordtest.CheckHas(t, page,
		`name="count" value="12"`, "Must be at most 9.", `<option value="r" selected>red`, `name="bands" value="r" checked`,
		"x\n&lt;i&gt;</textarea>", `name="RUNID" value="&#34;a"`, "nonsense: unknown parameter",
		`name="image.url" value="https://example.org/a.fits"`, `value="url" checked`, `name="tables.ref" value="consort:j/x"`,
	)
	if strings.Contains(page, `name="on" value="true" checked`) || strings.Contains(page, "<i>") {
		t.Error("a box is checked, or a value became an element")
	}
	page = b.Open(200, "/codes/everything?RATIO=nan&text=NaN")
	if strings.Contains(page, `value="nan"`) || !strings.Contains(page, "NaN") {
		t.Error("NaN from a table must leave a number empty, and stay in a text")
	}
}

// TestFormKeepsAnswers checks that a wrong value loses nothing, and that only the user who uploaded a file can keep it.
func TestFormKeepsAnswers(t *testing.T) {
	n := coordtest.New(t, withEverything)
	alice := newBrowser(t, n).Login(coordtest.Alice)
	a := alice.sendForm("/codes/everything", []upload{{"image", `m "51".fits`, "data"}},
		"count", "x", "ratio", "y", "text", "mine", "password", "hush", "image.from", "upload", "RUNID", "label")
	if a.Status != http.StatusUnprocessableEntity {
		t.Fatalf("status %d: %s", a.Status, a.Text())
	}
	page := a.Text()
	coordtest.CheckHas(t, page, "2 things need your attention", "Must be a whole number", "Must be a number", "mine</textarea>",
		`value="keep" checked> Keep m &#34;51&#34;.fits, 4 B`, `name="RUNID" value="label"`, "image=@")
	if strings.Contains(page, "hush") {
		t.Error("the page has a secret")
	}

	file, secret := hiddenValue(t, page, "image.keep"), hiddenValue(t, page, "password.kept")
	again := []string{"count", "3", "image.from", "keep", "image.keep", file, "password.kept", secret}
	job := alice.created(alice.sendForm("/codes/everything", nil, again...))
	if len(job.Inputs) != 1 || job.Inputs[0].FileName != `m "51".fits` || job.Inputs[0].Size != 4 {
		t.Errorf("inputs %+v", job.Inputs)
	}
	bob := newBrowser(t, n).Login(coordtest.Bob)
	for name, value := range map[string]string{"of another user": file, "a bare SHA-256": job.Inputs[0].SHA256} {
		a := bob.sendForm("/codes/everything", nil, "count", "3", "image.from", "keep", "image.keep", value)
		if a.Status != http.StatusUnprocessableEntity || !strings.Contains(a.Text(), "choose it again") {
			t.Errorf("a file %s: status %d", name, a.Status)
		}
	}
	if a := bob.sendForm("/codes/everything", nil, "count", "3", "password.kept", secret); a.Status != 422 {
		t.Errorf("the secret of another user: status %d", a.Status)
	}
}

// TestFormSentTwice checks that a double click creates one job, and a changed form another one.
func TestFormSentTwice(t *testing.T) {
	b := newBrowser(t, coordtest.New(t))
	key := hiddenValue(t, b.Open(200, "/codes/probe"), "form.key")
	first := b.Submit("/codes/probe", "form.key", key, "text", "a")
	if again := b.Submit("/codes/probe", "form.key", key, "text", "a"); again != first {
		t.Errorf("the same form created %s and %s", first, again)
	}
	if changed := b.Submit("/codes/probe", "form.key", key, "text", "b"); changed == first {
		t.Error("the changed form created no job")
	}
}

// TestFormOfAnotherUser: the form of a user who has logged out meanwhile does not create an anonymous job.
func TestFormOfAnotherUser(t *testing.T) {
	n := coordtest.New(t)
	alice, anonymous := newBrowser(t, n).Login(coordtest.Alice), newBrowser(t, n)
	fields := []string{"text", "private", "form.user", hiddenValue(t, alice.Open(200, "/codes/probe"), "form.user")}
	a := anonymous.sendForm("/codes/probe", nil, fields...)
	if a.Status != http.StatusConflict {
		t.Fatalf("status %d: %s", a.Status, a.Text())
	}
	coordtest.CheckHas(t, a.Text(), "log in again in another tab", "private", `name="form.user" value="alice"`)
	alice.created(alice.sendForm("/codes/probe", nil, fields...))
}

func TestRunAgain(t *testing.T) {
	n := coordtest.New(t)
	alice := newBrowser(t, n).Login(coordtest.Alice)
	job := alice.created(alice.sendForm("/codes/probe", []upload{{"input", "a.txt", "data"}},
		"seconds", "5", "text", "mine", "RUNID", "First", "input.from", "upload", "resource_cores", "2"))
	page := alice.Open(200, "/codes/probe?seconds=7&from="+job.ID)
	coordtest.CheckHas(t, page, `Filled in from <a href="/jobs/`+job.ID+`">First</a>`, "One value is changed.", "was 5",
		`name="seconds" value="7"`, "mine</textarea>", `value="keep" checked> Keep a.txt, 4 B`,
		`name="resource_cores" value="2"`,
		`name="input.keep" value="consort:`+job.ID+`/input"`, `name="form.from" value="`+job.ID+`"`)

	preview := alice.Send(coordtest.Form("/codes/probe/preview", "form.from", job.ID, "seconds", "5", "text", "other",
		"fail", "true", "input.file", "b c.txt", "input.from", "upload"))
	coordtest.CheckHas(t, preview.Text(), "Two values are changed.", `id="field-text-was">was mine<`,
		`id="field-seconds-was"></small>`, `-F &#39;input=@&#34;b c.txt&#34;&#39;`)

	file := hiddenValue(t, page, "input.keep")
	again := alice.created(alice.sendForm("/codes/probe", nil,
		"form.from", job.ID, "input.from", "keep", "input.keep", file))
	if len(again.Inputs) != 1 || again.Inputs[0].SHA256 != job.Inputs[0].SHA256 {
		t.Errorf("inputs %+v, want those of %+v", again.Inputs, job.Inputs)
	}

	newBrowser(t, n).Login(coordtest.Bob).Open(404, "/codes/probe?from="+job.ID)
	alice.Open(404, "/codes/probe?from=j"+strings.Repeat("0", 26))
}

// TestRunAgainWithSomeFiles checks that each file of an earlier job can be left out.
func TestRunAgainWithSomeFiles(t *testing.T) {
	b := newBrowser(t, coordtest.New(t, withEverything))
	job := b.created(b.sendForm("/codes/everything", []upload{{"tables", "a", "1"}, {"tables", "b", "22"}}, "count", "3"))
	second := "consort:" + job.ID + "/tables/2"
	coordtest.CheckHas(t, b.Open(200, "/codes/everything?from="+job.ID), "Keep a, 1 B", `value="`+second+`" checked> Keep b, 2 B`)
	again := b.created(b.sendForm("/codes/everything", []upload{{"tables", "c", "333"}},
		"count", "3", "tables.keep", second))
	if len(again.Inputs) != 2 || again.Inputs[0].Size+again.Inputs[1].Size != 5 {
		t.Errorf("inputs %+v", again.Inputs)
	}
}

func TestFormRights(t *testing.T) {
	n := coordtest.New(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	b := newBrowser(t, n)
	b.Open(303, "/codes/probe")
	for _, path := range []string{"/codes/probe", "/codes/probe/preview"} {
		if a := b.Send(coordtest.Form(path)); a.Status != 403 || !strings.Contains(a.Text(), "Log in in a new tab") {
			t.Errorf("%s: got the status %d, want 403 and a link to the login", path, a.Status)
		}
	}
}

// TestAnonymousForm: a guest learns that only its address protects the job.
func TestAnonymousForm(t *testing.T) {
	const warning = "everybody who has it can see, change and delete the job"
	n := coordtest.New(t, coordtest.WithGuests)
	if page := newBrowser(t, n).Open(200, "/codes/probe"); !strings.Contains(page, warning) {
		t.Error("an anonymous user gets no warning")
	}
	if page := newBrowser(t, n).Login(coordtest.Alice).Open(200, "/codes/probe"); strings.Contains(page, warning) {
		t.Error("alice gets the warning")
	}
}

// TestPrograms runs what a form shows for curl and Python, with values that mean something to shells, curl and Python.
func TestPrograms(t *testing.T) {
	testenv.Need(t, "curl", "sh")
	needPython(t)
	n := coordtest.New(t, withEverything)
	alice := newBrowser(t, n).Login(coordtest.Alice)
	dir := t.TempDir()
	fileName := `-a"b';c,d\ $(x) é.vot`
	if err := os.WriteFile(filepath.Join(dir, fileName), []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}

	const hostile = "@/etc/passwd;type=a' \"$HOME\" `id` \\n%s\n<b> é \U0001F52D {x}"
	page := alice.Send(coordtest.Form("/codes/everything/preview", "count", "3", "text", hostile,
		"words.lines", "</etc/passwd\n-x", "password", "hush", "RUNID", "it's", "EXECUTIONDURATION", "90m",
		"resource_cores", "2", "tables.file", fileName)).Text()
	if strings.Contains(page, "hush") {
		t.Error("a program has the secret")
	}
	programs := regexp.MustCompile(`(?s)<pre tabindex="0">(.*?)</pre>`).FindAllStringSubmatch(page, -1)
	if len(programs) != 3 {
		t.Fatalf("%d programs in %s", len(programs), page)
	}
	for i, shell := range []string{"sh", python} {
		text := html.UnescapeString(programs[i][1])
		cmd := exec.Command(shell, "-c", strings.Replace(text, "job.wait()\n", "", 1)) // no site runs the job
		cmd.Dir, cmd.Env, cmd.Stderr = dir, programEnvironment(t), t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %s\n%s", err, out, text)
		}
		job := n.View(strings.TrimSpace(string(out)))
		got := values(job)
		if got["text"] != hostile || got["words"] != "</etc/passwd|-x" || got["count"] != "3" {
			t.Errorf("%s sent %q", shell, got)
		}
		if job.Label != "it's" || job.Resources.Cores != 2 || job.RunLimitSeconds != 5400 || job.Phase != "QUEUED" ||
			len(job.Inputs) != 1 || job.Inputs[0].Size != 4 {
			t.Errorf("%s created %+v", shell, job)
		}
	}
}
