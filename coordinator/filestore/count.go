package filestore

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

const (
	countEvery  = 10 * time.Minute
	restFactor  = 20              // after a count that took the time t, the next regular one waits at least 20 t
	countWait   = 4 * time.Second // how long Status waits for a new count
	maxExamples = 10
)

// counter has the last count of the files.
type counter struct {
	wanted chan struct{}

	mu   sync.Mutex
	last *userapi.Files // nil before the first count
	next chan struct{}  // closed at the end of the count that begins next
}

// Status counts the files by their condition. If that takes long, it returns the last count, or nil.
func (s *Service) Status(ctx context.Context) *userapi.Files {
	_, done := s.counter.get()
	select {
	case s.counter.wanted <- struct{}{}:
	default:
	}
	select {
	case <-done:
	case <-time.After(countWait):
	case <-ctx.Done():
	}
	return s.LastCount()
}

// LastCount returns the last count of the files, or nil.
func (s *Service) LastCount() *userapi.Files {
	last, _ := s.counter.get()
	return last
}

func (c *counter) get() (*userapi.Files, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last, c.next
}

// begin returns the function that ends a count. Its argument is nil after an error.
func (c *counter) begin() (end func(*userapi.Files)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	done := c.next
	c.next = make(chan struct{})
	return func(count *userapi.Files) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if count != nil {
			c.last = count
		}
		close(done)
	}
}

func (s *Service) runCounts(ctx context.Context) {
	for pause := time.Minute; ; {
		select {
		case <-s.counter.wanted:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		begun, end := time.Now(), s.counter.begin()
		count, err := s.count(ctx)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot count the stored files", "error", err)
		}
		end(count)
		pause = max(countEvery, restFactor*time.Since(begun))
	}
}

func (s *Service) count(ctx context.Context) (*userapi.Files, error) {
	count := &userapi.Files{Store: s.String(), Counted: time.Now().UTC(), Examples: []userapi.UnsafeFile{}}
	by, examples := map[Condition]int{}, map[Condition][]userapi.UnsafeFile{}
	err := s.records.EachPage(ctx, func(page []content.File) error {
		for i, condition := range s.Inspect(ctx, page) {
			count.Total++
			count.Bytes += page[i].Size
			if by[condition]++; by[condition] <= maxExamples && condition != Complete && condition != Safe && condition != Moving {
				examples[condition] = append(examples[condition], s.describe(page[i], condition))
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	count.Moving = by[Moving]
	count.Copying, count.Unsafe, count.Away, count.Lost = by[Safe], by[Unsafe], by[Away], by[Lost]
	for _, condition := range []Condition{Lost, Away, Unsafe} {
		count.Examples = append(count.Examples, examples[condition]...)
	}
	count.Examples = count.Examples[:min(len(count.Examples), maxExamples)]
	return count, nil
}

func (s *Service) describe(file content.File, condition Condition) userapi.UnsafeFile {
	described := userapi.UnsafeFile{SHA256: file.SHA256, Size: file.Size, Condition: string(condition)}
	_ = s.records.State.View(func(v *state.View) (err error) { // the job is only a help
		described.Job, err = v.JobWithFile(file.SHA256)
		return err
	})
	return described
}

// Metrics returns the metrics about the files.
func (s *Service) Metrics() []prometheus.Collector {
	gauge := func(name, help string, value func(*userapi.Files) int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if last, _ := s.counter.get(); last != nil {
				return float64(value(last))
			}
			return 0
		})
	}
	return []prometheus.Collector{
		gauge("consort_files_unsafe", "Number of files that only one node had, or that could not be read, when "+
			"the stored files were last counted.",
			func(f *userapi.Files) int { return f.Unsafe + f.Away }),
		gauge("consort_files_lost", "Files without an intact copy, at the last count.",
			func(f *userapi.Files) int { return f.Lost }),
	}
}
