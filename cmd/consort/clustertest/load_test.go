package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// load is a cluster with users and sites that work all the time, and the history of their operations.
type load struct {
	*cluster
	history
	jobs   jobs
	chains []*chain // that have ended

	stopUsers, stopSites func()

	// badDisk is whether a disk fails. Only then can a node answer with an internal error.
	badDisk atomic.Bool
}

func newLoad(c *cluster) *load { return &load{cluster: c, history: history{began: time.Now()}} }

// begin starts two sites, and users. Each user stays with one node. So a node that is cut off keeps getting requests,
// and does not block the users of the others.
func (l *load) begin(users int) {
	sites := []*site{l.addSite(), l.addSite()}
	l.stopSites = l.spawn(len(sites), func(ctx context.Context, i int) { sites[i].work(ctx) })

	gap := time.Duration(users) * 16 * time.Millisecond
	if testenv.SoakTier() {
		gap /= 8
	}
	l.stopUsers = l.spawn(users, func(ctx context.Context, i int) {
		for u := (user{l, l.nodes[i%len(l.nodes)]}); pause(ctx, gap); {
			u.act(l.t.Context())
		}
	})
	l.waitHealthy()
}

func (l *load) spawn(n int, work func(context.Context, int)) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var group sync.WaitGroup
	for i := range n {
		group.Go(func() { work(ctx, i) })
	}
	l.t.Cleanup(group.Wait)
	return func() {
		cancel()
		group.Wait()
	}
}

// try sends the request of an operation, and sets its start and outcome.
func (l *load) try(ctx context.Context, o *operation, r request) answer {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	badDisk := l.badDisk.Load()
	o.start = l.now()
	a := l.send(ctx, o.node, r)

	o.outcome = unknown
	switch {
	case a.err == nil:
		o.outcome = done
	case errors.Is(a.err, syscall.ECONNREFUSED):
		o.outcome = notSent
	case a.code == "illegal-phase" || a.code == siteapi.CodeStale:
		o.outcome = refused
	case a.status == http.StatusNotFound && r.key == "":
		o.outcome = notFound
	case a.status == 0 || a.status == http.StatusServiceUnavailable:
	case a.status == http.StatusRequestTimeout: // a fault has held up the request, or its connection was long unused
	case a.status == http.StatusUnauthorized && o.site != "": // the node's clock is wrong
	case a.code == siteapi.CodeIncomplete: // the site uploads again
	case a.status == http.StatusInternalServerError && (badDisk || l.badDisk.Load()):
	default:
		l.addViolation("node %d: %s %s: %v", o.node, r.method, r.path, a.err)
	}
	return a
}

// waitFor waits for n matching operations that begin from now on.
func (l *load) waitFor(what string, n int, matches func(operation) bool) {
	l.t.Helper()
	since := l.now()
	l.eventually(what, func() error {
		if got := l.count(since, matches); got < n {
			return fmt.Errorf("%d of %d operations", got, n)
		}
		return nil
	})
}

func (l *load) waitChanges(n int) {
	l.t.Helper()
	l.waitFor("changes are acknowledged", n, operation.isChange)
}

func (l *load) waitCommit() {
	l.t.Helper()
	l.waitFor("a job completes", 1, func(o operation) bool { return o.kind == opCommit && o.outcome == done })
}

// waitHealthy waits until each node accepts changes, and jobs complete.
func (l *load) waitHealthy() {
	l.t.Helper()
	l.waitReady()
	for _, node := range l.nodes {
		l.waitFor(fmt.Sprintf("node %d accepts a change", node), 1, func(o operation) bool {
			return o.node == node && o.isChange()
		})
	}
	l.waitCommit()
}
