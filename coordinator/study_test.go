package coordinator_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// stepCode has a version, and more parameters.
const stepCode = `format = 2
name = "step"
version = "%s"
title = "Step"
run.command = ["/bin/true"]
parameter = [{ name = "x", type = "double", default = 0, unit = "deg" }, %s]
input = [{ name = "image", required = false }, { name = "mask", required = false }]
output = [
  { name = "answer", main = true, file = "answer.txt", values = true },
  { name = "frames", file = "frames/*", multiplicity = "*" },
  { name = "flags", file = "flags", multiplicity = "0..1" },
]
`

// study is a chainWorld with the code step. It names the jobs of rows by their labels.
type study struct{ *chainWorld }

func inStudy(t *testing.T, test func(w study)) {
	withChains(t, func(chains *chainWorld) {
		w := study{chains}
		w.publish("1", "")
		test(w)
	})
}

func (w study) publish(version, parameters string) {
	w.T.Helper()
	b, err := definition.Load(fstest.MapFS{"definition.toml": {Data: fmt.Appendf(nil, stepCode, version, parameters)}}, ".")
	if err == nil {
		_, err = w.API().Publish(w.T.Context(), b, false)
	}
	if err != nil {
		w.T.Fatal(err)
	}
}

// post sends a request about sweeps, and returns the answer.
func (w study) post(status int, path, body string) string {
	w.T.Helper()
	return postSweep(w.World, coordtest.Alice, path, body, status).Text()
}

// sweep submits a sweep of step. each has texts such as "x=1,2"; more has further members of the request.
func (w study) sweep(status int, name, more string, each ...string) string {
	w.T.Helper()
	for i, text := range each {
		name, values, _ := strings.Cut(text, "=")
		each[i] = fmt.Sprintf(`{"name": %q, "text": %q}`, name, values)
	}
	return w.post(status, "", fmt.Sprintf(`{%s "name": %q, "definition": "step", "each": [%s]}`,
		more, name, strings.Join(each, ",")))
}

// settle lets the leader do all that it can, in simulated time.
func (w study) settle() { time.Sleep(5 * time.Second) }

func (w study) get(path string) string {
	w.T.Helper()
	w.settle()
	return w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Text()
}

func (w study) jobOf(sweep string, row int) string {
	w.T.Helper()
	w.settle()
	var list userapi.SweepRows
	if w.JSON(coordtest.Alice, "/sweeps/"+sweep+"/rows", &list); row >= len(list.Rows) || list.Rows[row].Job == "" {
		w.T.Fatalf("row %d of %s has no job: %+v", row, sweep, list.Rows)
	}
	return list.Rows[row].Job
}

// finish completes rows with a value y.
func (w study) finish(sweep string, y int, rows ...int) {
	w.T.Helper()
	for _, row := range rows {
		w.lease(w.jobOf(sweep, row)).Commit(siteapi.Facts{}, coordtest.MainOutput(fmt.Sprintf(`{"y": %d}`, y)))
	}
}

// wantTable compares the lines of the table. The first line chooses the columns.
func (w study) wantTable(sweep string, lines ...string) {
	w.T.Helper()
	got := strings.Fields(w.get("/api/v1/sweeps/" + sweep + "/table?format=csv&columns=" + lines[0]))
	hasCells := func(got, want string) bool { return strings.HasPrefix(got+",", want+",") } // the units follow
	if !slices.EqualFunc(got, lines, hasCells) {
		w.T.Errorf("the table of %s is %q, want %q", sweep, got, lines)
	}
}

func (w study) wantOpenJobs(want int) {
	w.T.Helper()
	if w.settle(); int(usageOfAlice(w.World).UsedJobs) != want {
		w.T.Fatalf("%d jobs wait or run, want %d", usageOfAlice(w.World).UsedJobs, want)
	}
}

func frames(names ...string) (outputs []coordtest.Output) {
	for _, name := range names {
		outputs = append(outputs, coordtest.Output{Output: "frames", Path: "frames/" + name, Data: []byte(name)})
	}
	return outputs
}

func TestRetryWithANewVersion(t *testing.T) {
	inStudy(t, func(w study) {
		w.sweep(201, "scan", "", "x=1,2,3")
		w.sweep(201, "next", "", "image=sweep:scan/answer")
		w.finish("scan", 10, 0)
		w.fail(w.jobOf("scan", 1))
		w.fail(w.jobOf("scan", 2))
		w.publish("2", "")

		w.WantWords(w.post(200, "/scan/retry", `{"where": ["x=3"]}`), "newer version 2", "retry scan --version 2")
		w.WantWords(w.post(400, "/scan/retry", `{"version": "9"}`), "has no version")
		w.post(200, "/scan/retry", `{"version": "2"}`)
		w.sweep(200, "scan", "", "x=1,2,3,4")
		w.finish("scan", 20, 1, 2, 3)
		w.wantTable("scan", "x,version,y", "1,1,10", "2,2,20", "3,2,20", "4,2,20")
		w.finish("next", 30, 0, 1, 2)
		w.WantWords(w.get("/api/v1/sweeps/next"), `"phase":"COMPLETED"`, `"newerVersion":"2"`)
	})
}

func TestParameterNamedVersionKeepsItsColumn(t *testing.T) {
	inStudy(t, func(w study) {
		w.publish("2", `{ name = "version" }`)
		w.sweep(201, "scan", "", "version=DR2,DR3")
		w.finish("scan", 1, 0)
		w.fail(w.jobOf("scan", 1))
		w.publish("3", `{ name = "version" }, { name = "needed" }`)
		w.WantWords(w.post(400, "/scan/retry", `{"version": "3"}`), "needed")
		w.post(200, "/scan/retry", `{"version": "3", "values": {"needed": ["a"]}}`)
		w.wantTable("scan", "version,code_version", "DR2,2", "DR3,3")
	})
}

func TestPauseAndLimitsOfASweep(t *testing.T) {
	inStudy(t, func(w study) {
		w.sweep(201, "scan", `"parallel": 2, "maxFailures": 2,`, "x=1..6")
		w.wantOpenJobs(2)
		w.lease(w.jobOf("scan", 0)).Report("running")
		w.post(204, "/scan/pause", "{}")
		w.wantOpenJobs(1)
		w.fail(w.jobOf("scan", 0))
		w.wantOpenJobs(0)
		w.WantWords(w.get("/api/v1/sweeps/scan"), "it is paused", `"failed":1`)

		w.post(204, "/scan/resume", `{"parallel": 1}`)
		w.wantOpenJobs(1)
		w.fail(w.jobOf("scan", 1))
		w.fail(w.jobOf("scan", 2))
		w.wantOpenJobs(0)
		w.WantWords(w.get("/api/v1/sweeps/scan"), "stopped after reaching its limit of 2 failures", `"phase":"ERROR"`)

		figure := w.submit("step", "image", "sweep:scan:partial")
		w.waitReason(figure, "waits for sweep scan; scan is not starting any more rows: resume or abort it")
		w.change(figure, "/phase", "PHASE", "ABORT")

		w.post(200, "/scan/retry", `{"parallel": 0}`)
		w.wantOpenJobs(6)
		w.finish("scan", 1, 0, 1, 2, 3, 4, 5)
		w.WantWords(w.get("/api/v1/sweeps/scan"), `"phase":"COMPLETED"`)
	})
}

func TestSplitRunGather(t *testing.T) {
	inStudy(t, func(w study) {
		w.sweep(201, "cut", "", "x=1")
		source := w.jobOf("cut", 0)
		w.WantWords(w.sweep(201, "each", "", "image=each:"+source+"/frames"), `"rowsFollow":true`)
		w.sweep(201, "next", "", "image=sweep:each/answer")
		stack := w.submit("merge", "parts", "sweep:next/answer")
		w.WantWords(w.get("/api/v1/sweeps/each"), "when job "+source+" has completed")

		w.fail(source)
		w.WantWords(w.get("/api/v1/sweeps/next"), `"phase":"ERROR"`)
		w.post(200, "/cut/retry", "{}")
		w.complete(w.jobOf("cut", 0), frames("f10.fits", "f2.fits", "f1.fits")...)
		w.finish("each", 1, 0, 1, 2)
		w.finish("next", 2, 0, 1, 2)
		w.wantTable("next", "row,y", "f1,2", "f2,2", "f10,2")
		if a := w.Site.TakeLease(); w.View(stack).ReplacedBy != a.Job {
			w.T.Errorf("job %s runs; want the one that gathers in place of %s", a.Job, stack)
		}
		w.WantWords(w.sweep(200, "each", "", "image=each:"+source+"/frames"), `"kept":3`)
	})
}

func TestSplitWithoutFilesFails(t *testing.T) {
	inStudy(t, func(w study) {
		source := w.submit("step")
		w.WantWords(w.sweep(400, "each", "", "image=each:"+source+"/frame"), "does not produce a result")
		w.sweep(201, "each", "", "image=each:"+source+"/frames")
		w.complete(source)
		w.WantWords(w.get("/api/v1/sweeps/each"), `"phase":"ERROR"`, "produced no such files")
	})
}

func TestPairs(t *testing.T) {
	inStudy(t, func(w study) {
		of := func(names ...string) string {
			job := w.submit("step")
			w.complete(job, frames(names...)...)
			return "each:" + job + "/frames"
		}
		images := "image=" + of("m31_sci.fits", "m33_sci.fits")
		w.WantWords(w.sweep(400, "both", `"pair": true,`, images, "mask="+of("m31_mask.fits", "m51_mask.fits")),
			"m33_sci", "m51_mask", "no partner")
		w.WantWords(w.sweep(201, "both", `"pair": true,`, images, "mask="+of("m33_mask.fits", "m31_mask.fits")), `"new":2`)
		w.WantWords(w.get("/api/v1/jobs/"+w.jobOf("both", 1)), "m33_sci.fits", "m33_mask.fits")

		w.sweep(201, "one", `"pair": true,`, "image="+of("m31_sci.fits"), "mask="+of("m31_mask.fits"))
		w.sweep(400, "objects", `"pair": true,`, "image="+of("m31_g", "m31_r"), "mask="+of("m33_g", "m33_r"))
		w.sweep(400, "bands", `"pair": true,`, "image="+of("m31_g.fits"), "mask="+of("m31_r.fits"))

		w.sweep(201, "next", "", "mask=sweep:both/flags")
		w.finish("both", 1, 0, 1)
		w.finish("next", 2, 0, 1)
		w.WantWords(strings.Join(w.View(w.jobOf("next", 0)).Notes, " "), "mask", "flags")
	})
}

func TestTableOfASweepAsInput(t *testing.T) {
	inStudy(t, func(w study) {
		w.sweep(201, "scan", "", "x=1,2")
		whole, partial := w.submit("step", "image", "sweep:scan"), w.submit("step", "image", "sweep:scan:partial")
		w.finish("scan", 4711, 0)
		w.fail(w.jobOf("scan", 1))
		w.waitError(whole, "scan")
		w.complete(partial)
		w.WantWords(w.get(w.View(partial).Inputs[0].URL), "# %ECSV", "deg", "4711")
		w.WantWords(w.get("/api/v1/jobs/"+partial+"/provenance"), w.jobOf("scan", 0))
		if w.View(partial).Outdated {
			w.T.Error("the job is out of date, although its sweep has not changed")
		}

		w.post(200, "/scan/retry", "{}")
		w.finish("scan", 4712, 1)
		w.WantWords(w.get("/api/v1/jobs/"+partial), `"outdated":true`, "out of date")
		w.WantWords(w.get(w.waitInputs(w.View(whole).ReplacedBy)[0].URL), "4711", "4712")
		w.WantWords(w.PostAs(coordtest.Bob, "/rest/step", 400, "image", "sweep:alice:scan").Text(), "no sweep")
	})
}

func TestRowsWithoutJobsKeepTheirInputs(t *testing.T) {
	inStudy(t, func(w study) {
		source := w.submit("step", "DESTRUCTION", time.Now().Add(time.Minute).UTC().Format(time.RFC3339))
		w.complete(source)
		w.sweep(201, "scan", `"values": {"image": ["`+answerOf(source)+`"]},`, "x=1,2")
		w.post(204, "/scan/pause", "{}")
		time.Sleep(2 * time.Minute)
		w.WantPhase(source, "COMPLETED")
		w.post(204, "/scan/resume", "{}")
		w.finish("scan", 1, 0, 1)
		time.Sleep(time.Hour)
		w.WantPhase(source, "ARCHIVED")
	})
}

func TestRangeOfNumPyKeepsTheRows(t *testing.T) {
	inStudy(t, func(w study) {
		w.sweep(201, "scan", "", "x=lin:0.1:0.4:4")
		w.WantWords(w.sweep(200, "scan", "", "x=0.1,0.2,0.30000000000000004,0.4"), `"kept":4`, "only by rounding")
		w.WantWords(w.sweep(200, "scan", "", "x=0.3,0.30000000000000004"), `"new":1`)
	})
}

func TestColumnsOfACatalogue(t *testing.T) {
	inStudy(t, func(w study) {
		rows := func(choice string) string {
			return `"rows": {` + choice + `"columns": ["Source", "RA_ICRS", "Gmag", "imgae"], "units": ["", "degree", "mag", ""],
				"rows": [{"cells": ["4472832130942575872", "269.4", "8.2", ""]}]},`
		}
		w.WantWords(w.sweep(400, "gaia", rows("")), "RA_ICRS", "--column")
		w.WantWords(w.sweep(400, "gaia", rows(`"column": {"z": "RA_ICRS"},`)), "no parameter or input")
		w.WantWords(w.sweep(400, "gaia", rows(`"column": {"x": "RA"},`)), "no column", "RA_ICRS")
		w.WantWords(w.sweep(400, "gaia", rows(`"column": {"x": "Gmag"},`)), "mag", "deg")
		w.WantWords(w.sweep(201, "gaia", rows(`"column": {"x": "RA_ICRS", "row": "source"}, "keep": ["Gmag"],`)),
			"left out: imgae", "choose image=imgae")
		w.wantTable("gaia", "row,x,Gmag", "4472832130942575872,269.4,8.2")
	})
}

func TestSplitThatIsReplacedByFewerFiles(t *testing.T) {
	inStudy(t, func(w study) {
		first := w.submit("step")
		w.complete(first, frames("a", "b")...)
		w.sweep(201, "each", "", "image=each:"+first+"/frames")
		w.finish("each", 1, 0, 1)
		second := w.submit("step")
		w.sweep(200, "each", `"replace": true,`, "image=each:"+second+"/frames")
		w.complete(second, frames("a")...)
		w.finish("each", 2, 0)
		w.wantTable("each", "row,y,phase", "a,2,COMPLETED", "b,,ERROR")

		w.sweep(200, "each", `"replace": true,`, "image=each:"+first+"/frames")
		w.finish("each", 3, 1)
		w.wantTable("each", "row,y", "a,2", "b,3") // both files a have the same content
	})
}

func TestSweepThatHasGatheredAPart(t *testing.T) {
	inStudy(t, func(w study) {
		const table = `"values": {"image": ["sweep:scan:partial"]},`
		w.sweep(201, "scan", "", "x=1,2")
		w.sweep(201, "figure", table, "x=1")
		w.finish("scan", 1, 0)
		w.fail(w.jobOf("scan", 1))
		w.finish("figure", 1, 0)
		w.WantWords(w.sweep(200, "figure", table+`"replace": true,`, "x=1"), `"kept":1`)

		w.post(200, "/scan/retry", "{}")
		w.finish("scan", 1, 1)
		w.WantWords(w.get("/api/v1/sweeps/figure/table?format=ecsv"), "out of date")
		w.WantWords(w.sweep(200, "figure", table, "x=1"), `"kept":1`, "out of date")
		w.WantWords(w.sweep(200, "figure", table+`"replace": true,`, "x=1"), `"replaced":1`)
	})
}

func TestRenamedParameterKeepsBothColumns(t *testing.T) {
	inStudy(t, func(w study) {
		w.publish("2", `{ name = "area", default = "5" }`)
		w.sweep(201, "scan", `"values": {"area": ["20"]},`, "x=1,2")
		w.finish("scan", 1, 0)
		w.fail(w.jobOf("scan", 1))
		w.publish("3", `{ name = "least" }`)
		w.post(200, "/scan/retry", `{"version": "3", "values": {"area": [""], "least": ["9"]}}`)
		w.sweep(200, "scan", `"values": {"least": ["9"]},`, "x=1,2,3")
		w.wantTable("scan", "row,area,least", "1,20,", "2,,9", "3,,9")
		w.sendJSON(http.MethodPut, "/definitions/step@2/status", `{"status": "withdrawn", "reason": "wrong counts"}`)
		w.WantWords(w.get("/api/v1/sweeps/scan/table?format=ecsv"), "wrong counts")
	})
}
