package running

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"consort/shared/config"
)

// Limits of one account.
const (
	requestsPerSecond = 10
	requestBurst      = 100
	requestsAtOnce    = 8
	transfersAtOnce   = 8
	keptSnapshots     = 200 // each has an open directory

	bytesPerHour = 6 << 30
	byteBurst    = 3 << 30

	turnWithin = 3 * time.Second
)

// budget limits what one account asks of the sites. It also limits the account's snapshots on disk, which expire soon.
type budget struct {
	requests  *rate.Limiter
	kibibytes *rate.Limiter
	turns     chan struct{}
}

func newBudget() *budget {
	return &budget{
		requests:  rate.NewLimiter(requestsPerSecond, requestBurst),
		kibibytes: rate.NewLimiter(bytesPerHour>>10/3600, byteBurst>>10),
		turns:     make(chan struct{}, requestsAtOnce),
	}
}

func (s *Service) budgetOf(account string) *budget {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.budgets[account] == nil {
		s.budgets[account] = newBudget()
	}
	return s.budgets[account]
}

// enter admits a request.
func (b *budget) enter(ctx context.Context) (leave func(), _ error) {
	if b.requests.Allow() {
		select {
		case b.turns <- struct{}{}:
			return func() { <-b.turns }, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(turnWithin):
		}
	}
	return nil, refuse(ErrTooOften, "you can send at most %d requests per second about running jobs, and %d at "+
		"once; try again in a moment", requestsPerSecond, requestsAtOnce)
}

// spend counts bytes that a site may send.
func (b *budget) spend(bytes int64) error {
	now := time.Now()
	reserved := b.kibibytes.ReserveN(now, int((bytes+1023)>>10))
	wait := reserved.DelayFrom(now)
	if wait == 0 {
		return nil
	}
	reserved.CancelAt(now)
	return refuse(ErrUsedUp, "you have reached the limit of %s per hour for copies of running jobs' files; try "+
		"this file again in %s",
		config.Size(bytesPerHour).Text(), config.Duration(wait.Truncate(time.Second)+time.Second).Text())
}
