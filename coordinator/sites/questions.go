package sites

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"consort/coordinator/replica"
	"consort/coordinator/watch"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const (
	maxQuestions   = 8                // that wait for one site
	questionGap    = 3 * time.Second  // after which a question is repeated, because the answer to a poll can be lost
	answerWithin   = 50 * time.Second // proxies end silent requests after a minute
	deliveryWithin = 10 * time.Second
	turnWithin     = 30 * time.Second
	turnGap        = 100 * time.Millisecond
)

// Questions has what owners ask their personal sites. They wait in the leader's memory, and go with the polls.
type Questions struct {
	hub    *watch.Hub
	ask    func(context.Context, atSite[siteapi.FileQuestion]) (siteapi.FileAnswer, error)
	answer func(context.Context, atSite[siteapi.FileAnswer]) (struct{}, error)

	mu   sync.Mutex
	open map[string][]*question // by site
}

type atSite[M any] struct {
	Site    string
	Message M
}

type question struct {
	siteapi.FileQuestion
	announced, delivered time.Time
	answer               chan siteapi.FileAnswer
}

// NewQuestions returns the Questions of a node.
func NewQuestions(r *replica.Replica, hub *watch.Hub) *Questions {
	qs := &Questions{hub: hub, open: map[string][]*question{}}
	qs.ask = replica.AtLeader(r, "sites/ask", qs.askAsLeader)
	qs.answer = replica.AtLeader(r, "sites/answer", qs.answerAsLeader)
	return qs
}

func (qs *Questions) askAsLeader(ctx context.Context, m atSite[siteapi.FileQuestion]) (siteapi.FileAnswer, error) {
	q, begun := &question{FileQuestion: m.Message, answer: make(chan siteapi.FileAnswer, 1)}, time.Now()
	if !qs.awaitTurn(ctx, m.Site, q) {
		return siteapi.FileAnswer{Problem: "too many questions wait for it; try again"}, nil
	}
	defer qs.remove(m.Site, q)

	added := time.Now()
	for time.Since(begun) < answerWithin {
		if last := qs.announce(m.Site, q); time.Since(cmp.Or(last, added)) > deliveryWithin {
			return siteapi.FileAnswer{Problem: "it does not answer" + userapi.RestartAdvice(m.Site)}, nil
		}
		select {
		case a := <-q.answer:
			return a, nil
		case <-ctx.Done():
			return siteapi.FileAnswer{}, ctx.Err()
		case <-time.After(questionGap):
		}
	}
	return siteapi.FileAnswer{Problem: "it needs too long to look at these files"}, nil
}

// awaitTurn adds a question as soon as there is room. Workflow tools submit many jobs at the same moment.
func (qs *Questions) awaitTurn(ctx context.Context, site string, q *question) bool {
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

func (qs *Questions) add(site string, q *question) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if len(qs.open[site]) == maxQuestions {
		return false
	}
	qs.open[site] = append(qs.open[site], q)
	return true
}

func (qs *Questions) remove(site string, q *question) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	qs.open[site] = slices.DeleteFunc(qs.open[site], func(other *question) bool { return other == q })
}

// announce wakes the polls of a site, and returns when one has last taken the question.
func (qs *Questions) announce(site string, q *question) time.Time {
	defer qs.hub.Publish([]watch.Event{{Site: site}})
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q.announced = time.Now()
	return q.delivered
}

// For returns the questions for a poll. All polls that were open get them, because the agent has given up all but one.
func (qs *Questions) For(site string, arrived time.Time) (all []siteapi.FileQuestion) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, q := range qs.open[site] {
		if arrived.Before(q.announced) || q.delivered.Before(q.announced) {
			all, q.delivered = append(all, q.FileQuestion), time.Now()
		}
	}
	return all
}

func (qs *Questions) answerAsLeader(_ context.Context, m atSite[siteapi.FileAnswer]) (struct{}, error) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, q := range qs.open[m.Site] {
		if q.ID == m.Message.ID && len(q.answer) == 0 {
			q.answer <- m.Message
		}
	}
	return struct{}{}, nil
}
