package agent

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/software"
	"consort/shared/testenv"
)

// TestNetwork lets a code connect to a port of this test. A code without a network has a loopback interface of its own,
// where nothing listens.
func TestNetwork(t *testing.T) {
	testenv.Need(t, "bash", "bwrap", "unshare", "setpriv", "ip")
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	script := fmt.Sprintf("id -u; bash -c ': </dev/tcp/127.0.0.1/%d && echo connected' 2>&1; echo >answer.txt\n",
		server.Addr().(*net.TCPAddr).Port)

	const cut, open = "Connection refused", "connected"
	for name, c := range map[string]struct {
		noSandbox             bool
		format                int
		resources, run, first string
		want, note, refusal   string
	}{
		"sandbox":    {format: 2, resources: "network = false", want: cut},
		"no sandbox": {noSandbox: true, format: 2, resources: "network = false", want: cut},
		"no key":     {format: 2, want: open},
		"format 1":   {format: 1, resources: "network = false", want: open},
		"tasks": {
			noSandbox: true, format: 2, resources: "network = false", run: `launcher = "mpi"`,
			refusal: "cannot run a code with resources.network = false",
		},
		"reason of the node": { // TestNodeThatCannotCutTheNetwork has a real one
			format: 2, first: "echo invented >../meta/" + software.NetworkFile + "\n", want: open, note: "block it (invented)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			if w.cfg.Batch.MPI = []string{"env"}; c.noSandbox {
				w.cfg.Batch.Sandbox = SandboxNone
			}
			w.start()
			code := agenttest.Code(c.first + script)
			code["definition.toml"] = strings.NewReplacer("format = 1", fmt.Sprint("format = ", c.format),
				"[resources]", "[resources]\n"+c.resources, "[run]", "[run]\n"+c.run).Replace(code["definition.toml"])
			if c.refusal != "" {
				if j := w.c.WaitPhase(w.c.Queue(w.c.Lease(code)), "ERROR"); !strings.Contains(j.Message, c.refusal) {
					t.Errorf("the job has failed with %q, want %q", j.Message, c.refusal)
				}
				return
			}
			j := w.c.WaitPhase(w.c.Queue(w.c.Lease(code)), "COMPLETED")

			if got := string(j.Logs["stdout"]); !strings.HasPrefix(got, fmt.Sprintln(os.Getuid())) ||
				!strings.Contains(got, c.want) {
				t.Errorf("the code printed %q, want its user id and %q", got, c.want)
			}
			if got := strings.Join(j.Facts.Notes, "\n"); !strings.Contains(got, c.note) || c.note == "" && got != "" {
				t.Errorf("the notes are %q, want %q", got, c.note)
			}
		})
	}
}
