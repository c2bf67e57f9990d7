package attempts

import (
	"crypto/rand"
	"slices"
	"sync"

	"consort/shared/siteapi"
)

// maxStayChanges is how many changes are remembered for one site. A site that has missed more lists all its results.
const maxStayChanges = 1024

// StayChanges remembers which jobs have had a change of a result that stays, so that one change does not cost a
// comparison of all results. The zero value is ready.
type StayChanges struct {
	mu     sync.Mutex
	bySite map[string]*stayLog
}

type stayLog struct {
	end  siteapi.StayCursor
	jobs []string // the newest last
}

// of returns the changes of a site. The caller holds mu.
func (c *StayChanges) of(site string) *stayLog {
	if c.bySite == nil {
		c.bySite = map[string]*stayLog{}
	}
	if c.bySite[site] == nil {
		c.bySite[site] = &stayLog{end: siteapi.StayCursor{Source: rand.Text()}}
	}
	return c.bySite[site]
}

// Add records a change that can be read in the state.
func (c *StayChanges) Add(site, job string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	log := c.of(site)
	log.jobs = append(log.jobs[max(0, len(log.jobs)-maxStayChanges+1):], job)
	log.end.Number++
}

// since returns the jobs that have changed after a cursor, if they are known. The cursor may be nil.
func (c *StayChanges) since(site string, after *siteapi.StayCursor) (jobs []string, next *siteapi.StayCursor, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	log := c.of(site)
	first := log.end.Number - len(log.jobs)
	if after == nil || after.Source != log.end.Source || after.Number < first || after.Number > log.end.Number {
		return nil, new(log.end), false
	}
	return slices.Clone(log.jobs[after.Number-first:]), new(log.end), true
}
