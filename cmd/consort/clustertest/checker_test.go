package clustertest

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/shared/uws"
)

// Operations for histories that are written by hand.
var (
	draft   = operation{kind: opCreate, id: "a"}
	queued  = operation{kind: opCreate, id: "a", run: true}
	abort   = operation{kind: opAbort}
	remove  = operation{kind: opDelete}
	missing = operation{kind: opRead, outcome: notFound}
	lease   = operation{kind: opLease, site: "north", epoch: 1}
	confirm = operation{kind: opConfirm, site: "north", epoch: 1}
	giveUp  = operation{kind: opReturn, epoch: 1}
	commit  = operation{kind: opCommit, epoch: 1, result: "x"}
)

func shown(phase uws.Phase, version uint64) operation {
	return operation{kind: opRead, phase: phase, version: version}
}

func (o operation) ending(with outcome) operation { o.outcome = with; return o }
func (o operation) second() operation             { o.epoch = 2; return o }
func (o operation) slow() operation               { o.end = time.Hour; return o }

// checkInOrder checks operations that follow one another.
func checkInOrder(operations []operation) string {
	for i := range operations {
		o := &operations[i]
		o.start = time.Duration(i) * time.Second
		o.end, o.outcome = cmp.Or(o.end, o.start+time.Millisecond), cmp.Or(o.outcome, done)
	}
	return strings.Join(checkHistory(operations), "\n")
}

func TestCheckerAcceptsGoodHistories(t *testing.T) {
	for name, operations := range map[string][]operation{
		"whole life":      {draft, {kind: opRun}, lease, confirm, commit, commit, abort, remove, missing},
		"late effect":     {draft, abort.ending(unknown), shown(uws.Pending, 1), shown(uws.Aborted, 2)},
		"no effect":       {draft.ending(unknown), missing},
		"abort wins":      {queued, confirm, abort.slow(), commit.ending(refused)},
		"commit wins":     {queued, confirm, abort.slow(), commit},
		"lease withdrawn": {queued, lease, confirm.ending(refused), lease.second(), confirm.second()},
		"many tries":      append(slices.Repeat([]operation{draft.ending(unknown)}, 200), missing, draft),
	} {
		if got := checkInOrder(operations); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// In each of these histories only the last operation is wrong.
func TestCheckerFindsViolations(t *testing.T) {
	for want, histories := range map[string]map[string][]operation{
		"not linearizable": {
			"lost job":            {draft, missing},
			"job without request": {draft.ending(notSent), shown(uws.Pending, 1)},
			"stale read":          {draft, abort, shown(uws.Pending, 1)},
			"version goes back":   {queued, shown(uws.Queued, 2), shown(uws.Queued, 1)},
			"effect is undone":    {draft, abort.ending(unknown), shown(uws.Aborted, 2), {kind: opRun}},
			"end without reason":  {queued, shown(uws.Error, 2)},
			"deleted job is back": {draft, remove, shown(uws.Aborted, 2)},
			"not in the list":     {queued, {kind: opList}},
			"stale list":          {queued, abort, {kind: opList, phase: uws.Queued}},
			"run is refused":      {draft, {kind: opRun, outcome: refused}},
			"lease of a draft":    {draft, lease},
			"lease is replaced":   {queued, confirm, lease.second()},
			"old lease confirmed": {queued, lease, lease.second(), confirm},
			"returned lease":      {queued, lease, giveUp, confirm},
			"commit after abort":  {queued, confirm, abort, commit},
			"commit of old epoch": {queued, lease, confirm.second(), commit},
			"commit is refused":   {queued, confirm, commit.ending(refused)},
			"wrong result":        {queued, confirm, commit, {kind: opResult, result: "y"}},
			"no result":           {queued, confirm, commit, {kind: opResult, outcome: notFound}},
		},
		"two ids":              {"key is forgotten": {draft, {kind: opRepeat, id: "b"}}},
		"two confirmed leases": {"job runs twice": {queued, confirm, confirm.second()}},
		"two sites":            {"two leaders": {queued, lease, {kind: opLease, site: "south", epoch: 1}}},
		"two contents":         {"same version": {draft, shown(uws.Pending, 1), abort, shown(uws.Aborted, 1)}},
		"two ends": {"end time changes": {
			draft, abort, shown(uws.Aborted, 2), {kind: opRead, phase: uws.Aborted, version: 3, dates: "later"},
		}},
	} {
		for name, operations := range histories {
			if got := checkInOrder(operations[:len(operations)-1]); got != "" {
				t.Errorf("%s, without the last operation: %s", name, got)
			}
			if got := checkInOrder(operations); !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
}

func TestOutageEndsOnlyWithAChange(t *testing.T) {
	h := history{operations: []operation{
		{kind: opCreate, outcome: done, end: 1}, {kind: opCreate, outcome: done, end: 50},
		{kind: opRead, outcome: done, end: 60}, {kind: opAbort, outcome: unknown, end: 65},
		{kind: opAbort, outcome: done, end: 70}, {kind: opCommit, outcome: done, end: 71},
	}}
	if got := h.outage(55); got != 20 {
		t.Errorf("outage of %d, want 20", got)
	}
}
