package worldtest

import (
	"path/filepath"

	"consort/agent/batch"
	"consort/shared/uws"
)

// This file has the cases about what a shared site keeps of a script: its reads, its parts and its home directory.

// runningScript has read a file, and runs while its agent is replaced.
type runningScript struct {
	job string
}

func (c *runningScript) store(w *scriptWork) []string {
	w.sh("for name in early late unread; do echo $name >$name.dat; done")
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
	// The release's wrapper does not report its file system, so no file is proven to be unread.
	w.wantReads(c.job, map[string]string{"watch.sh": "read", "early.dat": "read", "late.dat": "read", "unread.dat": "unknown"})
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
