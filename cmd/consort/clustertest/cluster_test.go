package clustertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// The configuration of all nodes. Each has an IP address of its own. The log is short, so that snapshots are common.
const (
	httpPort, sftpPort, peerPort, metricsPort = ":17080", ":17022", ":17070", ":17090"

	electionTimeout = 500 * time.Millisecond
	logEntries      = 100
	snapshotEvery   = 8 << 10
)

// startMark separates the runs of a node in its log.
const startMark = "--- start ---"

// deployment is a way to run the nodes 1, 2, …, and to cause faults. Users and sites can always reach all hosts.
type deployment interface {
	ip(node int) string
	dataDir(node int) string
	dial(ctx context.Context, network, address string) (net.Conn, error)

	// launch starts a node, and does not wait until it is ready. join is an invitation, or empty.
	launch(node int, join string, log io.Writer) *process

	// cut makes the connections silent that some nodes open to others, until heal.
	cut(from, to []int)
	heal()
	setClock(node int, offset time.Duration)
	setDiskFull(node int, full bool)
}

// process is one run of a node.
type process struct {
	kill  func() // ends it without a message to other nodes
	ended chan struct{}
	err   error // valid after the end
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// cluster is what an operator does with the nodes. Only send and url are safe for concurrent use.
type cluster struct {
	deployment
	t         *testing.T
	nodes     []int
	transport *http.Transport
	logDir    string
	running   map[int]*process // the test fails if one of these ends

	lastLeader    string
	leaderChanges int // that were seen
}

// newCluster starts one node, and lets the others join.
func newCluster(t *testing.T, d deployment, size int) *cluster {
	c := &cluster{
		deployment: d, t: t, logDir: t.ArtifactDir(), running: map[int]*process{},
		transport: &http.Transport{DialContext: d.dial, MaxIdleConnsPerHost: 32},
	}
	t.Cleanup(c.printLogs)
	c.nodes = []int{1}
	c.start(1)
	c.waitReady()
	for node := 2; node <= size; node++ {
		c.nodes = append(c.nodes, node)
		c.join(node)
	}
	return c
}

func (c *cluster) printLogs() {
	for _, node := range c.nodes {
		if log := c.log(node); c.t.Failed() {
			c.t.Logf("end of the log of node %d:\n%s", node, log[max(0, len(log)-6000):])
		}
	}
}

func (c *cluster) url(node int) string { return "http://" + c.ip(node) + httpPort }

func (c *cluster) logPath(node int) string {
	return filepath.Join(c.logDir, fmt.Sprintf("node%d.log", node))
}

// log returns the log of a node, without the lines about single requests.
func (c *cluster) log(node int) string {
	text, err := os.ReadFile(c.logPath(node))
	must(c.t, err)
	return strings.Join(slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
		return strings.Contains(line, `"level":"INFO","msg":"request"`)
	}), "\n")
}

// others returns all nodes but some.
func (c *cluster) others(nodes ...int) []int {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n int) bool { return slices.Contains(nodes, n) })
}

func (c *cluster) start(nodes ...int) {
	for _, node := range nodes {
		c.startWith(node, "")
	}
}

func (c *cluster) startWith(node int, invitation string) {
	log, err := os.OpenFile(c.logPath(node), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(c.t, err)
	fmt.Fprintln(log, startMark)
	p := c.launch(node, invitation, log)
	c.running[node] = p
	c.t.Cleanup(func() {
		c.transport.CloseIdleConnections()
		p.kill()
		_ = c.waitEnd(p)
		_ = log.Close()
	})
}

// join adds a node whose data folder is empty.
func (c *cluster) join(node int) {
	var invitation userapi.NodeInvitation
	c.eventually("there is an invitation", func() error {
		member := c.others(node)[0]
		return c.operate(member, http.MethodPost, "/cluster/invitations", userapi.InviteNode{}, &invitation).err
	})
	c.startWith(node, invitation.Token)
	c.waitReady()
}

// release returns the process of a node, which may end from now on.
func (c *cluster) release(node int) *process {
	p := c.running[node]
	delete(c.running, node)
	return p
}

func (c *cluster) kill(nodes ...int) {
	var killed []*process
	for _, node := range nodes {
		if p := c.release(node); p != nil {
			p.kill()
			killed = append(killed, p)
		}
	}
	for _, p := range killed {
		_ = c.waitEnd(p)
	}
}

func (c *cluster) waitEnd(p *process) error {
	c.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(waitLimit):
		c.t.Fatalf("a node did not end within %v", waitLimit)
	}
	return p.err
}

// eventually waits until condition returns nil.
func (c *cluster) eventually(what string, condition func() error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitLimit)
	defer cancel()
	for {
		for node, p := range c.running {
			if p.hasEnded() {
				c.t.Fatalf("waited until %s, but node %d has ended: %v", what, node, p.err)
			}
		}
		err := condition()
		if err == nil {
			return
		}
		if !pause(ctx, 50*time.Millisecond) {
			c.t.Fatalf("waited %v until %s: %v", waitLimit, what, err)
		}
	}
}

// operate calls the JSON API as the operator.
func (c *cluster) operate(node int, method, path string, message, into any) answer {
	ctx, cancel := context.WithTimeout(c.t.Context(), waitLimit/4)
	defer cancel()
	return c.send(ctx, node, request{
		method: method, path: userapi.APIPrefix + path, token: coordtest.Operator, message: message, into: into,
	})
}

// probe reads a page of a node's listener for metrics.
func (c *cluster) probe(node int, path string) answer {
	client := http.Client{Transport: c.transport, Timeout: requestLimit}
	response, err := client.Get("http://" + c.ip(node) + metricsPort + path)
	if err != nil {
		return answer{err: err}
	}
	defer response.Body.Close()
	return readAnswer(response, nil)
}

func (c *cluster) metric(node int, name string) (value float64) {
	c.t.Helper()
	c.eventually("the metric "+name+" is read", func() (err error) {
		a := c.probe(node, "/metrics")
		_, rest, _ := strings.Cut(string(a.body), "\n"+name+" ")
		number, _, _ := strings.Cut(rest, "\n")
		value, err = strconv.ParseFloat(number, 64)
		return errors.Join(a.err, err)
	})
	return value
}

func (c *cluster) waitReady() {
	c.t.Helper()
	for _, node := range c.nodes {
		c.eventually(fmt.Sprintf("node %d is ready", node), func() error { return c.probe(node, "/readyz").err })
	}
}

// status returns the status of the cluster as one node reports it.
func (c *cluster) status(node int) (s userapi.Cluster) {
	c.t.Helper()
	c.eventually("there is a status", func() error { return c.operate(node, http.MethodGet, "/cluster", nil, &s).err })
	return s
}

func (c *cluster) id(node int) string { return c.status(node).SeenBy }

// leader waits until there is a leader, and returns it. All nodes must run.
func (c *cluster) leader() (leader int) {
	c.t.Helper()
	c.eventually("there is a leader", func() error {
		for _, n := range c.status(1).Nodes {
			if !n.Leader {
				continue
			}
			if c.lastLeader != "" && c.lastLeader != n.ID {
				c.leaderChanges++
			}
			c.lastLeader = n.ID
			leader = 1 + slices.IndexFunc(c.nodes, func(node int) bool { return n.Address == c.ip(node)+peerPort })
			return nil
		}
		return errors.New("the status has none")
	})
	return leader
}

// transfer makes a node the leader.
func (c *cluster) transfer(to int) {
	message := userapi.Transfer{Node: c.id(to)}
	c.eventually(fmt.Sprintf("node %d leads", to), func() error {
		if c.leader() == to {
			return nil
		}
		a := c.operate(to, http.MethodPost, "/cluster/transfer", message, nil)
		return errors.Join(errors.New("another node leads"), a.err)
	})
}
