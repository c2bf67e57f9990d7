package nodestest

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	testenv.SlowPackage()

	// Raft does not answer calls after its stop.
	goleak.VerifyTestMain(testenv.MainInMemory(m), append(coordtest.KnownLeaks(),
		goleak.IgnoreAnyFunction("github.com/hashicorp/raft.(*deferError).Error"))...)
}

// simulated is the option for nodes in simulated time. There a slow machine causes no election.
func simulated(c *coordinator.Config) {
	coordtest.InMemory(c)
	c.Definitions = nil
	if !testing.Verbose() {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

func stop(t *testing.T, nodes ...*coordtest.Node) {
	t.Helper()
	for _, n := range nodes {
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// restart starts stopped nodes at the same time. Each gets a new address.
func restart(t *testing.T, nodes []*coordtest.Node) {
	var starts sync.WaitGroup
	for i, n := range nodes {
		starts.Go(func() { nodes[i] = coordtest.New(t, func(c *coordinator.Config) { *c = n.Config }) })
	}
	starts.Wait()
}

// tryStart returns the error of a start that must fail.
func tryStart(t *testing.T, cfg coordinator.Config) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := coordinator.Start(ctx, cfg)
	if err == nil {
		_ = s.Stop(ctx)
	}
	return err
}

func wantLine(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v; want one line with %q", err, text)
	}
}

func idOf(n *coordtest.Node) string { return n.Cluster().SeenBy }

func leaderSeenBy(n *coordtest.Node) string {
	for _, node := range n.Cluster().Nodes {
		if node.Leader {
			return node.ID
		}
	}
	return ""
}

func hasProblem(n *coordtest.Node, text string) bool {
	return strings.Contains(strings.Join(n.Cluster().Problems, "\n"), text)
}

func wantEqualStates(t *testing.T, n *coordtest.Node, nodes int) {
	t.Helper()
	if c, err := n.API().CompareStates(t.Context()); err != nil || !c.Equal || len(c.Nodes) != nodes {
		t.Errorf("compare the states: %+v, %v", c, err)
	}
}
