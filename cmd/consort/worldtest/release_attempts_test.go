package worldtest

import (
	"path/filepath"
	"strings"

	"consort/agent/batch"
	"consort/shared/uws"
)

// This file has the cases about what a site keeps of a script: its reads, its parts, its pack and its home directory.

// runningScript has read a file, and runs while its agent is replaced.
type runningScript struct {
	job string
}

func (c *runningScript) store(w *scriptWork) []string {
	w.sh("for name in early late quiet unread; do echo $name >$name.dat; done")
	c.job = w.sh(runAtRome + "--detach watch.sh")
	w.waitStarted(c.job)
	return nil
}

func (c *runningScript) resume(w *scriptWork) {
	w.status("running")
	w.open(c.job)
	w.sh("consort run --attach " + c.job)

	w.wantPrinted("cat seen.out", "early\nlate")
	w.wantStarts(c.job, 1)

	// Only the watcher's files show that quiet.dat was opened.
	reads := map[string]string{"watch.sh": "read", "early.dat": "read", "late.dat": "read", "quiet.dat": "unknown"}
	if w.isBeforeFifthRelease() { // its wrapper does not report its file system, so no file is proven to be unread
		reads["unread.dat"] = "unknown"
	}
	w.wantReads(c.job, reads)
	w.asAda("prov", "verify", c.job)
}

// scriptInParts has ended its first part, and waits for its site.
type scriptInParts struct {
	job string
}

func (c *scriptInParts) store(w *scriptWork) []string {
	w.sh("for name in start scrap unread; do echo $name >$name.dat; done")
	c.job = w.sh(runAtRome + "--detach --checkpoint state sample.sh")
	w.waitStarted(c.job)

	w.asOperator("site", "drain", "rome")
	meta := filepath.Join(w.dir, "rome", "state", "attempts", c.job+"-1", "meta")
	w.must(batch.RequestNotice(meta, batch.NoticeWallTime))
	eventually(w, "the first part has ended", func() error { return w.checkJob(c.job, `"state":"stopped"`) })
	w.wantPhase(c.job, uws.Queued)
	return nil
}

func (c *scriptInParts) resume(w *scriptWork) {
	w.sh("consort run --attach " + c.job)

	w.wantPrinted("cat sample.out", "start\nnoted")
	w.wantStarts(c.job, 2)
	w.wantReads(c.job, map[string]string{"sample.sh": "read", "start.dat": "read", "scrap.dat": "read"})
	w.asAda("prov", "verify", c.job)
}

// packedRows run in pilot jobs of Slurm while their agent is replaced.
type packedRows struct {
	running map[string]string // the jobs, by row
}

const packedSweep = "consort run -q --memory 100MiB --duration 30m --site meudon --name packed "

func (c *packedRows) store(w *scriptWork) []string {
	w.sh(`sed -i "s|/tmp/|/''tmp/|g" row.sh`) // a script that names a file in /tmp is not packed
	w.sh(packedSweep + "--detach --each n=1,2 row.sh {n}")
	c.running = map[string]string{
		"1": w.wantRow("packed", "1", uws.Executing),
		"2": w.wantRow("packed", "2", uws.Executing),
	}
	if names := w.sh("squeue -h -t R -o %j"); !strings.Contains(names, "consort-pack-") {
		w.Errorf("Slurm runs the jobs %q, want a pilot job", names)
	}
	return nil
}

func (c *packedRows) resume(w *scriptWork) {
	w.sh(packedSweep + "--detach --each n=1..4 row.sh {n}") // these rows can join the packs of the release
	w.open("packed")
	w.sh("consort run --attach packed")

	w.wantPrinted("cat packed/*/row.out | xargs", "1 2 3 4")
	w.wantKeptRows("packed", c.running)
	for _, row := range w.rowsOf("packed") {
		w.wantStarts(row.Job, 1)
	}
}

// temporaryHome is a completed job that has saved a file in its home directory.
type temporaryHome struct {
	job string
}

func (c *temporaryHome) store(w *scriptWork) []string {
	c.job = w.jobOf(runAtRome + "-o json save.sh")
	return []string{c.job}
}

func (c *temporaryHome) resume(w *scriptWork) {
	w.sh("consort job home " + c.job + " -d saved")
	w.wantPrinted("cat saved/.tool/settings", "saved")
}
