package sftpserver_test

import (
	"testing"

	"consort/agent/staging"
	"consort/shared/testenv"
)

// TestSealSurvivesPowerCut: a job is committed right after its seal.
func TestSealSurvivesPowerCut(t *testing.T) {
	hosts, w := testenv.NewHosts(t, 1), newWorld(t)
	w.dir, w.addr = hosts.Disk(1, 256), ""
	w.restart()
	job, files := w.lease("here", 1), []staging.File{output(t, t.TempDir(), "result", 10_000, 1)}
	m, err := w.uploader("here", w.site("here")).Push(t.Context(), staging.Upload{Job: job, Epoch: 1, Files: files})
	check(t, err)
	check(t, w.seal(job, 1, m))

	hosts.Run("disk", "1", "eio") // nothing more reaches the disk
	w.stop()
	hosts.Run("disk", "1", "remount")
	if err := w.store.Verify(t.Context(), m[0].SHA256); err != nil {
		t.Errorf("a sealed file is lost: %v", err)
	}
}
