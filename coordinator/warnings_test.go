package coordinator_test

import (
	"archive/zip"
	"io/fs"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func TestCollectionWithARetractedFile(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		source := w.submit("strict")
		w.complete(source, coordtest.Output{Output: "files", Path: "out/a/1"}, coordtest.Output{Output: "files", Path: "out/ab/2"})
		files, entity := "consort:"+source+"/files", prov.MemberID(source, "files", "out/ab/2").String()
		earlier := w.submit("probe-2", "many", files)
		w.complete(earlier)
		retract := func(r userapi.Retract) {
			_, err := w.alice().Retract(w.T.Context(), r)
			w.must(err)
		}
		check := func(ref string, want bool) (reusedFrom string) {
			w.T.Helper()
			a := w.PostAs(coordtest.Alice, "/rest/probe-2", http.StatusSeeOther, "many", ref, "PHASE", "RUN", "REUSE", "true",
				userapi.AllowRetractedField, "true")
			job, links := w.View(a.Header.Get("Location")), strings.Join(a.Header.Values("Link"), " ")
			if strings.Contains(links, userapi.RelRetracted) != want || (job.Inputs[0].Retracted != nil) != want {
				w.T.Errorf("%s: got the links %q and the input %+v, want a retraction: %v", ref, links, job.Inputs[0], want)
			}
			return job.ReusedFrom
		}

		retract(userapi.Retract{Entity: entity, Reason: "a cloud"})
		if from := check(files, true); from != "" {
			w.T.Errorf("the results of %s were reused, want a new run", from)
		}
		check(files+"/out/ab", true)
		check(files+"/out/a", false)
		w.WantWords(w.View(earlier).Inputs[0].Retracted.Reason, entity, "a cloud")

		w.WantWords(w.PostAs(coordtest.Alice, "/rest/probe-2", http.StatusBadRequest, "many", files).Text(), "was retracted")
		if _, err := w.submitNamed("named", "probe-2", "many="+files); err == nil {
			w.T.Error("a sweep with a retracted input was created, want a refusal")
		}
		change, err := w.alice().SubmitSweep(w.T.Context(), userapi.SubmitSweep{
			Name: "named", Definition: "probe-2", Values: userapi.Fields{"many": {files}}, AllowRetracted: true,
			Rows: &userapi.RowsTable{Columns: []string{"row"}, Rows: []userapi.TableLine{{Cells: []string{"job"}}}},
		})
		w.must(err)
		w.WantWords(strings.Join(change.Notes, ""), entity, "was retracted")
		w.WantWords(w.Do(coordtest.Request{
			Method: http.MethodPost, Path: "/api/v1/jobs", Token: coordtest.Alice, Type: "application/json",
			Body: strings.NewReader(`{"definition": "probe-2", "allowRetracted": true, "values": {"many": ["` + files + `"]}}`),
		}).Text(), "was retracted")

		retract(userapi.Retract{Entity: entity, Withdraw: true})
		if from := check(files, false); from != earlier {
			w.T.Errorf("after the withdrawal, the results are those of %q, want %s", from, earlier)
		}
	})
}

func TestNotesAreInTheProvenance(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		notes := []string{"core.1 was left out", "the log was cut"}
		job := w.submit("probe-2")
		w.lease(job).Commit(siteapi.Facts{Notes: notes, Usage: &siteapi.Usage{WallSeconds: 5}}, coordtest.MainOutput("done"))
		for _, id := range []string{job, w.submit("probe-2", "REUSE", "true")} {
			get := func(format string) string {
				path := "/provsap?ID=job:" + id + "&RESPONSEFORMAT=" + format
				return w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Text()
			}
			for _, format := range []string{"PROV-JSON", "PROV-XML", "PROV-N"} {
				w.WantWords(get(format), append(notes, "fed:note")...)
			}

			if strings.Contains(get("PROV-N"), "cpuSeconds") {
				t.Error("the provenance has a CPU time, want none: the site has not measured it")
			}

			data := get("RO-CRATE")
			crate, err := zip.NewReader(strings.NewReader(data), int64(len(data)))
			w.must(err)
			metadata, err := fs.ReadFile(crate, "ro-crate-metadata.json")
			w.must(err)
			w.WantWords(string(metadata), notes...)
		}
	})
}

func TestDoubtfulResultsAreNotReused(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		facts := siteapi.Facts{Notes: []string{siteapi.DoubtNotePrefix + "the node ran out of memory"}}
		w.lease(w.submit("probe-2")).Commit(facts, coordtest.MainOutput("cut"))
		again := w.submit("probe-2", "REUSE", "true")
		w.WantWords(w.Want(http.StatusOK, w.GetAs(coordtest.Alice, "/rest/probe-2/"+again+"/phase")).Text(), "QUEUED")
	})
}
