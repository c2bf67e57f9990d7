package worldtest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"consort/shared/testenv"
	"consort/shared/uws"
)

const sameTwice = `format = 2
name = "twice"
version = "1"
title = "One random number in two outputs"
resources = { cores = 1, memory = "64 MiB" }
run.command = ["sh", "-c", "od -An -N8 -tx8 /dev/urandom | tee sent.txt >kept.txt"]
output = [{ name = "sent", main = true, file = "sent.txt" }, { name = "kept", file = "kept.txt", stay = true }]
`

// TestKeptResultAfterRestore: a job that waits in the backup runs again with the same epoch, while its site still keeps
// the result of the first run.
func TestKeptResultAfterRestore(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t)
	w.publishFrom(fstest.MapFS{"twice/definition.toml": {Data: []byte(sameTwice)}}, "twice")
	w.addAgent("north", 0, "twice")
	w.awaitSite("north")
	w.agents["north"].stop()

	job := w.run("twice")
	w.cli("cluster backup backup.tar")
	w.startAgent("north")
	w.wait(job, uws.Completed)
	testenv.WaitFor(w, "the site has removed the attempt", func() bool {
		_, err := os.Stat(filepath.Join(w.dir, "north-work", job.ID+"-1"))
		return errors.Is(err, fs.ErrNotExist)
	})

	w.agents["north"].stop()
	for _, node := range w.nodes {
		node.kill()
		if err := os.RemoveAll(node.data); err != nil {
			t.Fatal(err)
		}
	}
	w.cli("cluster restore backup.tar --data node0")
	w.startNode(0)
	w.startAgent("north")
	w.wait(job, uws.Completed)
	if got := w.readResults(job); got["sent"] != got["kept"] {
		t.Errorf("the outputs are %q, want both from the second run", got)
	}
}
