package coordinator_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const probeDefinition = `format = %[1]d
name = "probe-%[1]d"
version = "1"
title = "Probe"
resources = { memory = { default = "256 MiB", max = "8 GiB" } }
parameter = [{ name = "x", type = "double", default = 1.5 }, { name = "y", type = "double", required = false }]
input = [
  { name = "one", file = "one", required = false },
  { name = "many", multiplicity = "*", file = "in/", required = false },
  { name = "more", multiplicity = "*", file = "in/", required = false },
]
run = { command = ["/bin/true"] }
output = [{ name = "answer", main = true, file = "answer.txt", content_type = "text/plain" }]
`

// withProbes runs a test with the codes probe-1 and probe-2, which differ in their format.
func withProbes(t *testing.T, test func(*chainWorld), change ...func(*coordinator.Config)) {
	addCodes := func(c *coordinator.Config) {
		files := fstest.MapFS{}
		for format := 1; format <= 2; format++ {
			text := fmt.Sprintf(probeDefinition, format)
			if format == 1 { // its inputs cannot share a folder
				text = strings.Replace(text, `"more", multiplicity = "*", file = "in/"`, `"more", file = "more"`, 1)
			}
			files[fmt.Sprint("probe-", format, "/definition.toml")] = &fstest.MapFile{Data: []byte(text)}
		}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "probes", FS: files})
	}
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, append(change, coordtest.InMemory, addCodes)...)
		test(&chainWorld{w, map[string]*coordtest.Attempt{}})
	})
}

// post sends fields such as "x=1 one=@NAME:CONTENT" to a route of UWS, and returns the job.
func (w *chainWorld) post(path, fields string) string {
	w.T.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, field := range strings.Fields(fields) {
		name, value, _ := strings.Cut(field, "=")
		if file, isFile := strings.CutPrefix(value, "@"); isFile {
			fileName, text, _ := strings.Cut(file, ":")
			part, err := form.CreateFormFile(name, fileName)
			w.must(err)
			fmt.Fprint(part, text)
		} else {
			w.must(form.WriteField(name, value))
		}
	}
	w.must(form.Close())
	return coordtest.JobID(w.Want(http.StatusSeeOther, w.Do(coordtest.Request{
		Method: http.MethodPost, Path: path, Token: coordtest.Alice, Type: form.FormDataContentType(), Body: &body,
	})).Header.Get("Location"))
}

// submitNamed sends the fields of post as a sweep of one row, as name= in Python does.
func (w *chainWorld) submitNamed(name, code, fields string) (*userapi.SweepChange, error) {
	w.T.Helper()
	s := userapi.SubmitSweep{
		Name: name, Definition: code, Values: userapi.Fields{}, Files: map[string]userapi.SweepFile{},
		Rows: &userapi.RowsTable{Columns: []string{"row"}, Rows: []userapi.TableLine{{Cells: []string{"job"}}}},
	}
	for _, field := range strings.Fields(fields) {
		key, value, _ := strings.Cut(field, "=")
		if file, isFile := strings.CutPrefix(value, "@"); isFile {
			fileName, text, _ := strings.Cut(file, ":")
			sum := fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
			put(w.World, coordtest.Alice, "/sweeps/"+name+"/files/"+sum, text, http.StatusNoContent)
			value = "@" + text + "/" + fileName
			s.Files[value[1:]] = userapi.SweepFile{SHA256: sum, Size: int64(len(text))}
		}
		s.Values[key] = append(s.Values[key], value)
	}
	return w.alice().SubmitSweep(w.T.Context(), s)
}

// TestSameJob asks REUSE and a sweep that is submitted again about the same pairs of requests. RESULT is a result
// "answer.txt" with the content R.
func TestSameJob(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		source := w.submit("probe-2")
		w.lease(source).Commit(siteapi.Facts{}, coordtest.MainOutput("R"))

		for n, c := range []struct {
			first, second string
			sameIn        string // the formats
		}{
			{"many=@a:A many=@b:B", "many=@a:A many=@b:B", "12"},
			{"many=@a:A many=@b:B", "many=@b:B many=@a:A", ""},
			{"many=@a:A many=@a:B", "many=@a:B many=@a:A", ""},
			{"many=@a:A many=@b:A", "many=@b:A many=@a:A", ""},
			{"many=@a:A", "many=@b:A", ""},
			{"many=@a+b:A", "many=@a_b:A", "1"},
			{"many=@a:A", "more=@a:A", ""},
			{"one=@a:A", "one=@b:A", "1"},
			{"one=@a:A", "one=@a:B", ""},
			{"one=@a:A many=@b:B", "many=@b:B one=@a:A", "12"},
			{"one=RESULT", "one=@answer.txt:R", "12"},
			{"one=RESULT", "one=@other.txt:R", "1"},
			{"x=2.50", "x=2.5", "12"},
			{"", "x=1.5", "12"},
			{"x=1e6", "x=1000000", "2"},
			{"x=2000000", "x=2e6", "2"},
			{"resource_memory=1GiB", "resource_memory=2GiB", "12"},
		} {
			for _, format := range []string{"1", "2"} {
				code, name, want := "probe-"+format, fmt.Sprint("case-", n, "-", format), strings.Contains(c.sameIn, format)
				fill := func(fields string) string {
					return fmt.Sprint("y=", n, " ", strings.ReplaceAll(fields, "RESULT", answerOf(source)))
				}
				_, err := w.submitNamed(name, code, fill(c.first))
				w.must(err)
				first := w.rowJobs(name)[0]
				w.complete(first)

				second := w.post("/rest/"+code, fill(c.second)+" PHASE=RUN REUSE=true")
				if got := w.View(second).ReusedFrom == first; got != want {
					w.T.Errorf("%s, %q after %q: reused is %v, want %v", code, c.second, c.first, got, want)
				}
				if w.View(second).ReusedFrom == "" {
					w.complete(second)
				}
				_, err = w.submitNamed(name, code, fill(c.second))
				if refusal, _ := errors.AsType[*userapi.Problem](err); want && err != nil ||
					!want && (refusal == nil || refusal.Status != http.StatusConflict) {
					w.T.Errorf("%s, the sweep %q after %q: got %v, want same: %v", code, c.second, c.first, err, want)
				}
			}
		}
	})
}

// TestSameJobInAChain: reuse that is decided when the inputs are there minds their order, and finds the right job
// behind a newer one with the other order.
func TestSameJobInAChain(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		chain := func(first, second string) string {
			a, b := w.submit("probe-2"), w.submit("probe-2")
			job := w.submit("probe-2", "many", answerOf(a), "many", answerOf(b), "REUSE", "true")
			w.lease(a).Commit(siteapi.Facts{}, coordtest.MainOutput(first))
			w.lease(b).Commit(siteapi.Facts{}, coordtest.MainOutput(second))
			w.waitInputs(job)
			return job
		}
		ab := chain("A", "B")
		w.complete(ab)
		ba := chain("B", "A")
		if got := w.View(ba).ReusedFrom; got != "" {
			w.T.Fatalf("B, A has the results of %s, want a run of its own", got)
		}
		w.complete(ba)
		if got := w.View(chain("A", "B")).ReusedFrom; got != ab {
			w.T.Errorf("A, B has the results of %q, want those of %s", got, ab)
		}
	})
}

// TestSameJobFromADraft: a draft has its inputs in the order in which it got them. That shows in the numbers of
// format 1, and in which of two files keeps a name that both want.
func TestSameJobFromADraft(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		for _, c := range []struct {
			code, first, second string
			isSame              bool
		}{
			{"probe-1", "one=@a:A", "many=@b:B", false},
			{"probe-2", "one=@a:A", "many=@b:B", true},
			{"probe-2", "many=@a:A", "more=@a:B", false},
		} {
			draft := w.post("/rest/"+c.code, c.second)
			w.post(w.path(draft)+"/parameters", c.first)
			w.change(draft, "/phase", "PHASE", "RUN")
			w.complete(draft)
			job := w.post("/rest/"+c.code, c.first+" "+c.second+" PHASE=RUN REUSE=true")
			if got := w.View(job).ReusedFrom == draft; got != c.isSame {
				w.T.Errorf("%s with %s and %s: reused is %v, want %v", c.code, c.first, c.second, got, c.isSame)
			}
		}
	})
}

// TestSameJobAsOneWithAURL: in format 2, the server of the URL has chosen the name in $CONSORT_INPUTS.
func TestSameJobAsOneWithAURL(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		fetched := siteapi.Transfer{Name: "one", Files: 1, Bytes: 1, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte("A")))}
		for code, want := range map[string]bool{"probe-1": true, "probe-2": false} {
			first := w.submit(code, "one", "https://archive.example/get")
			w.lease(first).Commit(siteapi.Facts{Transfers: []siteapi.Transfer{fetched}}, coordtest.MainOutput("done"))
			if got := w.View(w.post("/rest/"+code, "one=@get:A PHASE=RUN REUSE=true")).ReusedFrom == first; got != want {
				w.T.Errorf("%s: reused is %v, want %v", code, got, want)
			}
		}
	})
}

// TestReuseOfTheFirstRelease: its jobs name no version of the coordinator, and have another spelling of large numbers.
func TestReuseOfTheFirstRelease(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		first := w.submit("probe-1", "x", "2e6")
		w.complete(first)
		answer := w.PostAs(coordtest.Alice, "/rest/probe-1", http.StatusSeeOther, "x", "2000000", "PHASE", "RUN", "REUSE", "true")
		if got := w.View(answer.Header.Get("Location")).ReusedFrom; got != first {
			w.T.Errorf("the results are those of %q, want those of %s", got, first)
		}
		w.WantWords(answer.Header.Get(userapi.WarningHeader), "computed with the same values written differently: 2e")
	}, func(c *coordinator.Config) { c.Version = "" })
}

func TestKeptRowsWithURLsWarn(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		for name, fields := range map[string]string{"url": "one=https://archive.example/a", "file": "one=@a:A"} {
			for _, isKept := range []bool{false, true} {
				change, err := w.submitNamed(name, "probe-2", fields)
				w.must(err)
				warns := strings.Contains(strings.Join(change.Notes, ""), "URLs of 1 kept row")
				if want := isKept && name == "url"; warns != want {
					w.T.Errorf("%s, kept %v: got the notes %q, want a warning: %v", fields, isKept, change.Notes, want)
				}
				if !isKept {
					w.complete(w.rowJobs(name)[0])
				}
			}
		}
	})
}
