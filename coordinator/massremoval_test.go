package coordinator_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/state"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// TestMassRemoval deletes many jobs, or lets them expire, while 16 clients create and read others. Only the full test
// compares their times with those before the removal, because the short one shares the machine with other tests.
func TestMassRemoval(t *testing.T) {
	testenv.Slow(t)
	t.Run("deletion", func(t *testing.T) {
		m := newManyJobs(t)
		client, err := userapi.New(userapi.Config{Server: m.URL, Token: coordtest.Alice, HTTPClient: m.Client})
		if err != nil {
			t.Fatal(err)
		}
		m.checkRemoval(t, func() {
			for part := range slices.Chunk(m.ids, userapi.MaxDeletedJobs) {
				if err := client.DeleteJobs(t.Context(), part); err != nil {
					t.Error(err)
				}
			}
		})
	})
	t.Run("expiry", func(t *testing.T) {
		m := newManyJobs(t)
		m.checkRemoval(t, func() { m.clockAhead.Store(int64(2 * time.Hour)) })
	})
}

// manyJobs is a coordinator with jobs of alice that expire in an hour.
type manyJobs struct {
	*coordtest.World
	ids        []string
	clockAhead atomic.Int64
}

func newManyJobs(t *testing.T) *manyJobs {
	m := &manyJobs{ids: make([]string, 1000)}
	if testenv.SoakTier() {
		m.ids = make([]string, 100_000)
		coordinator.SetThreads()
	}
	m.World = coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.WallClock = func() time.Time { return time.Now().Add(time.Duration(m.clockAhead.Load())) }
	})

	expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	var wg sync.WaitGroup
	for part := range slices.Chunk(m.ids, len(m.ids)/50) {
		wg.Go(func() {
			for i := range part {
				job := m.CreateAs(coordtest.Alice, "probe", "RUNID", fmt.Sprint("night ", i), "DESTRUCTION", expiry)
				part[i] = coordtest.JobID(job)
			}
		})
	}
	wg.Wait()
	return m
}

// checkRemoval calls remove, and sends other requests until the jobs are purged.
func (m *manyJobs) checkRemoval(t *testing.T, remove func()) {
	usual := m.usualTimes(t)
	first, _ := m.State().Applied()
	begin, stop := time.Now(), m.startClients(t)
	remove()
	for tick := time.Tick(50 * time.Millisecond); !m.arePurged(t) && !t.Failed(); <-tick {
		if time.Since(begin) > 8*time.Minute {
			t.Error("the jobs are not purged")
		}
	}
	times := stop()
	last, _ := m.State().Applied()

	created, p99, usualP99 := len(times)/2, times[len(times)*99/100], usual[len(usual)*99/100]
	commands := int(last-first) - created
	t.Logf("%d jobs in %d commands and %s; %d other requests: p50 %s, p99 %s (before: %s), longest %s", len(m.ids),
		commands, time.Since(begin).Round(time.Second), len(times), times[len(times)/2], p99, usualP99, times[len(times)-1])
	if commands > len(m.ids)/10 {
		t.Error("too many commands")
	}
	if testenv.SoakTier() && p99 > 8*usualP99 {
		t.Errorf("99 %% of the other requests took up to %s, want at most eight times the %s before", p99, usualP99)
	}
	if kept, want := m.count(t, "bob"), created+len(usual)/2; kept != want {
		t.Errorf("%d of %d other jobs are left", kept, want)
	}
}

// usualTimes returns the sorted times of the other requests while nothing is removed.
func (m *manyJobs) usualTimes(t *testing.T) []time.Duration {
	stop := m.startClients(t)
	for tick := time.Tick(50 * time.Millisecond); m.count(t, "bob") < len(m.ids)/10 && !t.Failed(); {
		<-tick
	}
	return stop()
}

// startClients lets bob create and read jobs. stop returns the sorted times of the requests.
func (m *manyJobs) startClients(t *testing.T) (stop func() []time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	times := make([][]time.Duration, 16)
	var wg sync.WaitGroup
	for i := range times {
		wg.Go(func() {
			for ctx.Err() == nil {
				begin := time.Now()
				job := m.CreateAs(coordtest.Bob, "probe")
				created := time.Now()
				m.Want(http.StatusOK, m.GetAs(coordtest.Bob, job))
				times[i] = append(times[i], created.Sub(begin), time.Since(created))
			}
		})
	}
	return func() []time.Duration {
		cancel()
		wg.Wait()
		return slices.Sorted(slices.Values(slices.Concat(times...)))
	}
}

func (m *manyJobs) view(t *testing.T, read func(*state.View) error) {
	if err := m.State().View(read); err != nil {
		t.Error(err)
	}
}

func (m *manyJobs) count(t *testing.T, owner string) (jobs int) {
	m.view(t, func(v *state.View) error {
		for _, n := range v.CountJobs(state.ListQuery{Owner: owner}) {
			jobs += n
		}
		return nil
	})
	return jobs
}

func (m *manyJobs) arePurged(t *testing.T) bool {
	left := m.count(t, "alice")
	var queue []string
	m.view(t, func(v *state.View) (err error) { queue, err = v.PurgeQueue(1); return err })
	return left == 0 && len(queue) == 0
}
