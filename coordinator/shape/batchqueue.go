package shape

import "consort/shared/siteapi"

// Demand returns what the job needs from the nodes of a site.
func (n *Needs) Demand() siteapi.Demand { return n.resources.Value().Demand }

// QueueAt returns the report about the batch queue in which the job would wait at a site. It is nil if the site has
// sent none.
func (n *Needs) QueueAt(site *Site) *siteapi.BatchQueue {
	s := n.exact()
	index := s.QueueIndex(site.Poll)
	if index < 0 || index >= len(site.Poll.Queues) {
		return nil
	}
	return &site.Poll.Queues[index]
}

// QueueIndex returns siteapi.AcceptRule.Queue of the rule under which a site would run the jobs. It is -1 without such
// a rule, and for jobs whose own batch options choose the nodes.
func (s *Shape) QueueIndex(p *siteapi.PollRequest) int {
	code := s.code.Value()
	needs := s.resources.Value()
	if needs.choosesNodes {
		return -1
	}

	for i := range p.Accepts {
		rule := &p.Accepts[i]
		if rule.Problem == "" && s.matches(&code, rule) && s.checkUnder(&needs, rule, p).Rule == "" {
			return rule.Queue
		}
	}
	return -1
}
