package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"consort/agent/status"
	"consort/shared/retry"
)

// centreSettings give Slurm 24.11, with its limit on the rate of requests.
var centreSettings = []string{"SUITE=trixie", "EXTRA=SlurmctldParameters=rl_enable"}

// slurmCommand matches the start of one of Slurm's commands in the output of strace.
var slurmCommand = regexp.MustCompile(
	`execve\("[^"]*/(sinfo|scontrol|squeue|sacct|sacctmgr|sstat|scrontab|sbatch|scancel)"`)

// measureRestingAgent measures what a personal agent costs the centre after its last job has ended.
func measureRestingAgent(ctx context.Context, b *bench) (err error) {
	t := &trial{bench: b, work: work{rows: 1}, isPersonal: true}
	t.sites = []sitePlan{{name: "own", cores: 4, settings: centreSettings}}
	defer func() { err = errors.Join(err, t.tearDown()) }()
	if err := t.setUp(ctx); err != nil {
		return err
	}
	first, err := t.timeJob(ctx)
	if err != nil {
		return err
	}
	if err := retry.Sleep(ctx, settleTime); err != nil {
		return err
	}

	home := filepath.Join(t.dir, "own")
	pid, err := personalAgentIn(home)
	if err != nil {
		return err
	}

	// Tracing stops the agent at each call, so the wake-ups are counted before.
	period := choose(b.quick, time.Minute, 5*time.Minute)
	before := countWakeUps(pid)
	if err := retry.Sleep(ctx, period); err != nil {
		return err
	}
	wakeUps := float64(countWakeUps(pid)-before) / period.Seconds()

	calls, err := traceCalls(ctx, pid, period, filepath.Join(t.dir, "calls"))
	if err != nil {
		return err
	}
	fileCalls := float64(countFileCalls(calls, home)) / period.Minutes()
	commands := len(slurmCommand.FindAllString(calls, -1))
	figure := fmt.Sprintf("personal agent without jobs: Slurm commands in %v min", period.Minutes())
	b.table.addFigure(figure, count(commands))
	b.table.addFigure("its file calls a minute", fmt.Sprintf("%.0f", fileCalls))
	b.table.addFigure("its wake-ups a second", fmt.Sprintf("%.1f", wakeUps))

	next, err := t.timeJob(ctx)
	if err == nil {
		addMultiple(&b.table, "consort run after that, against the agent's first job", next, first, seconds)
	}
	return err
}

func (t *trial) timeJob(ctx context.Context) (time.Duration, error) {
	begun := time.Now()
	err := t.submitAndWait(ctx)
	return time.Since(begun), err
}

// personalAgentIn returns the process id of the personal agent in a home directory.
func personalAgentIn(home string) (pid int, _ error) {
	states, _ := filepath.Glob(filepath.Join(home, ".consort", "*", "*", "state")) // the pattern is valid
	if len(states) != 1 {
		return 0, fmt.Errorf("%s has %d state directories, want 1", home, len(states))
	}
	s, err := status.Read(states[0])
	if err != nil {
		return 0, err
	}
	return s.PID, nil
}

// countWakeUps returns how often the threads of a process have gone to sleep.
func countWakeUps(pid int) (sum int) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, file := range threads {
		n, _ := strconv.Atoi(field(file, "voluntary_ctxt_switches")) // the thread may have ended
		sum += n
	}
	return sum
}

// traceCalls returns the system calls of a process and its children during some time, with the paths of descriptors.
func traceCalls(ctx context.Context, pid int, period time.Duration, file string) (string, error) {
	tracing, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	cmd := exec.CommandContext(tracing, "strace", "-f", "-y", "-e", "trace=%file,%desc,%%statfs", "-o", file,
		"-p", strconv.Itoa(pid))
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }

	out, err := cmd.CombinedOutput()
	if tracing.Err() == nil {
		return "", errors.Join(fmt.Errorf("strace has ended early: %s", out), err)
	}
	calls, err := os.ReadFile(file)
	return string(calls), errors.Join(err, ctx.Err())
}

// countFileCalls counts the calls for files below a directory, without those that no file server would notice.
func countFileCalls(calls, dir string) (n int) {
	notCounted := regexp.MustCompile(`^\d+ +(fcntl\(|epoll_ctl\(|execve\(|<\.\.\. )`)
	for line := range strings.Lines(calls) {
		line = strings.ReplaceAll(line, "AT_FDCWD<"+dir, "")
		if strings.Contains(line, dir) && !notCounted.MatchString(line) {
			n++
		}
	}
	return n
}
