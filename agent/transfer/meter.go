package transfer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"consort/shared/config"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// reportEvery is the time before the first report of a transfer, and between two reports.
const reportEvery = 2 * time.Second

// Meter counts the bytes of a transfer that are at their destination. A nil Meter counts nothing.
type Meter struct {
	done    atomic.Int64
	watched sync.Map // its keys are *func() int64
}

type meterKey struct{}

// MeterOf returns the meter of a context from Show, or nil.
func MeterOf(ctx context.Context) *Meter {
	m, _ := ctx.Value(meterKey{}).(*Meter)
	return m
}

// Add counts bytes. They are negative if a file begins again.
func (m *Meter) Add(bytes int64) {
	if m != nil {
		m.done.Add(bytes)
	}
}

// Write counts the bytes of b.
func (m *Meter) Write(b []byte) (int, error) {
	m.Add(int64(len(b)))
	return len(b), nil
}

// Watch counts what a function returns, until stop is called. That is for a file which another job may be fetching.
func (m *Meter) Watch(bytes func() int64) (stop func()) {
	if m == nil {
		return func() {}
	}
	m.watched.Store(&bytes, nil)
	return func() { m.watched.Delete(&bytes) }
}

// Bytes returns the count.
func (m *Meter) Bytes() int64 {
	if m == nil {
		return 0
	}
	sum := m.done.Load()
	for bytes := range m.watched.Range {
		sum += (*bytes.(*func() int64))()
	}
	return sum
}

// Show returns a context with a new Meter, and sends its progress until stop is called. stop takes the progress back.
// verb begins the text, as "sent" does. total is 0 if the size is not known.
func Show(
	ctx context.Context, verb string, total int64, send func(context.Context, siteapi.ProgressRequest),
) (_ context.Context, stop func()) {
	m := new(Meter)
	running, cancel := context.WithCancel(ctx)
	var reports sync.WaitGroup
	reports.Go(func() {
		isShown := false
		for retry.Sleep(running, reportEvery) == nil {
			if done := m.Bytes(); done > 0 || total > 0 {
				send(running, describe(verb, done, total))
				isShown = true
			}
		}
		if isShown {
			brief, cancel := context.WithTimeout(ctx, reportEvery)
			defer cancel()
			send(brief, siteapi.ProgressRequest{})
		}
	})
	return context.WithValue(ctx, meterKey{}, m), func() { cancel(); reports.Wait() }
}

func describe(verb string, done, total int64) siteapi.ProgressRequest {
	if total == 0 {
		return siteapi.ProgressRequest{Text: verb + " " + config.Size(done).Text()}
	}
	done = min(done, total)
	return siteapi.ProgressRequest{
		Fraction: new(float64(done) / float64(total)),
		Text:     verb + " " + config.Size(done).Text() + " of " + config.Size(total).Text(),
	}
}
