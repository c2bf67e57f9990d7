package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent"
	"consort/coordinator/auth"
	"consort/shared/retry"
	"consort/shared/userapi"
)

// The work of measureShort.
const (
	shortJobs  = 160
	shortTime  = 2 * time.Second
	shortCores = 8
	shortIdeal = shortJobs * shortTime / shortCores
)

//go:embed short.py
var daskScript string

// shortCluster is a cluster of measureShort.
type shortCluster struct {
	slurmCluster
	bench  *bench
	isBusy bool // it has the long queue and the limit, and times count from the start of the first batch job
}

// shortRun is how some program has done the work.
type shortRun struct {
	begin     time.Time
	took      time.Duration
	done      int // jobs; fewer than all if the run was stopped
	batchJobs int
}

func (r shortRun) String() string {
	if r.done < shortJobs {
		return fmt.Sprintf("stopped after %s, with %d jobs done", seconds(r.took), r.done)
	}
	return fmt.Sprintf("%s, %d batch jobs", seconds(r.took), r.batchJobs)
}

// over returns how many times as fast the run is as one that takes a time.
func (r shortRun) over(other time.Duration) float64 { return other.Seconds() / r.took.Seconds() }

// The sites of measureShort. A roomy one gets all jobs at once, as an array and Dask do.
var (
	roomySite = agent.Batch{System: "slurm", Slots: shortJobs, Cores: shortJobs, MemoryBytes: 1 << 40}
	newSite   = agent.Batch{System: "slurm", Pack: true} // as enroll writes it
)

// measureShort measures many short jobs on a free cluster, and on one with a long queue and a limit on submitted jobs.
// Without packing, the second takes a quarter of an hour and is almost idle. So it runs meanwhile on a third cluster.
func measureShort(ctx context.Context, b *bench) (err error) {
	python, err := findDask(ctx)
	if err != nil {
		return err
	}
	var clusters [3]shortCluster
	for i := range clusters {
		clusters[i], err = b.startShortCluster(ctx, i > 0)
		defer func() { err = errors.Join(err, clusters[i].stop()) }()
		if err != nil {
			return err
		}
	}

	var slow shortRun
	var background errgroup.Group
	slowCtx, stopSlow := context.WithCancel(ctx)
	defer func() { stopSlow(); _ = background.Wait() }() // an error before has priority
	begin := time.Now()
	background.Go(func() (err error) {
		slow, err = clusters[2].runConsort(slowCtx, roomySite)
		return err
	})

	if err := clusters[0].measureFree(ctx, python); err != nil {
		return err
	}
	packed, err := clusters[1].measureBusy(ctx, python)
	if err != nil {
		return err
	}
	if b.quick {
		defer time.AfterFunc(time.Until(begin.Add(time.Minute+packed.took*11/2)), stopSlow).Stop()
	}
	if err := cmp.Or(background.Wait(), ctx.Err()); err != nil {
		return err
	}
	b.table.addWithCeiling("the same with packing; against without", packed.String(), slow.String(),
		packed.over(slow.took))
	return nil
}

func (c shortCluster) measureFree(ctx context.Context, python string) error {
	var array, dask, plain, packed shortRun
	for _, step := range []func() error{
		func() (err error) { packed, err = c.runConsort(ctx, newSite); return err },
		func() (err error) { dask, err = c.runDask(ctx, python); return err },
		func() (err error) { array, err = c.runArray(ctx); return err },
		func() (err error) { plain, err = c.runConsort(ctx, roomySite); return err },
	} {
		if err := step(); err != nil {
			return err
		}
	}

	t := &c.bench.table
	add := func(name string, r shortRun) {
		t.addWithCeiling(name, r.String(), seconds(shortIdeal), r.over(shortIdeal))
	}
	work := fmt.Sprintf("%d jobs of %v on %d cores", shortJobs, shortTime, shortCores)
	add(work+": a bare array; against the ideal", array)
	add("the same with dask-jobqueue", dask)
	add("the same with Consort, without packing", plain)
	add("the same with packing, as at a new site", packed)
	t.addFigure("batch jobs with packing", fmt.Sprint(packed.batchJobs))
	t.addWithCeiling("with packing; against dask-jobqueue", seconds(packed.took), seconds(dask.took),
		packed.over(dask.took))
	return nil
}

func (c shortCluster) measureBusy(ctx context.Context, python string) (shortRun, error) {
	dask, err := c.runDask(ctx, python)
	if err != nil {
		return shortRun{}, err
	}
	c.bench.table.addFigure("each batch job waits 30 s, and a user may have 10; from the first start: dask-jobqueue", dask.String())
	return c.runConsort(ctx, newSite)
}

// findDask returns a Python that has dask-jobqueue. It installs one from conda-forge, unless CONSORT_DASK names one.
func findDask(ctx context.Context) (string, error) {
	prefix, err := filepath.Abs(cmp.Or(os.Getenv("CONSORT_DASK"), ".cache/dask"))
	python := filepath.Join(prefix, "bin", "python")
	if _, missing := os.Stat(python); err != nil || missing == nil {
		return python, err
	}
	out, err := exec.CommandContext(ctx, "micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge",
		"dask-jobqueue").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("install dask-jobqueue with micromamba: %w: %s", err, bytes.TrimSpace(out))
	}
	return python, nil
}

// startShortCluster starts a cluster. The caller must call stop, also after an error.
func (b *bench) startShortCluster(ctx context.Context, isBusy bool) (shortCluster, error) {
	settings := []string{"MINJOBAGE=3600"}
	if isBusy {
		settings = append(settings, "FILTER="+delayFilter, "EXTRA=AccountingStorageEnforce=limits")
	}
	c, err := b.startSlurm(ctx, shortCores, settings...)
	if err == nil && isBusy {
		_, err = c.run(ctx, "sh", "-c", `sacctmgr -i modify user "$(id -un)" set MaxSubmitJobs=10`)
	}
	return shortCluster{c, b, isBusy}, err
}

// firstStart returns when the first batch job started that was submitted after a time. Slurm rounds down to seconds.
func (c shortCluster) firstStart(ctx context.Context, after time.Time) (time.Time, error) {
	out, err := c.run(ctx, "env", "SLURM_TIME_FORMAT=%s", "squeue", "--noheader", "--states=all", "--sort=S",
		"--format=%V %S %N")
	if err != nil {
		return time.Time{}, err
	}

	for line := range strings.Lines(out) {
		var submitted, started int64
		var node string // a job that never started has none
		if _, err := fmt.Sscan(line, &submitted, &started, &node); err == nil && submitted >= after.Unix() {
			return time.Unix(started, 0), nil
		}
	}
	return time.Time{}, errors.New("no batch job has started")
}

// measure runs work on the empty cluster, and counts its batch jobs: also those that were cancelled while they waited.
func (c shortCluster) measure(ctx context.Context, work func() (shortRun, error)) (shortRun, error) {
	seen := map[string]bool{}
	look := func(states string) (int, error) {
		out, err := c.run(context.WithoutCancel(ctx), "squeue", "--noheader", "--array", "--states="+states, "--format=%i")
		for id := range strings.FieldsSeq(out) {
			seen[id] = true
		}
		return strings.Count(out, "\n"), err
	}
	for {
		alive, err := look("PD,R,CG")
		if err == nil && alive == 0 {
			break
		}
		_, cancelErr := c.run(ctx, "scancel", "--me")
		if err := cmp.Or(err, cancelErr); err != nil {
			return shortRun{}, err
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return shortRun{}, err
		}
	}
	_, err := look("all")
	before := len(seen)

	var watcher errgroup.Group
	watching, stop := context.WithCancel(ctx)
	watcher.Go(func() (err error) {
		for err == nil && retry.Sleep(watching, 3*time.Second) == nil {
			_, err = look("PD") // Slurm keeps no trace of a cancelled member of an array
		}
		return err
	})
	r, workErr := work()
	stop()
	err = errors.Join(err, workErr, watcher.Wait())
	_, lookErr := look("all")
	r.batchJobs = len(seen) - before
	if err := errors.Join(err, lookErr); err != nil || !c.isBusy {
		return r, err
	}

	first, err := c.firstStart(context.WithoutCancel(ctx), r.begin)
	r.took -= first.Sub(r.begin)
	return r, err
}

// runArray takes the time up to the last line of the last job, because sbatch --wait notices the end late.
func (c shortCluster) runArray(ctx context.Context) (shortRun, error) {
	return c.measure(ctx, func() (shortRun, error) {
		ends, begin := filepath.Join(c.bench.dir, "ends"), time.Now()
		_, err := c.run(ctx, "sbatch", "--wait", fmt.Sprint("--array=1-", shortJobs), "--mem=16M", "--output=/dev/null",
			fmt.Sprintf("--wrap=sleep %v; echo >>'%s'", shortTime.Seconds(), ends))
		info, statErr := os.Stat(ends)
		if err := cmp.Or(err, statErr); err != nil {
			return shortRun{}, err
		}
		return shortRun{begin: begin, took: info.ModTime().Sub(begin), done: int(info.Size())}, nil
	})
}

func (c shortCluster) runDask(ctx context.Context, python string) (shortRun, error) {
	return c.measure(ctx, func() (shortRun, error) {
		out, err := c.run(ctx, python, "-c", daskScript, c.bench.dir, fmt.Sprint(shortJobs),
			fmt.Sprint(shortTime.Seconds()), fmt.Sprint(shortCores))
		if err != nil {
			return shortRun{}, err
		}
		var begin, took int64
		_, err = fmt.Sscan(out, &begin, &took)
		return shortRun{begin: time.Unix(0, begin), took: time.Duration(took), done: shortJobs}, err
	})
}

// runConsort takes the time from the first request until all jobs are COMPLETED, or until ctx ends.
func (c shortCluster) runConsort(ctx context.Context, room agent.Batch) (r shortRun, err error) {
	dir, err := c.bench.scratch("short")
	if err != nil {
		return r, err
	}
	codes, err := writeStampScript(dir, fmt.Sprintln("sleep", shortTime.Seconds()))
	if err != nil {
		return r, err
	}
	s, err := c.bench.coordinator(dir, auth.HashToken(operator), "definitions = ['"+codes+"']")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	file, err := enrolSite(ctx, s, "stamp", room)
	if err != nil {
		return r, err
	}
	site, err := c.startAgent(c.bench, file)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, site.stop()) }()

	if err := retry.Sleep(ctx, 3*time.Second); err != nil { // until the site is online
		return r, err
	}
	return c.measure(ctx, func() (shortRun, error) { return runShortJobs(ctx, s) })
}

func runShortJobs(ctx context.Context, s *server) (r shortRun, err error) {
	r.begin = time.Now()
	jobs := make([]userapi.Ref, shortJobs)
	for i := range jobs {
		if jobs[i], err = s.submit(ctx, "stamp", false, "EXECUTIONDURATION=600"); err != nil {
			return r, err
		}
	}
	for _, job := range jobs {
		if err = s.waitCompleted(ctx, job); err != nil {
			break
		}
		r.done++
	}
	r.took = time.Since(r.begin)
	if ctx.Err() != nil {
		return r, nil
	}
	return r, err
}
