package scheduler

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"consort/coordinator/shape"
	"consort/coordinator/state"
)

// A job whose inputs have stayed at a site is queued for that site alone. The site sends them if it cannot run the job
// while another one can, and if the job has such inputs at several sites.

// homeWait is how long a job waits for the site with its inputs, if that takes no jobs at the moment.
const homeWait = 10 * time.Minute

// reviewSlice is how long one round reviews these jobs, and the pause before the review continues.
const reviewSlice = 20 * time.Millisecond

// stayingJobs are the queued jobs with inputs that the coordinators do not have.
type stayingJobs struct {
	all        map[string]struct{}
	undecided  map[string]stayingJob // those that have changed since the last round
	changed    bool                  // a result has changed since the last review
	reviewed   time.Time             // when the last review began
	unreviewed []string              // the jobs that it has not reached yet
}

type stayingJob struct {
	needs *shape.Needs // without Home
	where state.Whereabouts
	since time.Time
}

// setHome binds a job to the site that has its inputs. It reports false if no site can get the job yet. A job with a
// lost input is not bound: its lease puts it on hold. The caller holds mu.
func (s *Scheduler) setHome(j *state.ActiveJob, needs *shape.Needs, where state.Whereabouts) (mayRun bool) {
	if len(where.Unsent) == 0 || where.Gone() != nil {
		return true
	}
	s.staying.all[j.ID] = struct{}{}
	s.staying.undecided[j.ID] = stayingJob{new(*needs), where, time.UnixMicro(j.QueuedUs)}
	needs.Home = where.Home
	return where.Home != ""
}

// reviewStays looks at these jobs again after a result has changed, and once a minute. It returns those that wait for a
// site, and when it is due again if it has not finished. The caller holds mu.
func (s *Scheduler) reviewStays(changed bool) (waiting []string, wait time.Duration) {
	wait = s.staying.review(changed, func(id string) {
		waiting = append(waiting, s.update(map[string]struct{}{id: {}})...)
	})
	return waiting, wait
}

// review calls look for the jobs whose turn it is. It stops after reviewSlice, because a job that gathers thousands of
// results takes long, and all leases wait meanwhile.
func (st *stayingJobs) review(changed bool, look func(id string)) (wait time.Duration) {
	st.changed = len(st.all) > 0 && (st.changed || changed)
	since := time.Since(st.reviewed)
	if len(st.unreviewed) == 0 && (st.changed && since >= reviewPause || since >= reviewTime) {
		st.unreviewed, st.changed, st.reviewed = slices.Collect(maps.Keys(st.all)), false, time.Now()
	}

	for begun := time.Now(); len(st.unreviewed) > 0; st.unreviewed = st.unreviewed[1:] {
		if time.Since(begun) >= reviewSlice {
			return reviewSlice
		}
		look(st.unreviewed[0])
	}
	if st.changed {
		return max(reviewSlice, reviewPause-time.Since(st.reviewed))
	}
	return 0
}

// wantStays has the inputs sent of the jobs that cannot run where these are. The caller holds mu.
func (s *Scheduler) wantStays(ctx context.Context, work *sync.WaitGroup) {
	if len(s.staying.undecided) == 0 {
		return
	}
	var wanted []state.Staying
	sites := s.OnlineSites()
	for _, j := range s.staying.undecided {
		if s.mustTravel(j, sites) {
			wanted = append(wanted, j.where.Unsent...)
		}
	}
	clear(s.staying.undecided)
	work.Go(func() {
		if err := s.cfg.Leases.WantStays(ctx, wanted); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot ask sites to upload results that are kept there; will try again", "error", err)
		}
	})
}

// mustTravel reports whether the inputs of a job have to leave their site. A site that is offline could not send them.
func (s *Scheduler) mustTravel(j stayingJob, online []shape.Site) bool {
	home := slices.IndexFunc(online, func(site shape.Site) bool { return site.Name == j.where.Home })
	if j.where.Home == "" || state.IsRevoked(s.cfg.State.View, j.where.Home) { // then the request marks them as lost
		return true
	}
	if home < 0 {
		return false
	}
	refusals := j.needs.Refusals(online)
	refusal := refusals[home]
	if refusal == nil || refusal.IsPassing() && s.cfg.Now().Sub(j.since) < homeWait {
		return false
	}
	return slices.Contains(refusals, nil)
}

// explainStays returns what a job waits for whose inputs have stayed at a site. It is empty for other jobs.
func (s *Scheduler) explainStays(online *survey, id string, needs *shape.Needs) string {
	var where state.Whereabouts
	err := s.cfg.State.View(func(v *state.View) error {
		spec, err := v.Spec(id)
		if err == nil {
			where, err = v.Whereabouts(id, spec.Inputs...)
		}
		return err
	})
	if err != nil || len(where.Unsent) == 0 || where.Gone() != nil {
		return ""
	}

	home := online.find(where.Home)
	var refusal *shape.Reason
	if home != nil {
		if refusal = needs.Refusal(home); refusal == nil {
			return "waiting for a free slot at the site " + where.Home + ", which has the job's input"
		}
	}
	switch first := where.Unsent[0]; {
	case online.find(first.Site) == nil:
		return "waiting for the site " + first.Site + ", which has the job's input but is offline"
	case !first.Wanted && s.cfg.Files.CheckRoom(first.Size) != nil:
		return "its input is at the site " + first.Site + ", and the coordinator's disk is too full to receive " +
			"it; the job waits until the operator frees some space"
	case home == nil || first.Wanted:
		return "waiting for its input, which is on its way from the site " + first.Site + s.cfg.Leases.StayProgress(first)
	}
	return "its input is at the site " + where.Home + ", which cannot run the job: " + refusal.Text()
}
