package scheduler

import (
	"fmt"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/state"
)

// Place is the place of a waiting job in the queue.
type Place struct {
	queue.Turn
	First bool // before the jobs of all owners
	// ShowsOthers means that the caller may know how many groups and users have jobs before it.
	ShowsOthers bool
}

// Place returns the place of a job in the queue; nil if it does not wait for a site, or if p may not know its place.
func (s *Scheduler) Place(p auth.Principal, j *state.Job) *Place {
	if s.cfg.Guard.Allow(p, auth.ReadPlace, auth.Job(j)) != nil {
		return nil
	}
	turn := s.ask(queueQuestion{Job: j.Id, Turn: true}).Turn
	if turn == nil {
		return nil
	}
	return &Place{*turn, j.First, s.cfg.Guard.Allow(p, auth.ListAllJobs, auth.Cluster) == nil}
}

// Text returns the place in sentences for the job's user.
func (p *Place) Text() string {
	if p.First {
		return "An operator moved this job ahead of all other jobs."
	}
	own := fmt.Sprintf("%d of its owner's jobs are ahead of it.", p.Before)
	switch {
	case p.Before == 0:
		own = "It is next among its owner's jobs."
	case p.Before == 1:
		own = "1 of its owner's jobs is ahead of it."
	case p.Before >= queue.MaxCounted:
		own = fmt.Sprintf("At least %d of its owner's jobs are ahead of it.", queue.MaxCounted)
	}

	texts := []string{own, p.shareText()}
	if p.Site != "" {
		texts = append(texts, fmt.Sprintf("The site %s is reserving capacity for it; it can start there by %s at "+
			"the latest.",
			p.Site, minuteText(p.From)))
	}
	return strings.Join(texts, " ")
}

// shareText returns how the owner and its group are ranked now. Only those who may list all jobs get numbers.
func (p *Place) shareText() string {
	others := func(n int, what string) string {
		if p.ShowsOthers {
			return fmt.Sprintf("%d other %s", n, what)
		}
		return "other " + what
	}
	switch {
	case p.Groups > 0:
		return fmt.Sprintf("By fair share, %s are ahead of its group %s.", others(p.Groups, "groups"), p.Group)
	case p.Owners > 0:
		return fmt.Sprintf("By fair share, its group %s is next; within the group, %s are ahead of its owner.",
			p.Group, others(p.Owners, "users"))
	}
	return "By fair share, its owner is next."
}
