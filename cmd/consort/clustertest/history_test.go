package clustertest

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"consort/shared/uws"
)

// kind is what an operation asks for.
type kind string

const (
	opCreate  kind = "create"
	opRepeat  kind = "repeat" // a create with an idempotency key that was sent before
	opRead    kind = "read"
	opList    kind = "list" // what a list of the queued and executing jobs says about one job
	opResult  kind = "result"
	opRun     kind = "run"
	opAbort   kind = "abort"
	opDelete  kind = "delete"
	opLease   kind = "lease" // one lease in the answer to a poll
	opConfirm kind = "confirm"
	opReturn  kind = "return"
	opReport  kind = "report" // the code runs
	opCommit  kind = "commit"
)

// outcome is how an operation ended.
type outcome string

const (
	done     outcome = "done"
	refused  outcome = "refused" // because of the job's phase or epoch
	notFound outcome = "not found"
	unknown  outcome = "unknown" // it may take effect at any later time, or never
	notSent  outcome = "not sent"
)

func (o outcome) isAnswer() bool { return o != unknown && o != notSent }

// operation is one request about one job, with its answer.
type operation struct {
	kind       kind
	job        string // label and idempotency key; unlike the id, it is known before the job exists
	node       int
	start, end time.Duration
	outcome    outcome

	run     bool      // create: the job is queued at once
	id      string    // create
	site    string    // operations of sites
	epoch   uint64    // operations of sites; read: of the newest attempt
	phase   uws.Phase // read, report; list: empty if the job is not in the list
	version uint64    // read
	dates   string    // read: when the job was created and when it ended
	result  string    // commit, read, result: SHA-256 of the result
}

func (o operation) String() string {
	return fmt.Sprintf("%.4f to %.4f s, node %d: %s: %s %s%s%s epoch=%d version=%d %.8s", o.start.Seconds(),
		o.end.Seconds(), o.node, o.kind, o.outcome, o.id, o.site+" ", o.phase, o.epoch, o.version, o.result)
}

// isChange reports whether the operation proves that the cluster could write to its log.
func (o operation) isChange() bool {
	return o.outcome == done && slices.Contains([]kind{opCreate, opRun, opAbort, opDelete, opReport, opCommit}, o.kind)
}

// history collects operations in the order of their ends.
type history struct {
	began time.Time

	mu         sync.Mutex
	operations []operation
	violations []string // those that one answer alone shows
}

func (h *history) now() time.Duration { return time.Since(h.began) }

// add records an operation that has just ended.
func (h *history) add(o operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o.end = h.now()
	h.operations = append(h.operations, o)
}

func (h *history) addViolation(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.violations = append(h.violations, fmt.Sprintf("at %.3f s: ", h.now().Seconds())+fmt.Sprintf(format, args...))
}

// count returns the number of matching operations that began after a time.
func (h *history) count(since time.Duration, matches func(operation) bool) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range slices.Backward(h.operations) {
		if o.end < since {
			break
		}
		if o.start >= since && matches(o) {
			n++
		}
	}
	return n
}

// outage returns the longest time between two acknowledged changes, of which the second came after a time.
func (h *history) outage(since time.Duration) (longest time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := since
	for _, o := range h.operations {
		if !o.isChange() {
			continue
		}
		if o.end > since {
			longest = max(longest, o.end-last)
		}
		last = o.end
	}
	return longest
}
