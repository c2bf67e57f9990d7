package worldtest

import (
	"strings"

	"github.com/google/go-cmp/cmp"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file has the cases about the client's records of a project. Each project is renamed before today's client sees it.

// update runs the commands that "consort status" prints.
func (w *scriptWork) update(status projectStatus) {
	w.Helper()
	if len(status.Commands) == 0 {
		w.Fatalf("the status is %+v, want commands that update the project", status)
	}
	w.sh(strings.Join(status.Commands, "\n"))
}

// statusDecisions is a project that is up to date only because of --accept, --ignore and --forget.
type statusDecisions struct {
	status projectStatus
}

func (c *statusDecisions) store(w *scriptWork) []string {
	w.sh("git init -q; echo '*.out' >.gitignore; echo disk >model.par; echo 1 >start.par; echo bold >draft.par")
	for _, script := range []string{"fit.sh", "guess.sh", "guess.sh", "draft.sh"} {
		w.sh(runAtRome + script)
	}

	for _, step := range []struct{ change, decision string }{
		{"echo '# from the paper' >>model.par", "--accept model.par"},
		{"rm restart.out", "--ignore restart.out"},
		{"echo 2 >start.par", "--ignore cache.out"},
		{"echo careful >draft.par", "--forget draft.out"},
	} {
		w.sh(step.change + "; ! consort status --check")
		w.sh("consort status " + step.decision + "; consort status --check")
	}
	w.decode("consort status -o json", &c.status)
	return nil
}

func (c *statusDecisions) resume(w *scriptWork) {
	w.renameProject()
	var status projectStatus
	w.decode("consort status --check -o json", &status)
	if diff := cmp.Diff(c.status, status); diff != "" {
		w.Errorf("the status of the project (-release +today):\n%s", diff)
	}

	w.Log("only the accepted content is harmless, but the cache is ignored after any edit")
	w.sh("echo bulge >model.par; echo 3 >start.par")
	w.decode("consort status -o json", &status)
	last := w.newestJob()
	w.update(status)
	w.wantPrinted("cat chain.out guess.out draft.out; consort status --check >&2", "bulge\n1\nbold")
	w.wantOneJobSince(last)
}

func (w *scriptWork) wantOneJobSince(last string) {
	w.Helper()
	var jobs []userapi.Summary
	w.decode("consort job ls -o json", &jobs)
	if jobs[1].ID != last {
		w.Errorf("the newest jobs are %+v, want one job after %s", jobs[:3], last)
	}
}

// halfFinishedSweep has a downloaded, a completed, a failed, a running and a waiting row. Its command has no resources, so
// it has the defaults of the release. The site and the data, which git ignores, are in consort.toml.
type halfFinishedSweep struct {
	kept   map[string]string // the jobs, by row
	failed string
}

const (
	runBands = "consort run -q --name bands --parallel 1 "
	allBands = "--each band=u,g,r,i,z measure.sh {band}"
)

func (c *halfFinishedSweep) store(w *scriptWork) []string {
	w.sh(`git init -q; printf 'data\nbands\n' >.gitignore; mkdir data; echo 21 >data/flux.dat; git add .`)
	w.sh(runBands + "--each band=u measure.sh {band}")
	w.sh(runBands + "--detach " + allBands)

	c.failed = w.wantRow("bands", "r", uws.Error)
	c.kept = map[string]string{
		"u": w.wantRow("bands", "u", uws.Completed),
		"g": w.wantRow("bands", "g", uws.Completed),
		"i": w.wantRow("bands", "i", uws.Executing),
	}
	w.sh("echo edited >bands/u/flux.out")
	return []string{c.kept["g"], c.failed}
}

func (c *halfFinishedSweep) resume(w *scriptWork) {
	w.renameProject()
	w.sh("! consort status --check")
	w.open("bands")
	w.sh(runBands + allBands)

	w.wantPrinted("cat bands/{u,g,r,i,z}/flux.out", "edited\ng 21\nr 21\ni 21\nz 21")
	w.wantKeptRows("bands", c.kept)
	want := w.job(c.failed)
	for _, row := range w.rowsOf("bands") {
		w.wantStarts(row.Job, 1)
		got := w.job(row.Job)
		if got.DefinitionDigest != want.DefinitionDigest || got.Attempts[0].MemoryBytes != want.Attempts[0].MemoryBytes {
			w.Errorf("row %s has the job %+v, want the digest and the memory of %+v", row.Name, got, want)
		}
	}

	w.Log("new data are an edit of the stored sweep")
	w.sh("echo 22 >data/flux.dat; ! " + runBands + allBands)
	w.wantKeptRows("bands", c.kept)
}

// redirectedStreams are scripts whose standard input and output are files of the project: one that has completed, and one
// whose command was killed while the job waited.
type redirectedStreams struct {
	waiting string
}

func (c *redirectedStreams) store(w *scriptWork) []string {
	w.sh(`git init -q; echo '*.out' >.gitignore; printf 'b\na\n' >names.dat; printf '2\n1\n' >numbers.dat`)
	w.sh(runAtRome + "order.sh <names.dat >names.out")
	completed := w.newestJob()
	w.sh("consort crate names.out --yes --to ~/names.crate.zip")

	w.sh(runAtOslo + `order.sh <numbers.dat >numbers.out 2>~/killed.log &
		trap "kill -9 $!" EXIT
		until consort status -o json | grep -q '"running"'; do kill -0 $!; sleep 0.1; done`)
	c.waiting = w.newestJob()
	w.wantPhase(c.waiting, uws.Queued)
	return []string{completed}
}

func (c *redirectedStreams) resume(w *scriptWork) {
	w.renameProject()
	w.sh("consort run --attach " + c.waiting + " >numbers.out")
	w.wantPrinted("cat numbers.out", "1\n2")
	w.status("up to date", "up to date")

	w.sh("echo c >>names.dat")
	w.update(w.status("out of date", "up to date"))
	w.wantPrinted("cat names.out; consort status --check >&2", "a\nb\nc")

	w.sh("consort reproduce --yes --site rome -d ~/names-again ~/names.crate.zip")
	w.wantPrinted("cat ~/names-again/names.out", "a\nb")
}
