package sweeps

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
)

// needs has the sources of the sweeps whose rows wait for jobs, so that their plans are read only once.
type needs struct {
	mu     sync.Mutex
	byPlan map[string]map[string]bool // by the plan's SHA-256
}

// Needed returns the jobs and sweeps whose files must not expire, because rows without a job will use them. Once a row
// has its job, the job keeps its inputs.
func (s *Service) Needed() (needed state.Needed, err error) {
	var open []*state.Sweep
	err = s.cfg.State.View(func(v *state.View) (err error) {
		open, err = v.OpenSweeps()
		return err
	})
	s.needs.mu.Lock()
	defer s.needs.mu.Unlock()
	known := s.needs.byPlan
	s.needs.byPlan = map[string]map[string]bool{}
	for _, r := range open {
		if !r.IsVisible() || r.WithoutJob() == 0 && !r.Unsettled {
			continue
		}
		sources := known[r.Plan.Sha256]
		if sources == nil {
			o, err := s.outline(r.Id)
			if err != nil { // its rows get no jobs either, and it must not keep all other files
				s.cfg.Logger.Warn("cannot read which inputs a sweep needs", "sweep", r.Id, "error", err)
				continue
			}
			sources = o.plan.sources()
		}
		s.needs.byPlan[r.Plan.Sha256], needed = sources, append(needed, sources)
	}
	return needed, err
}

// sources returns the ids of all jobs and sweeps from which rows take inputs.
func (p *plan) sources() map[string]bool {
	all := map[string]bool{}
	addText := func(text string) {
		if ref, isResult := strings.CutPrefix(text, definition.ResultScheme); isResult && len(ref) > ids.JobLen {
			all[strings.Clone(ref[:ids.JobLen])] = true
		}
	}
	for it := range p.items(allRows(len(p.Rows))) {
		gathered, _, _ := strings.Cut(it.Gathers, " ")
		all[it.Sweep], all[gathered] = true, true
		addText(it.Text)
	}
	if p.Split.isPending() {
		request, _ := json.Marshal(p.Split)
		for _, id := range anyID.FindAll(request, -1) {
			all[string(id)] = true
		}
	}
	delete(all, "")
	return all
}

// anyID matches the ids of jobs and sweeps.
var anyID = lazyregexp.New(fmt.Sprintf(`\b[a-z0-9]{%d}\b`, ids.JobLen))
