package agent

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/siteapi"
)

const (
	// workCheckGap is the time between two questions to the file system of the work folder.
	workCheckGap = 5 * time.Second
	// tightCheckGap replaces it while the disk is nearly full. A code that fills it often deletes its files at once.
	tightCheckGap = 200 * time.Millisecond
	// workSilence is the time without an answer after which the site takes no jobs.
	workSilence = 15 * time.Second
)

// workDisk is what the file system of the work folder has answered last. Polls use only this, because a call to a file
// server that hangs does not return.
type workDisk struct {
	mu       sync.Mutex
	answered bool
	disk     unix.Statfs_t
	err      error
	asked    time.Time // when the open question was asked; zero: there is none
}

// ask asks the file system of the work folder, and waits for its answer.
func (w *workDisk) ask(site *job.Services) {
	w.mu.Lock()
	w.asked = time.Now()
	w.mu.Unlock()

	var disk unix.Statfs_t
	err := unix.Statfs(site.WorkFolder, &disk)
	if disk.Files > 0 && disk.Ffree == 0 {
		site.Disk.Look()
	} else {
		site.Disk.Observe(inBytes(disk))
	}
	site.Cache.CountAsFree(site.WorkFolder, &disk)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answered, w.disk, w.err, w.asked = true, disk, err, time.Time{}
}

// isSilent reports whether the open question has had no answer for long.
func (w *workDisk) isSilent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.asked.IsZero() && time.Since(w.asked) >= workSilence
}

// workSpace returns the size and the free space of the work folder's file system. They are zero after an error.
// The files of the input cache count as free space.
func (a *Agent) workSpace() unix.Statfs_t {
	w := &a.work
	w.mu.Lock()
	answered := w.answered
	w.mu.Unlock()
	if !answered {
		w.ask(&a.rt.Services)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.disk
}

// workProblem returns why the work folder cannot be used, or "".
func (a *Agent) workProblem() string {
	w := &a.work
	if w.isSilent() {
		return fmt.Sprintf("%s %s does not respond", siteapi.ProblemWorkFolder, a.rt.WorkFolder)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return fmt.Sprintf("%s %s cannot be used: %v", siteapi.ProblemWorkFolder, a.rt.WorkFolder, w.err)
	}
	return ""
}

// watchWorkFolder keeps a.work up to date. The function that it returns waits for all goroutines of the agent, unless
// the work folder does not answer: calls that wait for it end only with the process.
func (a *Agent) watchWorkFolder() (wait func()) {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for gap := workCheckGap; a.rest.Sleep(ctx, gap, restingGap) == nil; {
			a.work.ask(&a.rt.Services)
			gap = workCheckGap
			if staging.IsNearlyFull(a.workSpace(), a.cfg.MinFree) {
				gap = tightCheckGap
			}
		}
	}()
	return func() {
		go func() { a.wg.Wait(); stop() }()
		for !a.work.isSilent() {
			select {
			case <-ended:
				return
			case <-time.After(time.Second):
			}
		}
	}
}

// reportWorkProblems logs a problem of the work folder and its end, and makes it the reason of the jobs that are here.
func (a *Agent) reportWorkProblems(ctx context.Context) {
	for before := ""; a.rest.Sleep(ctx, time.Second, longRestingGap) == nil; {
		problem := a.workProblem()
		switch {
		case problem == before && problem == "":
			continue
		case problem == "":
			a.logger.Info("the work directory can be used again", "folder", a.rt.WorkFolder)
		case problem != before:
			a.logger.Error("the site is not accepting new jobs, and the jobs that it already has are waiting", "problem", problem)
		}
		for _, at := range a.allAttempts() {
			at.WaitsFor(problem)
		}
		before = problem
	}
}

// warnIfSilent logs a warning if the work folder does not answer before done is called.
func (a *Agent) warnIfSilent() (done func() bool) {
	return time.AfterFunc(workSilence, func() {
		a.logger.Error("the work directory does not respond; the agent will start as soon as it does", "folder", a.cfg.Work)
	}).Stop
}
