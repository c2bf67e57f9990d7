package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"consort/agent/readwatch"
)

const (
	watchedDirs = 100
	filesPerDir = 1000
)

// readingJobs read the files that their input names, and print the seconds that this has taken.
var readingJobs = []struct {
	name    string
	command []string
}{
	{"Python", []string{"python3", "-c", `import sys, time
names = sys.stdin.read().split()
start = time.perf_counter()
for name in names:
    with open(name) as file:
        file.read()
print(time.perf_counter() - start)`}},
	{"cat", []string{"bash", "-ec", "TIMEFORMAT=%R; time xargs cat >/dev/null"}},
}

// watchedAttempt is the directory of an attempt, as far as the watcher knows it.
type watchedAttempt struct {
	program, dir string
	read         []string // all given files but neverOpened
	list         *readwatch.List
	peakMemory   int64
}

const neverOpened = "work/unused"

// measureWatcher runs the watcher as the wrapper does. Whole jobs would mostly measure the copying of their files.
func measureWatcher(ctx context.Context, b *bench) error {
	a, err := b.newWatchedAttempt()
	if err != nil {
		return err
	}

	for _, job := range readingJobs {
		for _, cores := range []struct {
			name string
			pin  []string
		}{{"all cores", nil}, {"one core", []string{"taskset", "-c", "0"}}} {
			with, without, err := a.timeInTurns(ctx, choose(b.quick, 7, 21), cores.pin, job.command)
			if err != nil {
				return err
			}
			figure := fmt.Sprintf("%s reads 100,000 files, %s", job.name, cores.name)
			addMultiple(&b.table, figure+", median; ceiling: no watcher", with.quantile(0.5), without.quantile(0.5), ms)
			addMultiple(&b.table, figure+", fastest", with.quantile(0), without.quantile(0), ms)
		}
	}
	b.table.addFigure("the watcher's peak memory", mib(a.peakMemory))
	return nil
}

func (b *bench) newWatchedAttempt() (*watchedAttempt, error) {
	dir, err := b.scratch("watcher")
	if err != nil {
		return nil, err
	}
	a := &watchedAttempt{program: filepath.Join(b.bin, "consort-agent"), dir: dir}
	for i := range watchedDirs * filesPerDir {
		a.read = append(a.read, fmt.Sprintf("work/night-%03d/star-%06d.txt", i/filesPerDir, i))
	}
	given := append(slices.Clone(a.read), neverOpened)
	a.list = readwatch.NewList(given)

	files := map[string][]byte{"meta/" + readwatch.ListFile: a.list.Encode()}
	content := []byte(strings.Repeat("0.1234567\n", 100))
	for _, name := range given {
		files[name] = content
	}
	for name, data := range files {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, data, 0o600)); err != nil {
			return nil, err
		}
	}
	syscall.Sync() // so that no measurement competes with the writing of these files

	// The report is larger than a pipe. So the watcher stays until it is read, and its memory can be measured at its end.
	return a, syscall.Mkfifo(a.reportFile(), 0o600)
}

func (a *watchedAttempt) reportFile() string {
	return filepath.Join(a.dir, "meta", readwatch.ReportFile)
}

// timeInTurns runs a job with and without the watcher. pin begins the commands of both.
func (a *watchedAttempt) timeInTurns(ctx context.Context, rounds int, pin, job []string) (with, without times, err error) {
	job = slices.Concat(pin, job)
	if _, err := a.runJob(ctx, job); err != nil { // only the first read sets the access times
		return nil, nil, err
	}

	for range rounds {
		watched, err := a.runWatched(ctx, pin, job)
		if err != nil {
			return nil, nil, err
		}
		alone, err := a.runJob(ctx, job)
		if err != nil {
			return nil, nil, err
		}
		with, without = append(with, watched), append(without, alone)
	}
	return with, without, nil
}

func (a *watchedAttempt) runJob(ctx context.Context, job []string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, job[0], job[1:]...)
	cmd.Dir, cmd.Stdin = a.dir, strings.NewReader(strings.Join(a.read, "\n"))
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("%s: %w: %s", job[0], err, out)
	}
	return time.ParseDuration(strings.TrimSpace(string(out)) + "s")
}

// runWatched follows agent/batch/readwatch.sh.
func (a *watchedAttempt) runWatched(ctx context.Context, pin, job []string) (time.Duration, error) {
	words := slices.Concat(pin, []string{
		"env", "-i", "GOMAXPROCS=1", a.program, readwatch.Command, filepath.Join(a.dir, "meta"), strconv.Itoa(os.Getpid()),
	})
	watcher := exec.CommandContext(ctx, words[0], words[1:]...)
	watcher.Stderr = os.Stderr
	out, err := watcher.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := watcher.Start(); err != nil {
		return 0, err
	}
	defer func() {
		_ = watcher.Process.Kill()
		_ = watcher.Wait()
	}()

	ready := time.AfterFunc(time.Minute, func() { _ = watcher.Process.Kill() }) // one that gives up waits at the pipe
	var pid, request int
	_, err = fmt.Fscan(out, &pid, &request)
	ready.Stop()
	if err != nil {
		return 0, fmt.Errorf("the watcher did not start: %w", err)
	}

	took, err := a.runJob(ctx, job)
	if err != nil {
		return 0, err
	}
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/fd/%d", pid, request), []byte("\n"), 0); err != nil {
		return 0, err
	}
	return took, a.checkReport(pid)
}

// checkReport also notes the watcher's memory.
func (a *watchedAttempt) checkReport(pid int) error {
	pipe, err := os.Open(a.reportFile())
	if err != nil {
		return err
	}
	defer pipe.Close()
	peak := field(fmt.Sprintf("/proc/%d/status", pid), "VmHWM")
	data, err := io.ReadAll(pipe)
	if err != nil {
		return err
	}

	report, problem := a.list.ParseReport(data)
	if problem != "" {
		return errors.New(problem)
	}
	for _, name := range a.read {
		if use := report.Use(name); use != readwatch.Read {
			return fmt.Errorf("%s was read, but the watcher reports %q", name, use)
		}
	}
	if use := report.Use(neverOpened); use != readwatch.Unopened {
		return fmt.Errorf("nobody opened %s, but the watcher reports %q", neverOpened, use)
	}

	kib, err := strconv.ParseInt(strings.TrimSuffix(peak, " kB"), 10, 64)
	a.peakMemory = max(a.peakMemory, kib<<10)
	return err
}
