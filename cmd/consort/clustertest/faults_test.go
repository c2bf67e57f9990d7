package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"consort/shared/testenv"
)

// fault is a kind of fault. Its function causes it, waits for operations during it, and ends it.
type fault struct {
	name         string
	cause        func(l *load, node int)
	onlyPrograms bool // it cannot be real in one process
}

var faults = []fault{
	{name: "kill of one", cause: killOne},
	{name: "membership change", cause: replaceNode},
	{name: "kill of all", cause: killAll},
	{name: "partition", cause: partition},
	{name: "one-way cut, outgoing", cause: func(l *load, node int) { cutOneWay(l, []int{node}, l.others(node)) }},
	{name: "one-way cut, incoming", cause: func(l *load, node int) { cutOneWay(l, l.others(node), []int{node}) }},
	{name: "snapshot installation", cause: installSnapshot},
	{name: "transfer", cause: transferAway},
	{name: "clock behind", cause: func(l *load, node int) { moveClock(l, node, -time.Hour) }},
	{name: "clock ahead", cause: func(l *load, node int) { moveClock(l, node, time.Hour) }},
	{name: "full disk", cause: fillDisk},
	{name: "lost disk", cause: loseDisk},
	{name: "damaged files", cause: damageFiles},
	{name: "pause", cause: pauseNode, onlyPrograms: true},
	{name: "failing fsync", cause: failSync, onlyPrograms: true},
	{name: "power cut of one", cause: cutPowerOfOne, onlyPrograms: true},
	{name: "power cut of all", cause: cutPowerOfAll, onlyPrograms: true},
	{name: "power cut in an upload", cause: cutPowerAt("content-mid-upload"), onlyPrograms: true},
	{name: "power cut in a seal", cause: cutPowerAt("content-mid-move"), onlyPrograms: true},
	{name: "power cut in a copy", cause: cutPowerAt("content-mid-copy"), onlyPrograms: true},
	{name: "power cut in a commit", cause: cutPowerAt("coordinator-after-commit"), onlyPrograms: true},
	{name: "power cut in a repair", cause: cutPowerInRepair, onlyPrograms: true},
	{name: "power cut of all, lost files", cause: cutPowerAndLoseFiles, onlyPrograms: true},
}

// suffer causes a fault, and waits until the cluster has recovered. It returns the longest outage.
func (l *load) suffer(f fault, node int) time.Duration {
	l.t.Helper()
	since := l.now()
	l.t.Logf("%.3f s (%s): %s, node %d", since.Seconds(), time.Now().Format("15:04:05.000"), f.name, node)
	f.cause(l, node)
	l.waitHealthy()
	l.badDisk.Store(false)
	return l.outage(since)
}

func (l *load) programs() *programs { return l.deployment.(*programs) }

// holdFault waits until the remaining majority has acknowledged changes. With -soak, some faults last much longer.
func (l *load) holdFault() {
	l.t.Helper()
	steps := 1
	if testenv.SoakTier() {
		steps <<= rand.IntN(6)
	}
	for range steps { // each has its own time limit
		l.waitChanges(20)
	}
}

// waitFailure waits until a request to a node has failed. That proves that a fault is real.
func (l *load) waitFailure(node int) {
	l.t.Helper()
	l.waitFor(fmt.Sprintf("a request to node %d fails", node), 1, func(o operation) bool {
		return o.node == node && !o.outcome.isAnswer()
	})
}

func (l *load) waitNotReady(node int) {
	l.t.Helper()
	l.eventually(fmt.Sprintf("node %d is not ready", node), func() error {
		if l.probe(node, "/readyz").err == nil {
			return errors.New("it is ready")
		}
		return nil
	})
}

// wantFailure waits until a node has ended by itself, with a message that contains a text.
func (l *load) wantFailure(node int, p *process, text string) {
	l.t.Helper()
	err := l.waitEnd(p)
	log := l.log(node)
	_, message, _ := strings.Cut(log[strings.LastIndex(log, startMark):], "\nconsort: ")
	if err == nil || !strings.Contains(message, text) {
		l.addViolation("node %d ended with %v and %q; want an error with %q", node, err, message, text)
	}
}

func killOne(l *load, node int) {
	l.kill(node)
	l.holdFault()
	l.start(node)
}

func killAll(l *load, node int) {
	l.kill(l.nodes...)
	l.waitFailure(node)
	l.start(l.nodes...)
}

// partition puts a node into the largest possible minority.
func partition(l *load, node int) {
	minority := append(l.others(node)[:len(l.nodes)/2-1], node)
	majority := l.others(minority...)
	l.cut(minority, majority)
	l.cut(majority, minority)
	since := l.now()
	l.waitNotReady(node)
	l.holdFault()
	l.waitCommit()

	answers := l.count(since, func(o operation) bool {
		return slices.Contains(minority, o.node) && o.outcome.isAnswer()
	})
	if answers > 0 {
		l.addViolation("the minority %v answered %d requests", minority, answers)
	}
	l.heal()
}

func cutOneWay(l *load, from, to []int) {
	l.cut(from, to)
	l.holdFault()
	l.waitCommit()
	l.heal()
}

func transferAway(l *load, node int) { l.transfer(node%len(l.nodes) + 1) }

// installSnapshot keeps a node away until it needs a copy of the state.
func installSnapshot(l *load, node int) {
	hasSentCopy := func(other int) bool { return l.metric(other, "consort_raft_snapshot_bytes") > 0 }
	for try := 1; try <= 4; try++ {
		l.kill(node)
		l.waitChanges(try * logEntries * 3 / 2)
		l.kill(l.nodes...) // until its restart, a node can still read dropped entries from the last file of its log
		l.start(l.nodes...)
		l.waitReady()
		if slices.ContainsFunc(l.others(node), hasSentCopy) {
			return
		}
	}
	l.t.Fatal("no node has sent a copy of the state")
}

// replaceNode removes a running node, and adds a new one on its host.
func replaceNode(l *load, node int) {
	id, p := l.id(node), l.release(node)
	l.removeNode(node, id)
	l.wantFailure(node, p, "removed")
	l.holdFault()

	l.start(node) // it must not come back by itself
	l.wantFailure(node, l.release(node), "removed")

	must(l.t, os.RemoveAll(l.dataDir(node)))
	l.join(node)
}

func moveClock(l *load, node int, offset time.Duration) {
	l.setClock(node, offset)
	l.eventually("a node with a right clock leads", func() error {
		if l.leader() == node {
			return fmt.Errorf("node %d leads", node)
		}
		return nil
	})
	l.holdFault()
	l.setClock(node, 0)
}

// fillDisk ends with a restart, because a node can end at any time while its disk is full.
func fillDisk(l *load, node int) {
	l.badDisk.Store(true)
	p := l.release(node)
	l.setDiskFull(node, true)
	l.waitNotReady(node)
	l.waitFailure(node)
	l.holdFault()
	p.kill()
	_ = l.waitEnd(p)
	l.setDiskFull(node, false)
	l.start(node)
}

func pauseNode(l *load, node int) {
	l.programs().signal(node, syscall.SIGSTOP)
	l.holdFault()

	// These reads wait in the node's sockets. It finds them when it wakes up with its old state.
	recent := l.jobs.recent()
	wait := l.spawn(len(recent), func(_ context.Context, i int) {
		if recent[i].id != "" {
			user{l, node}.read(l.t.Context(), recent[i])
		}
	})
	l.waitChanges(1)
	l.programs().signal(node, syscall.SIGCONT)
	wait()
}

// failSync lets all syncs fail until the node has ended. Then the disk loses what was not synced.
func failSync(l *load, node int) {
	l.badDisk.Store(true)
	hosts := l.programs().hosts
	since := l.now()
	hosts.Run("io", fmt.Sprint("h", node), "fsync,fdatasync,msync", "EIO", fmt.Sprint(waitLimit.Seconds()))
	if l.now()-since >= waitLimit {
		l.t.Fatalf("node %d did not end while its syncs failed", node)
	}
	l.wantFailure(node, l.release(node), "input/output error")
	hosts.Run("disk", fmt.Sprint(node), "cut")
	l.holdFault()
	l.start(node)
}

func cutPowerOfOne(l *load, node int) {
	l.cutPower(node)
	l.holdFault()
	l.start(node)
}

func cutPowerOfAll(l *load, node int) {
	l.cutPower(l.nodes...)
	l.waitFailure(node)
	l.start(l.nodes...)
}

// cutPower stops all nodes at the same moment, and then drops what their disks have not synced.
func (l *load) cutPower(nodes ...int) {
	for _, node := range nodes {
		l.programs().signal(node, syscall.SIGSTOP)
	}
	for _, node := range nodes {
		l.programs().hosts.Run("disk", fmt.Sprint(node), "cut")
	}
	l.kill(nodes...)
}
