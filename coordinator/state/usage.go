package state

import (
	"github.com/dgraph-io/badger/v4"

	"consort/shared/ids"
)

// LargestJobs returns the jobs of an owner with the largest files, the largest first.
func (v *View) LargestJobs(owner string, limit int) ([]*Job, error) {
	return v.firstJobs(prefixLargest(owner), limit)
}

// ExpiringJobs returns the jobs of an owner that are archived next.
func (v *View) ExpiringJobs(owner string, limit int) ([]*Job, error) {
	return v.firstJobs(prefixExpiring(owner), limit)
}

// firstJobs returns the first jobs of an index whose keys end with the id of a job.
func (v *View) firstJobs(prefix key, limit int) ([]*Job, error) {
	var found []*Job
	err := v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		if len(found) >= limit {
			return false, nil
		}
		k := item.Key()
		j, err := v.Job(string(k[len(k)-ids.JobLen:]))
		found = append(found, j)
		return true, err
	})
	return found, err
}
