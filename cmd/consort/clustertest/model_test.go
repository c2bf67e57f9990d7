package clustertest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"consort/shared/uws"
)

// model is one job on a server without faults. The sites of these tests never fail or lose a job. So each job has at
// most one confirmed lease, and it ends only by a commit or by its user.
type model struct {
	phase   uws.Phase // empty before the job is created
	deleted bool
	result  string
	version uint64 // the highest one that was read

	// The leader grants leases and takes unconfirmed ones back without a request. So only limits are known.
	epoch     uint64 // the highest one that was seen
	returned  uint64 // the highest epoch that was given back
	confirmed uint64 // 0: none
}

func (m model) isVisible() bool { return m.phase != "" && !m.deleted }

func (m model) isActive() bool {
	return !m.deleted && (m.phase == uws.Queued || m.phase == uws.Executing)
}

// canBeNewest reports whether the newest attempt can have an epoch.
func (m model) canBeNewest(epoch uint64) bool {
	return epoch >= m.epoch && (m.confirmed == 0 || m.confirmed == epoch)
}

// step returns whether the outcome of an operation is possible, and the job after it.
func (m model) step(o operation) (bool, model) {
	allowed, next := m.apply(o)
	switch {
	case o.outcome == unknown && allowed:
		return true, next
	case o.outcome == unknown:
		return true, m
	case o.outcome == done:
		return allowed && next.shows(o), next
	case o.outcome == notFound:
		return !m.isVisible() || o.kind == opResult && !allowed, m
	case o.kind == opConfirm || o.kind == opReturn: // the leader may have taken the lease back
		return !m.isActive() || m.confirmed != o.epoch, m
	}
	return !allowed || m.deleted, m
}

// apply returns whether a request is allowed, and the job after it if it is.
func (m model) apply(o operation) (bool, model) {
	next := m
	switch o.kind {
	case opCreate, opRepeat:
		if m.phase == "" {
			next.phase = uws.Pending
			if o.run {
				next.phase = uws.Queued
			}
		}
		return true, next
	case opRead:
		next.version, next.epoch = o.version, o.epoch
		return m.isVisible() && o.version >= m.version && m.canBeNewest(o.epoch), next
	case opList:
		return true, m
	case opResult:
		return m.isVisible() && m.phase == uws.Completed, m
	case opRun:
		next.phase = uws.Queued
		return m.isVisible() && (m.phase == uws.Pending || m.phase == uws.Queued), next
	case opAbort:
		return m.isVisible(), m.aborted()
	case opDelete: // two at the same time can both succeed
		next = m.aborted()
		next.deleted = true
		return m.phase != "", next
	}
	return m.applyOfSite(o)
}

func (m model) applyOfSite(o operation) (bool, model) {
	next := m
	switch o.kind {
	case opLease, opConfirm:
		next.epoch = o.epoch
		if o.kind == opConfirm {
			next.confirmed = o.epoch
		}
		return m.isActive() && m.canBeNewest(o.epoch) && o.epoch > m.returned, next
	case opReturn:
		next.returned = max(m.returned, o.epoch)
		return m.confirmed != o.epoch, next
	case opReport:
		if m.isActive() {
			next.phase = uws.Executing
		}
		return m.confirmed == o.epoch && m.phase != uws.Completed, next
	case opCommit:
		next.phase, next.result = uws.Completed, o.result
		return m.confirmed == o.epoch && (m.isActive() || m.phase == uws.Completed), next
	}
	panic("no model of " + o.kind)
}

func (m model) aborted() model {
	if !m.phase.Final() {
		m.phase = uws.Aborted
	}
	return m
}

// shows reports whether the content of an answer is right.
func (m model) shows(o operation) bool {
	switch o.kind {
	case opRead:
		return o.phase == m.phase && o.result == m.result
	case opResult:
		return o.result == m.result
	case opReport:
		return o.phase == m.phase
	case opList:
		return m.isActive() && o.phase == m.phase || !m.isActive() && o.phase == ""
	}
	return true
}

// checkHistory returns the violations in a history, each with the operations of its job.
func checkHistory(operations []operation) (violations []string) {
	byJob := map[string][]operation{}
	for _, o := range operations {
		if o.outcome != notSent {
			byJob[o.job] = append(byJob[o.job], o)
		}
	}
	for job, all := range byJob {
		slices.SortFunc(all, func(a, b operation) int { return cmp.Compare(a.start, b.start) })
		if err := errors.Join(checkUnique(all), checkLinearizable(all)); err != nil {
			lines := []string{fmt.Sprintf("%s: %v", job, err)}
			for _, o := range all {
				lines = append(lines, o.String())
			}
			violations = append(violations, strings.Join(lines, "\n\t"))
		}
	}
	return violations
}

// checkUnique checks the things of which a job has only one.
func checkUnique(operations []operation) (err error) {
	seen := map[string]string{}
	one := func(what string, values ...any) {
		value := fmt.Sprintf("%v", values)
		if first, ok := seen[what]; ok && first != value {
			err = fmt.Errorf("two %s: %s and %s", what, first, value)
		}
		seen[what] = value
	}
	for _, o := range operations {
		if o.outcome != done {
			continue
		}
		switch o.kind {
		case opCreate, opRepeat:
			one("ids", o.id)
		case opLease:
			one(fmt.Sprint("sites of epoch ", o.epoch), o.site)
		case opConfirm:
			one("confirmed leases", o.site, o.epoch)
		case opRead:
			one(fmt.Sprint("contents of version ", o.version), o.phase, o.epoch, o.dates, o.result)
			if o.phase.Final() {
				one("ends", o.phase, o.epoch, o.dates, o.result)
			}
		}
	}
	return err
}

// checkLinearizable checks the operations of one job, which are sorted by their start.
func checkLinearizable(operations []operation) error {
	var checked []porcupine.Operation
	open := map[operation]bool{}
	for _, o := range operations {
		end := int64(o.end)
		if o.outcome == unknown {
			// A change has an effect only once. So the first of equal requests covers the others, each of which
			// would double the work.
			request := operation{kind: o.kind, epoch: o.epoch}
			if open[request] || o.kind == opRead || o.kind == opList || o.kind == opResult {
				continue
			}
			open[request], end = true, math.MaxInt64
		}
		checked = append(checked, porcupine.Operation{Input: o, Call: int64(o.start), Return: end})
	}

	switch porcupine.CheckOperationsTimeout(porcupine.Model{
		Init: func() any { return model{} },
		Step: func(m, o, _ any) (bool, any) { return m.(model).step(o.(operation)) },
	}, checked, waitLimit) {
	case porcupine.Illegal:
		return errors.New("not linearizable")
	case porcupine.Unknown:
		return errors.New("the check did not end in time")
	}
	return nil
}
