package batch

import (
	"cmp"
	"time"

	"consort/shared/failpoint"
)

// Rows that are job scripts and form no array are submitted one by one: rowBurst at once, and then one in each rowGap.
const rowBurst = 10

var rowGap = failpoint.Shorten(time.Second)

// paceRow counts the submit of such a row. The caller holds mu.
func (t *Tracker) paceRow() {
	if earliest := time.Now().Add(-(rowBurst - 1) * rowGap); t.nextRow.Before(earliest) {
		t.nextRow = earliest
	}
	t.nextRow = t.nextRow.Add(rowGap)
}

// Row is the place of a job in a sweep. Job scripts are submitted in this order, like the tasks of an array.
type Row struct {
	Sweep, Name string
	Created     time.Time
}

// compare orders rows of the same age by the numbers in their names.
func (r Row) compare(other Row) int {
	return cmp.Or(r.Created.Compare(other.Created), len(r.Name)-len(other.Name), cmp.Compare(r.Name, other.Name))
}

// firstExpected returns for each sweep the first row that is being prepared.
func (b *bursts) firstExpected() map[string]expectation {
	first := map[string]expectation{}
	for _, e := range b.expected {
		if other, exists := first[e.row.Sweep]; !exists || e.row.compare(other.row) < 0 {
			first[e.row.Sweep] = e
		}
	}
	return first
}

func (s *submission) isScriptRow() bool {
	return s.job.spec.JobScript != nil && s.job.spec.Row.Sweep != ""
}

// waitForRow returns how much longer the job waits for the preparation of an earlier row.
func (s *submission) waitForRow(first map[string]expectation) time.Duration {
	e, exists := first[s.job.spec.Row.Sweep]
	if !exists || !s.isScriptRow() || e.row.compare(s.job.spec.Row) >= 0 {
		return 0
	}
	return min(time.Until(e.until), maxBurstWait-time.Since(s.arrived))
}
