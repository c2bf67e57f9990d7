package worldtest

import (
	"errors"
	"fmt"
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

// TestJobRunsAgainAfterRestore: a job that waits in the backup runs again, while its site still has the kept result of
// the first run, or also that run's directory.
func TestJobRunsAgainAfterRestore(t *testing.T) {
	t.Parallel()
	for name, keepsDirectory := range map[string]bool{"result": false, "directory": true} {
		t.Run(name, func(t *testing.T) {
			w := newClusterWorld(t)
			w.publishFrom(fstest.MapFS{"twice/definition.toml": {Data: []byte(sameTwice)}}, "twice")
			w.addAgent("north", 0, "twice")
			w.awaitSite("north")
			w.agents["north"].stop()
			job := w.run("twice")
			w.cli("cluster backup backup.tar")

			config := filepath.Join(w.dir, "north", "agent.toml")
			writeFile(t, config, fmt.Sprintf("keep = %t\n%s", keepsDirectory, runProgram(t, "cat", config)))
			w.startAgent("north")
			w.wait(job, uws.Completed)
			first := filepath.Join(w.dir, "north-work", job.ID+"-1")
			testenv.WaitFor(w, "the site has ended the attempt", func() bool {
				_, err := os.Stat(first)
				return keepsDirectory || errors.Is(err, fs.ErrNotExist)
			})
			if keepsDirectory {
				w.awaitSite("north") // the polls for another job settle the first one
			}

			if !keepsDirectory {
				w.agents["north"].stop() // otherwise it may delete the result before it gets the job again
			}
			for _, node := range w.nodes {
				node.kill()
				if err := os.RemoveAll(node.data); err != nil {
					t.Fatal(err)
				}
			}
			w.cli("cluster restore backup.tar --data node0")
			w.startNode(0)
			if !keepsDirectory {
				w.startAgent("north")
			}
			w.wait(job, uws.Completed)
			if got := w.readResults(job); got["sent"] == "" || got["sent"] != got["kept"] {
				t.Errorf("the outputs are %q, want both from one run", got)
			}
		})
	}
}
