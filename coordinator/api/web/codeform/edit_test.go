package codeform_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

const exampleModel = "name: blazar\r\nindex: 2.6\r\n"

func withFit(c *coordinator.Config) {
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "edit", FS: fstest.MapFS{
		"fit/example.yaml": {Data: []byte(exampleModel)},
		"fit/events.txt":   {Data: []byte("1 2 3\n")},
		"fit/schema.json":  {Data: []byte(`{"properties": {"index": {"type": "number"}}}`)},
		"fit/definition.toml": {Data: []byte(`format = 2
name = "fit"
version = "1.0.0"
title = "Fit"
description = "Returns the **flux** at <z>:\n\n- with [Gammapy](https://gammapy.org)"
files = ["example.yaml", "events.txt", "schema.json"]
parameter = [{ name = "method", options = ["ring", "reflected"], default = "ring", description = "For the *background*" }]
input = [
  { name = "events", example = "events.txt" },
  { name = "model", file = "model.yaml", example = "example.yaml", edit = true, schema = "schema.json" },
]
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
`)},
	}})
}

func TestEditedInput(t *testing.T) {
	w := coordtest.NewWorld(t, withFit)
	b := newBrowser(t, w.Node).Login(coordtest.Alice)
	events := []upload{{"events", "night.txt", "4 5"}}
	run := func(files []upload, pairs ...string) (id, model string) {
		t.Helper()
		a := b.sendForm("/codes/fit", files, pairs...)
		if a.Status != http.StatusSeeOther {
			t.Fatalf("%q: status %d, want a job: %s", pairs, a.Status, a.Text())
		}
		id = strings.TrimPrefix(a.Header.Get("Location"), "/jobs/")
		return id, b.Open(200, "/rest/fit/"+id+"/parameters/model")
	}

	coordtest.CheckHas(t, b.Open(200, "/codes/fit"), `value="edit" checked`, "name: blazar\nindex: 2.6\n</textarea>",
		"Valid.", "Copied from the code’s example.", "Try the example", "<strong>flux</strong> at &lt;z&gt;:",
		`<a href="https://gammapy.org">`, "For the <em>background</em>", `<option value="reflected">`)
	coordtest.CheckHas(t, b.Open(200, "/"), "Returns the flux at &lt;z&gt;: with Gammapy")

	id, model := run(nil, "form.do", "example")
	if got := b.Open(200, "/rest/fit/"+id+"/parameters/events"); model != exampleModel || got != "1 2 3\n" {
		t.Errorf("the job of the example has %q and %q, want the bytes of the examples", model, got)
	}

	wrong := []string{"model.from", "edit", "model.text", "name: blazar\r\nindex: steep\r\n"}
	const mistake = "Line 2: index: must be of type number, not string."
	coordtest.CheckHas(t, b.Send(coordtest.Form("/codes/fit/preview", wrong...)).Text(), `id="field-model-state"`, mistake,
		"You changed line 2.", "Restore the example")
	if a := b.sendForm("/codes/fit", events, wrong...); a.Status != http.StatusUnprocessableEntity {
		t.Errorf("a wrong text: status %d, want 422", a.Status)
	} else {
		coordtest.CheckHas(t, a.Text(), mistake, "index: steep\n</textarea>", "Keep night.txt")
	}
	coordtest.CheckHas(t, b.sendForm("/codes/fit", nil, append(wrong, "form.do", "restore:model")...).Text(),
		"index: 2.6\n</textarea>")
	coordtest.CheckHas(t, b.sendForm("/codes/fit", append(events, upload{"model", "mine.yaml", "index: []"}),
		"model.from", "upload", "model.text", "").Text(), "Line 1: index: must be", "index: []</textarea>", "Keep mine.yaml")

	id, model = run(events, "model.from", "edit", "model.text", "name: é\r\nindex: 3\r\n")
	if want := "name: é\nindex: 3\n"; model != want {
		t.Errorf("the job has %q, want %q", model, want)
	}
	coordtest.CheckHas(t, b.Open(200, "/codes/fit?from="+id), `value="edit" checked`, "index: 3\n</textarea>",
		"Copied from the earlier job.", "Restore the example")

	sweep := []string{"model.from", "edit", "model.text", "index: 4", "method.vary", "on", "method.list", "ring",
		"method.list", "reflected", "form.name", "both", "form.count", "2"}
	if a := b.sendForm("/codes/fit", events, sweep...); a.Header.Get("Location") != "/sweeps/both" {
		t.Errorf("a sweep with an edited text: status %d: %s", a.Status, a.Text())
	}
	coordtest.CheckHas(t, b.Open(200, "/codes/fit?from="+sweepID(t, w, "both")), "index: 4</textarea>")
}

func sweepID(t *testing.T, w *coordtest.World, name string) string {
	t.Helper()
	_, rest, _ := strings.Cut(w.GetAs(coordtest.Alice, "/api/v1/sweeps/"+name).Text(), `"id":"`)
	id, _, _ := strings.Cut(rest, `"`)
	return id
}

// TestSchemaOfOtherSources checks results of other jobs, and that a hash tells nothing about the file of somebody else.
func TestSchemaOfOtherSources(t *testing.T) {
	w := coordtest.NewWorld(t, withFit)
	const secret = "index: secret"
	first := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN"))
	fields := []string{"events", "https://archive.example/a", "model", "consort:" + first + "/answer", "PHASE", "RUN"}
	waiting := coordtest.JobID(w.CreateAs(coordtest.Alice, "fit", fields...))
	w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput(secret))

	const mistake = "line 1: index: must be of type number"
	w.WantWords(w.PostAs(coordtest.Alice, "/rest/fit", 400, fields...).Text(), mistake)
	testenv.WaitFor(t, "the end of the job that waits for the wrong file", func() bool {
		return strings.Contains(w.GetAs(coordtest.Alice, "/api/v1/jobs/"+waiting).Text(), mistake)
	})

	body := fmt.Sprintf(`{"name": "s", "definition": "fit", "dryRun": true, "each": [{"name": "method", "text": "ring"}],
		"values": {"events": ["@m"], "model": ["@m"]}, "files": {"m": {"sha256": "%x", "size": %d}}}`,
		sha256.Sum256([]byte(secret)), len(secret))
	a := w.Do(coordtest.Request{
		Method: "POST", Path: "/api/v1/sweeps", Token: coordtest.Bob, Type: "application/json", Body: strings.NewReader(body),
	})
	if a.Status != http.StatusOK {
		t.Errorf("a dry run that names the file of another user: status %d, want 200 without mistakes: %s", a.Status, a.Text())
	}
}

func TestExampleSaysWhatItLacks(t *testing.T) {
	w := coordtest.NewWorld(t, withFit, func(c *coordinator.Config) {
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "half", FS: fstest.MapFS{
			"half/a.yaml": {Data: []byte("a: 1")},
			"half/definition.toml": {Data: []byte(`format = 2
name = "half"
version = "1.0.0"
title = "Half"
files = ["a.yaml"]
parameter = [{ name = "z", type = "double" }, { name = "bins", type = "int", default = 3 }]
input = [{ name = "data", title = "Events" }, { name = "config", example = "a.yaml" }, { name = "mask", required = false }]
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
`)},
		}})
	})
	b := newBrowser(t, w.Node).Login(coordtest.Alice)
	coordtest.CheckHas(t, b.Open(200, "/codes/half"), "For the example, you must still provide: Events, z.")
	coordtest.CheckHas(t, b.Open(200, "/embed/codes/half"), `"BesidesExample":"Events, z"`)
	coordtest.CheckHas(t, b.sendForm("/codes/half", nil, "form.do", "example").Text(), "2 things need", "Keep a.yaml")
	if strings.Contains(b.Open(200, "/codes/fit"), "you must still provide") {
		t.Error("the form of a complete example asks for more")
	}
}
