package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"consort/agent"
	"consort/shared/userapi"
)

// measureStudy measures the record of a job that has gathered a sweep, for two sizes of that sweep.
func measureStudy(ctx context.Context, b *bench) (err error) {
	rows := choose(b.quick, 100, 1_000)
	few, many := &sweepBench{bench: b, rows: rows}, &sweepBench{bench: b, rows: 10 * rows}
	last := map[*sweepBench]string{}
	for _, s := range []*sweepBench{few, many} {
		if err := s.start(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.stop()) }()
		if last[s], err = s.completeStudy(ctx); err != nil {
			return err
		}
	}
	for range choose(b.quick, 1, 3) {
		if err := errors.Join(few.measureRecord(ctx, last[few]), many.measureRecord(ctx, last[many])); err != nil {
			return err
		}
	}
	many.compareWith(few)
	return nil
}

// completeStudy returns the gathering job. Each row runs, because equal results would need less memory.
func (s *sweepBench) completeStudy(ctx context.Context) (job string, err error) {
	site, err := s.bench.startAgent(ctx, s.server, "point step", agent.Batch{System: "local", Slots: 8, Cores: 8})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, site.stop()) }()
	each := []userapi.Each{{Name: "a", Text: fmt.Sprint("1..", s.rows)}}
	if err := s.submitSweep(ctx, userapi.SubmitSweep{Name: "full", Definition: "point", Each: each}); err != nil {
		return "", err
	}
	last, err := s.submit(ctx, "step", false, "earlier=sweep:full/fit")
	if err != nil {
		return "", err
	}
	return last.ID, errors.Join(s.waitSweep(ctx, "full", time.Second), s.waitCompleted(ctx, last))
}

func (s *sweepBench) measureRecord(ctx context.Context, job string) error {
	crate := filepath.Join(s.dir, "study.zip")
	export := []string{"prov", "export", job, "--format=rocrate", "--depth=all", "--data", "--yes", "--replace", "--to", crate}
	err := errors.Join(
		s.measureFirst(ctx, "prov show", func() error { return s.runClient(ctx, "prov", "show", job) }),
		s.measureFirst(ctx, "prov export", func() error { return s.runClient(ctx, export...) }))
	took, checkErr := timed(func() error { return s.runClient(ctx, "reproduce", "--check", crate) })
	s.times.add("reproduce --check", took)
	return errors.Join(err, checkErr)
}

// runClient also measures the peak of its memory. That of wait4 would include the memory of this process.
func (s *sweepBench) runClient(ctx context.Context, args ...string) error {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, s.cmd.Path, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "CONSORT_SERVER="+s.url(), "CONSORT_TOKEN="+s.token), &messages
	if err := cmd.Start(); err != nil {
		return err
	}
	var peakKiB int64
	for status := fmt.Sprintf("/proc/%d/status", cmd.Process.Pid); ; time.Sleep(2 * time.Millisecond) {
		now, err := strconv.ParseInt(strings.TrimSuffix(field(status, "VmHWM"), " kB"), 10, 64)
		if err != nil { // it has ended
			break
		}
		peakKiB = now
	}
	s.bytes.add(args[0]+" "+args[1]+", client's peak memory", peakKiB<<10)
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("consort %s: %w: %s", args, err, &messages)
	}
	return nil
}
