package sites

import (
	"time"

	"consort/shared/queuestatus"
	"consort/shared/userapi"
)

// ReportAge returns how old the reports in the newest poll of a site are.
func (p *Presence) ReportAge(name string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sites[name].reportAge()
}

func (st *sitePresence) reportAge() time.Duration {
	if st == nil || st.reported.IsZero() {
		return 0
	}
	return max(0, time.Since(st.reported))
}

// Queues describes the batch queues of a site that is online.
func (s *Status) Queues() (all []userapi.QueueStatus) {
	if !s.Online {
		return nil
	}
	for _, q := range queuestatus.All(s.queues, s.ReportAge) {
		all = append(all, userapi.QueueStatus(q))
	}
	return all
}
