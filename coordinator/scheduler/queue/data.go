package queue

import "time"

// PreferData is how long a new job waits for a site that has its inputs in data folders. Without a wait, other sites
// would get the job whenever that site is between two polls.
const PreferData = time.Minute

// waitsForData reports whether a job waits for another site, which has more of its inputs in data folders.
func (q *Queue) waitsForData(e *entry, s *site, now time.Time) bool {
	k := e.line.kind
	if !k.shape.UsesData() || now.Sub(time.UnixMicro(e.Place)) >= PreferData {
		return false
	}
	here := k.shape.DataAt(&s.Site)
	for _, other := range q.sites {
		if !other.offline && k.shape.DataAt(&other.Site) > here && !e.Needs.FailedAt(other.Name) && other.accepts(k) &&
			!other.FailsTest(k.shape.Code()) {
			return true
		}
	}
	return false
}
