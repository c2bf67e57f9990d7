package worldtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent"
	"consort/agent/policy"
	"consort/coordinator/auth"
	"consort/shared/config"
	"consort/shared/testenv"
	"consort/shared/testenv/relay"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// clusterWorld has three coordinators and any number of agents, as programs. The agents are behind a long line.
type clusterWorld struct {
	*user
	line   *relay.Line
	nodes  [3]clusterNode
	agents map[string]*process
}

type clusterNode struct {
	*process
	config, data  string
	farURL        string
	peer, metrics string   // addresses
	enter         []string // beginning of its command line
}

const (
	clusterSlots = 4            // of each agent
	agentMetrics = "agent.prom" // in the folder of each agent
)

// newClusterWorld calls prepare for each node before it starts.
func newClusterWorld(t *testing.T, prepare ...func(*clusterNode)) *clusterWorld {
	base := newWorld(t)
	base.token = operatorToken
	base.addDefinitions(t, "testdata/history")
	w := &clusterWorld{line: relay.New(20*time.Millisecond, 50<<20), agents: map[string]*process{}}
	t.Cleanup(w.line.Close)

	for i := range w.nodes {
		n, http, sftp := &w.nodes[i], testenv.ReserveAddress(t), testenv.ReserveAddress(t)
		farHTTP, httpErr := w.line.To(http)
		farSFTP, err := w.line.To(sftp)
		if err := errors.Join(httpErr, err); err != nil {
			t.Fatal(err)
		}
		n.data = filepath.Join(base.dir, fmt.Sprint("node", i))
		n.config, n.farURL = n.data+".toml", "http://"+farHTTP
		n.peer, n.metrics = testenv.ReserveAddress(t), testenv.ReserveAddress(t)
		writeFile(t, n.config, fmt.Sprintf(`data = %q
http = %q
sftp = %q
public_sftp = %q
metrics = %q
token = [{ name = "operator", sha256 = %q, operator = true }]
cluster = { peer = %q, url = %q }
`, n.data, http, sftp, farSFTP, n.metrics, auth.HashToken(operatorToken), n.peer, n.farURL))
		for _, change := range prepare {
			change(n)
		}
		if i == 0 {
			base.url = "http://" + http
		}
	}
	w.user = base.userIn(t)
	w.formCluster()
	w.publishFrom(os.DirFS(base.definitions), "add")
	return w
}

func (w *clusterWorld) formCluster() {
	w.startNode(0)
	for i := 1; i < len(w.nodes); i++ {
		w.startNode(i, "--join", w.cli("cluster invite -q"))
	}
}

func (w *clusterWorld) startNode(i int, flags ...string) {
	n := &w.nodes[i]
	n.process = launch(w.T, "", slices.Concat(n.enter, []string{programs(w.T).Consort, "coordinator", "--config", n.config}, flags)...)
	n.waitReady()
}

// leader waits until all nodes vote and one leads, and returns its number.
func (w *clusterWorld) leader() (leader int) {
	eventually(w, "the cluster is whole", func() error {
		status, err := w.client.Cluster(w.Context())
		leader = -1
		for _, n := range status.Nodes {
			if !n.Reachable || !n.Voter {
				return fmt.Errorf("node %+v", n)
			}
			if n.Leader {
				leader = slices.IndexFunc(w.nodes[:], func(own clusterNode) bool { return own.farURL == n.URL })
			}
		}
		if err == nil && leader < 0 {
			err = errors.New("no leader")
		}
		return err
	})
	return leader
}

// cli runs the command line, and returns its output.
func (w *clusterWorld) cli(format string, args ...any) string {
	w.Helper()
	cmd := exec.CommandContext(w.Context(), programs(w.T).Consort, strings.Fields(fmt.Sprintf(format, args...))...)
	var log strings.Builder
	cmd.Dir, cmd.Stderr = w.dir, &log
	cmd.Env = []string{"HOME=" + w.dir, "CONSORT_SERVER=" + w.url, "CONSORT_TOKEN=" + w.token}
	out, err := cmd.Output()
	if err != nil {
		w.Fatalf("%s: %v\n%s%s", cmd, err, out, &log)
	}
	return strings.TrimSpace(string(out))
}

func (w *clusterWorld) addAgent(name string, node int, moreCodes ...string) {
	invitation, err := w.client.AddSite(w.Context(), userapi.AddSite{Name: name})
	if err != nil {
		w.Fatal(err)
	}
	done, err := agent.Enrol(w.Context(), agent.EnrolConfig{
		Server: w.nodes[node].farURL, Token: invitation.Token, Version: "test",
		Dir: filepath.Join(w.dir, name), Work: filepath.Join(w.dir, name+"-work"),
		Batch: agent.Batch{Slots: clusterSlots, Cores: clusterSlots},
	})
	if err != nil {
		w.Fatal(err)
	}
	p := allowFor("add", 0)
	for _, code := range moreCodes {
		p.Allow = append(p.Allow, allowFor(code, 0).Allow...)
	}
	p.Stay = &policy.Stay{MaxSize: config.GiB}
	writePolicy(w, done.PolicyFile, &p)

	settings := filepath.Join(w.dir, name, "agent.toml")
	text, err := os.ReadFile(settings)
	if err != nil {
		w.Fatal(err)
	}
	writeFile(w, settings, fmt.Sprintf("metrics_file = %q\n%s", agentMetrics, text))
	w.startAgent(name)
}

func (w *clusterWorld) startAgent(name string) {
	w.agents[name] = launch(w.T, "", programs(w.T).Agent, "run", "--config", filepath.Join(w.dir, name, "agent.toml"))
}

// wantSum checks the result of a job of the code "add".
func (w *clusterWorld) wantSum(job string, want int) {
	w.Helper()
	ref := userapi.Ref{Definition: "add", ID: job}
	eventuallyWithin(w, 3*waitLimit, "the job has ended", func() error { // a lost lease costs a minute
		if j := w.job(ref); !uws.Phase(j.Phase).Settled() {
			return fmt.Errorf("job %s is %s: %s", job, j.Phase, j.Reason)
		}
		return nil
	})
	w.wait(ref, uws.Completed)
	if got := w.readResults(ref); got["sum"] != fmt.Sprintln(want) || !strings.HasPrefix(got["kept"], got["sum"]) {
		w.Errorf("job %s has the results %.20q, want the sum %d in both", job, got, want)
	}
}
