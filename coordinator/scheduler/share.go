package scheduler

import (
	"context"
	"time"

	"consort/coordinator/replica"
	"consort/coordinator/scheduler/queue"
)

// askTimeout is how long an explanation waits for the leader. After it, the explanation has fewer details.
const askTimeout = 3 * time.Second

// queueQuestion asks what only the leader's queue shows about a job.
type queueQuestion struct {
	Job   string
	Turn  bool     // its place is wanted
	Sites []string // that may keep room for other jobs
}

type queueAnswer struct {
	Turn         *queue.Turn          // nil: the job does not wait
	KeptUntil    map[string]time.Time // by site
	DoubtedUntil map[string]time.Time // by site; see queue.Queue.DoubtedUntil
}

// Share makes the explanations of all nodes use the queue of the leader.
func (s *Scheduler) Share(r *replica.Replica) {
	s.askQueue = replica.AtLeader(r, "scheduler/queue", s.lookAtQueue)
}

func (s *Scheduler) ask(q queueQuestion) queueAnswer {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	answer, _ := s.askQueue(ctx, q)
	return answer
}

func (s *Scheduler) lookAtQueue(_ context.Context, q queueQuestion) (queueAnswer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer := queueAnswer{KeptUntil: map[string]time.Time{}, DoubtedUntil: map[string]time.Time{}}
	for _, site := range q.Sites {
		if room, keeps := s.queue.Kept(site); keeps && room.Job != q.Job {
			answer.KeptUntil[site] = room.From
		}
		if until, isDoubted := s.queue.DoubtedUntil(site, q.Job, s.cfg.Now()); isDoubted {
			answer.DoubtedUntil[site] = until
		}
	}
	if !q.Turn {
		return answer, nil
	}
	if turn, waits := s.queue.Turn(q.Job, s.cfg.Now()); waits {
		answer.Turn = &turn
	}
	return answer, nil
}
