package clustertest

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// TestUpgrade replaces the program on one node after the other, under load, and then raises the feature level.
func TestUpgrade(t *testing.T) {
	testenv.Soak(t)
	d := newProgramsOf(t, 3, previous)
	current.program(t) // is built before the load begins
	l := newLoad(newCluster(t, d, 3))
	l.begin(9)
	old := l.status(1).Level

	l.install(1, current)
	l.lead(1)
	l.install(2, current)
	l.wantUpgradeRefused(3)
	l.lead(3)
	l.install(3, current)
	l.wantLevel(old)

	l.install(1, previous) // it reads what the new version has written
	l.lead(1)
	l.lead(2)
	l.wantUpgradeRefused(1)
	l.wantLevel(old)

	l.install(1, current)
	l.eventually("the cluster is upgraded", l.upgrade)
	l.waitHealthy()
	l.wantLevel(old + 1)

	l.restartAs(3, previous)
	l.wantFailure(3, l.release(3), current.version)
	l.programs().installed[3] = current.program(t)
	l.start(3) // the refused start has done no harm
	l.waitHealthy()
	l.finish()
}

// restartAs stops a node as systemd does, and starts another version.
func (l *load) restartAs(node int, r release) {
	l.t.Helper()
	l.programs().installed[node] = r.program(l.t)
	l.programs().signal(node, syscall.SIGTERM)
	if err := l.waitEnd(l.release(node)); err != nil {
		l.t.Errorf("stop node %d: %v", node, err)
	}
	l.start(node)
}

func (l *load) install(node int, r release) {
	l.t.Helper()
	l.restartAs(node, r)
	l.waitHealthy()
}

// lead lets a node lead for a while. All nodes must then have the same state, whatever their versions are.
func (l *load) lead(node int) {
	l.t.Helper()
	l.transfer(node)
	l.waitHealthy()
	l.checkSameState()
}

// upgrade runs "consort cluster upgrade".
func (l *load) upgrade() error {
	d := l.programs()
	cmd := d.hosts.Command("exec", fmt.Sprint(d.clients), current.program(l.t), "cluster", "upgrade")
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + d.configDir,
		"CONSORT_SERVER=" + l.url(2), "CONSORT_TOKEN=" + coordtest.Operator,
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (l *load) wantUpgradeRefused(oldNode int) {
	l.t.Helper()
	id := l.id(oldNode)
	l.eventually("the refusal of the upgrade names the old node", func() error {
		err := l.upgrade()
		if err == nil {
			l.t.Fatalf("the upgrade was accepted while node %d runs the old version", oldNode)
		}
		if strings.Contains(err.Error(), id) {
			return nil
		}
		return err
	})
}

func (l *load) wantLevel(want uint32) {
	l.t.Helper()
	for _, node := range l.nodes {
		if got := l.status(node).Level; got != want {
			l.t.Fatalf("node %d has the feature level %d, want %d", node, got, want)
		}
	}
}
