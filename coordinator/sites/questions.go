package sites

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"consort/coordinator/replica"
	"consort/coordinator/watch"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const (
	maxQuestions    = 8                // about files, that wait for one site
	maxJobQuestions = 128              // likewise, about running jobs
	questionGap     = 3 * time.Second  // after which a question is repeated, because the answer to a poll can be lost
	answerWithin    = 50 * time.Second // proxies end silent requests after a minute
	deliveryWithin  = 10 * time.Second
	turnWithin      = 30 * time.Second
	turnGap         = 100 * time.Millisecond
)

// Reasons why a question has no answer.
var (
	ErrCrowded = errors.New("too many requests are waiting for the site; try again")
	ErrSilent  = errors.New("it does not answer")
	ErrSlow    = errors.New("the site takes too long to examine these files")
)

// Mailbox has questions of one kind to the sites. They wait in the leader's memory, and go with the polls.
type Mailbox[Q, A any] struct {
	hub    *watch.Hub
	most   int
	idOf   func(A) string
	answer func(context.Context, atSite[A]) (struct{}, error)

	mu   sync.Mutex
	open map[string][]*question[Q, A] // by site
}

type atSite[M any] struct {
	Site    string
	Message M
}

type question[Q, A any] struct {
	id                   string
	message              Q
	announced, delivered time.Time
	answer               chan A
}

func newMailbox[Q, A any](r *replica.Replica, hub *watch.Hub, call string, most int, idOf func(A) string) *Mailbox[Q, A] {
	qs := &Mailbox[Q, A]{hub: hub, most: most, idOf: idOf, open: map[string][]*question[Q, A]{}}
	qs.answer = replica.AtLeader(r, call, qs.answerAsLeader)
	return qs
}

// JobQuestions has what users ask about their running jobs.
type JobQuestions = Mailbox[siteapi.JobQuestion, siteapi.JobAnswer]

// NewJobQuestions returns the JobQuestions of a node.
func NewJobQuestions(r *replica.Replica, hub *watch.Hub) *JobQuestions {
	idOf := func(a siteapi.JobAnswer) string { return a.ID }
	return newMailbox[siteapi.JobQuestion](r, hub, "sites/job-answer", maxJobQuestions, idOf)
}

// Questions has what owners ask their personal sites.
type Questions struct {
	*Mailbox[siteapi.FileQuestion, siteapi.FileAnswer]
	ask func(context.Context, atSite[siteapi.FileQuestion]) (siteapi.FileAnswer, error)
}

// NewQuestions returns the Questions of a node.
func NewQuestions(r *replica.Replica, hub *watch.Hub) *Questions {
	idOf := func(a siteapi.FileAnswer) string { return a.ID }
	qs := &Questions{Mailbox: newMailbox[siteapi.FileQuestion](r, hub, "sites/answer", maxQuestions, idOf)}
	qs.ask = replica.AtLeader(r, "sites/ask", qs.askAsLeader)
	return qs
}

func (qs *Questions) askAsLeader(ctx context.Context, m atSite[siteapi.FileQuestion]) (siteapi.FileAnswer, error) {
	answer, err := qs.Ask(ctx, m.Site, m.Message.ID, m.Message, answerWithin)
	switch {
	case errors.Is(err, ErrSilent):
		return siteapi.FileAnswer{Problem: err.Error() + userapi.RestartAdvice(m.Site)}, nil
	case errors.Is(err, ErrCrowded), errors.Is(err, ErrSlow):
		return siteapi.FileAnswer{Problem: err.Error()}, nil
	}
	return answer, err
}

// Ask waits for the answer of a site. It must run on the leader.
func (qs *Mailbox[Q, A]) Ask(ctx context.Context, site, id string, message Q, within time.Duration) (none A, _ error) {
	q := &question[Q, A]{id: id, message: message, answer: make(chan A, 1)}
	begun := time.Now()
	if !qs.awaitTurn(ctx, site, q) {
		return none, ErrCrowded
	}
	defer qs.remove(site, q)

	added := time.Now()
	for time.Since(begun) < within {
		if last := qs.announce(site, q); time.Since(cmp.Or(last, added)) > deliveryWithin {
			return none, ErrSilent
		}
		select {
		case a := <-q.answer:
			return a, nil
		case <-ctx.Done():
			return none, ctx.Err()
		case <-time.After(questionGap):
		}
	}
	return none, ErrSlow
}

// Answer passes the answer of a site to the leader.
func (qs *Mailbox[Q, A]) Answer(ctx context.Context, site string, answer A) error {
	_, err := qs.answer(ctx, atSite[A]{site, answer})
	return err
}

// awaitTurn adds a question as soon as there is room. Workflow tools submit many jobs at the same moment.
func (qs *Mailbox[Q, A]) awaitTurn(ctx context.Context, site string, q *question[Q, A]) bool {
	ctx, cancel := context.WithTimeout(ctx, turnWithin)
	defer cancel()

	for !qs.add(site, q) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(turnGap):
		}
	}
	return true
}

func (qs *Mailbox[Q, A]) add(site string, q *question[Q, A]) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if len(qs.open[site]) == qs.most {
		return false
	}
	qs.open[site] = append(qs.open[site], q)
	return true
}

func (qs *Mailbox[Q, A]) remove(site string, q *question[Q, A]) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	qs.open[site] = slices.DeleteFunc(qs.open[site], func(other *question[Q, A]) bool { return other == q })
}

// announce wakes the polls of a site, and returns when one has last taken the question.
func (qs *Mailbox[Q, A]) announce(site string, q *question[Q, A]) time.Time {
	defer qs.hub.Publish([]watch.Event{{Site: site}})
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q.announced = time.Now()
	return q.delivered
}

// For returns the questions for a poll. All polls that were open get them, because the agent has given up all but one.
func (qs *Mailbox[Q, A]) For(site string, arrived time.Time) (all []Q) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, q := range qs.open[site] {
		if arrived.Before(q.announced) || q.delivered.Before(q.announced) {
			all, q.delivered = append(all, q.message), time.Now()
		}
	}
	return all
}

func (qs *Mailbox[Q, A]) answerAsLeader(_ context.Context, m atSite[A]) (struct{}, error) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, q := range qs.open[m.Site] {
		if q.id == qs.idOf(m.Message) && len(q.answer) == 0 {
			q.answer <- m.Message
		}
	}
	return struct{}{}, nil
}
