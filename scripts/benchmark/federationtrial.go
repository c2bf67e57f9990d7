package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/retry"
	"consort/shared/userapi"
)

const (
	// settleTime lets the agents come online and see the jobs of other people before the work begins.
	settleTime = 20 * time.Second
	// maxTrialTime ends trials whose jobs never start.
	maxTrialTime = 20 * time.Minute
)

// work is a single job or a sweep, whose code sleeps.
type work struct {
	rows       int
	each       time.Duration
	isUnpacked bool // each job needs its own batch job
}

func (w work) total() time.Duration { return time.Duration(w.rows) * w.each }

func (w work) String() string {
	jobs := choose(w.rows == 1, "one job", fmt.Sprint(w.rows, " rows"))
	return fmt.Sprintf("%s of %v s%s", jobs, w.each.Seconds(), choose(w.isUnpacked, ", not packed", ""))
}

// trial is some work in a new federation, with its own coordinator and its own clusters.
type trial struct {
	work       work
	sites      []sitePlan
	isPersonal bool
	roundTrip  time.Duration // between the sites and the coordinator
	endsWith   *trial        // this trial is stopped when it is known to be slower than that one; nil: never

	bench           *bench
	dir             string
	server          *server
	addressForSites string
	clusters        []slurmCluster
	stops           []func() error
	begin           time.Time
	ended           chan struct{}

	// The results. All times count from the submit.
	took         time.Duration
	ideal        time.Duration   // see measureIdeal
	starts, ends []time.Duration // of the codes
	completed    int
	moves        int
}

func (t *trial) isComplete() bool { return t.completed == t.work.rows }

func (t *trial) summary() string {
	if !t.isComplete() {
		return fmt.Sprintf("stopped after %s, with %d rows done", seconds(t.took), len(t.ends))
	}
	return fmt.Sprintf("%s, %.2f moves per job", seconds(t.took), float64(t.moves)/float64(t.work.rows))
}

// runTrials sets all trials up, and then runs them side by side.
func (b *bench) runTrials(ctx context.Context, trials ...*trial) (err error) {
	ctx, cancel := context.WithTimeout(ctx, maxTrialTime)
	defer cancel()
	forAll := func(step func(*trial, context.Context) error) error {
		g, ctx := errgroup.WithContext(ctx)
		for _, t := range trials {
			g.Go(func() error { return step(t, ctx) })
		}
		return g.Wait()
	}

	for _, t := range trials {
		t.bench = b
		t.ended = make(chan struct{})
	}
	defer func() {
		err = errors.Join(err, forAll(func(t *trial, _ context.Context) error { return t.tearDown() }))
	}()

	if err := forAll((*trial).setUp); err != nil {
		return err
	}
	if err := retry.Sleep(ctx, settleTime); err != nil {
		return err
	}
	if err := forAll((*trial).run); err != nil {
		return err
	}
	return ctx.Err()
}

// errTrialEnded ends all that runs during a trial.
var errTrialEnded = errors.New("the trial has ended")

// run does the work while other people come and go, and reads the results.
func (t *trial) run(ctx context.Context) error {
	defer close(t.ended)
	t.begin = time.Now()
	g, running := errgroup.WithContext(ctx)

	if t.sites[0].turns.length > 0 {
		for i, c := range t.clusters {
			g.Go(func() error { return c.takeTurns(running, t.sites[i].turns) })
		}
		if t.endsWith == nil {
			g.Go(func() error { return t.measureIdeal(running) })
		}
	}
	if t.endsWith != nil {
		g.Go(func() error {
			select {
			case <-t.endsWith.ended:
			case <-running.Done():
			}
			return errTrialEnded
		})
	}

	isDone := false
	g.Go(func() error {
		if err := t.submitAndWait(running); err != nil {
			return fmt.Errorf("%v at %+v: %w", t.work, t.sites, err)
		}
		isDone = true
		return errTrialEnded
	})
	if err := g.Wait(); !errors.Is(err, errTrialEnded) {
		return err
	}

	t.took = time.Since(t.begin)
	if err := t.readLogs(); err != nil || !isDone {
		return err
	}
	return t.readJobs(ctx)
}

func (t *trial) submitAndWait(ctx context.Context) error {
	rows := fmt.Sprint("1..", t.work.rows)
	switch {
	case t.isPersonal:
		args := []string{"run", "--duration", "10m"}
		for _, s := range t.sites {
			args = append(args, "--site", s.name)
		}
		script := choose(t.work.rows == 1, "./sleep.sh 1", "--name rows --each n="+rows+" ./sleep.sh {n}")
		_, err := t.consort(ctx, append(args, strings.Fields(script)...)...)
		return err
	case t.work.rows == 1:
		job, err := t.server.submit(ctx, "sleep", false, "EXECUTIONDURATION=600")
		if err != nil {
			return err
		}
		return t.server.waitCompleted(ctx, job)
	}

	_, err := t.server.client.SubmitSweep(ctx, userapi.SubmitSweep{
		Name: "rows", Definition: "sleep", Each: []userapi.Each{{Name: "n", Text: rows}},
		Settings: userapi.Fields{"EXECUTIONDURATION": {"600"}},
	})
	if err != nil {
		return err
	}
	_, err = t.server.client.WaitSweep(ctx, "rows", func(*userapi.Sweep, error) {})
	return err
}

func (t *trial) readLogs() (err error) {
	if t.starts, err = t.readLog("starts"); err != nil {
		return err
	}
	t.ends, err = t.readLog("ends")
	return err
}

// readLog returns the times in a log of sleepScript. It fails if a row is there twice.
func (t *trial) readLog(name string) ([]time.Duration, error) {
	text, err := os.ReadFile(filepath.Join(t.dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	var found []time.Duration
	isSeen := map[int64]bool{}
	for line := range strings.Lines(string(text)) {
		var row, nanoseconds int64
		if _, err := fmt.Sscan(line, &row, &nanoseconds); err != nil {
			return nil, fmt.Errorf("read the log of %s: %w", name, err)
		}
		if isSeen[row] {
			return nil, fmt.Errorf("%v: the code of row %d ran twice", t.work, row)
		}
		isSeen[row] = true
		found = append(found, time.Unix(0, nanoseconds).Sub(t.begin))
	}
	return found, nil
}

// readJobs checks that all jobs have run and completed. It counts the moves, and takes the time of the last job's end.
func (t *trial) readJobs(ctx context.Context) error {
	t.took = 0
	query := userapi.JobQuery{Phases: []string{"COMPLETED"}}
	for {
		list, err := t.server.client.Jobs(ctx, query)
		if err != nil {
			return err
		}
		for _, listed := range list.Jobs {
			job, err := t.server.client.Job(ctx, listed.ID)
			if err != nil {
				return err
			}
			last := len(job.Attempts) - 1
			t.completed++
			t.moves += last // no code ran twice, so the other attempts were given back
			t.took = max(t.took, job.Attempts[last].Closed.Sub(t.begin))
		}

		query.Cursor = list.Next
		if query.Cursor == "" {
			break
		}
	}

	if !t.isComplete() || len(t.starts) != t.work.rows {
		return fmt.Errorf("%v: %d codes have started, and %d jobs have completed", t.work, len(t.starts), t.completed)
	}
	return nil
}
