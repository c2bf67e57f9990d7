package batchtest

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"consort/agent/batch"
)

// Stateless is the Fixture of an adapter that stores nothing about jobs, for a batch system with one node of 16 cores
// and wall times in seconds.
type Stateless struct {
	Adapter batch.System
	Folder  string
}

func (f Stateless) System() batch.System            { return f.Adapter }
func (f Stateless) Restart(*testing.T) batch.System { return f.Adapter }
func (f Stateless) Dir() string                     { return f.Folder }
func (Stateless) Cores() int                        { return 10 }
func (Stateless) Timeout() time.Duration            { return 3 * time.Minute }
func (Stateless) ShortWall() time.Duration          { return 10 * time.Second }

// Tracked is a job that a Tracker follows, for tests of what the agent concludes from a fault.
type Tracked struct {
	*batch.Job
	spec batch.Spec
	env  *env
}

// Track submits a job through a Tracker of its own, which runs as long as the test.
func Track(t *testing.T, system batch.System, spec batch.Spec) Tracked {
	t.Helper()
	tracker := batch.NewTracker(batch.TrackerConfig{
		System: system, QueryGap: 2 * time.Second, FileDelay: time.Second, StuckTime: time.Second,
	})
	var running sync.WaitGroup
	running.Go(func() { tracker.Run(t.Context()) })
	t.Cleanup(running.Wait)

	j := Tracked{tracker.Follow(spec, batch.Ref{}, func() {}), spec, &env{t, Stateless{Adapter: system}}}
	if err := j.Submit(t.Context(), func(reason string) { t.Fatal(reason) }); err != nil {
		t.Fatal(err)
	}
	return j
}

// Output waits until the code has written a text, and returns all that it wrote.
func (j Tracked) Output(want string) string {
	j.env.Helper()
	j.env.waitOutput(j.spec, want)
	return j.env.read(j.spec, "stdout")
}

// WaitState waits until the job is in a state.
func (j Tracked) WaitState(want batch.State) {
	j.env.Helper()
	j.env.eventually("the job is "+string(want), j.env.Timeout(), func() bool { return j.Verdict().State == want })
}

// WaitEnd waits until the job has ended and has left the queue, and checks the cause.
func (j Tracked) WaitEnd(want batch.Cause) batch.Record {
	j.env.Helper()
	j.WaitState(batch.Ended)
	j.env.waitState(j.spec.Name, "")
	r := j.Verdict().Record
	if r.Cause != want {
		j.env.Errorf("the job ended as %+v, want %s", r, want)
	}
	return r
}

// Recorded returns the job's record in the accounting, as soon as it has ended there.
func (j Tracked) Recorded() batch.Record {
	j.env.Helper()
	return j.env.ended(job{j.spec, j.Ref()})[0]
}

// BlockLog makes it impossible for the batch system to open the log file of a job.
func BlockLog(t *testing.T, spec batch.Spec) {
	t.Helper()
	if err := os.Symlink("/nonexistent/log", filepath.Join(spec.Dir, batch.LogFile)); err != nil {
		t.Fatal(err)
	}
}

// Refused checks that the submit of a job fails with an error.
func Refused(t *testing.T, system batch.System, spec batch.Spec, want error) {
	t.Helper()
	if r := system.Submit(t.Context(), spec); !errors.Is(r.Err, want) {
		t.Errorf("submit with %+v %+v: %+v, want %v", spec.Resources, spec.Placement, r, want)
	}
}

// Unavailable checks that a batch system that is down does not look like one without jobs, and refuses no job for good.
func Unavailable(t *testing.T, system batch.System, id string) {
	t.Helper()
	if list, err := system.Queue(t.Context()); !errors.Is(err, batch.ErrUnavailable) {
		t.Errorf("queue: %v, %v", list, err)
	}
	if err := system.Cancel(t.Context(), []batch.Ref{{ID: id}}); !errors.Is(err, batch.ErrUnavailable) {
		t.Errorf("cancel: %v", err)
	}
	spec := NewSpec(t, t.TempDir(), "true")
	spec.Resources.MemoryBytes = 0
	Refused(t, system, spec, batch.ErrAmbiguous)
}
