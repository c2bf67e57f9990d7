package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/userapi"
)

// slots is the number of slots of the site in measurePace.
const slots = 64

// firstRelease is the commit with which measurePace compares the programs.
const firstRelease = "a8c13768"

// pace is what some jobs took.
type pace struct{ elapsed, own, ofJobs time.Duration }

// measurePace measures how many short jobs per second a site with many slots completes. The programs and those of the
// first release take turns, because the speed of a shared machine changes.
func measurePace(ctx context.Context, b *bench) error {
	release := *b
	var err error
	if release.bin, err = filepath.Abs(filepath.Join(".cache", "bench-"+firstRelease)); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "scripts/build-release", firstRelease, release.bin).CombinedOutput(); err != nil {
		return fmt.Errorf("build commit %s: %w\n%s", firstRelease, err, out)
	}

	turns, perTurn := choose(b.quick, 3, 5), choose(b.quick, 200, 1000)
	var got, old pace
	for range turns {
		if err := errors.Join(old.add(ctx, &release, perTurn), got.add(ctx, b, perTurn)); err != nil {
			return err
		}
	}

	jobs := turns * perTurn
	perSecond := func(p pace) string { return rate(float64(jobs) / p.elapsed.Seconds()) }
	b.table.addWithCeiling(fmt.Sprintf("jobs completed, %d slots; against %s", slots, firstRelease),
		fmt.Sprintf("%s (%d jobs)", perSecond(got), jobs), perSecond(old), old.elapsed.Seconds()/got.elapsed.Seconds(), 1.3)
	perJob := func(d time.Duration) string { return ms(d / time.Duration(jobs)) }
	b.table.add(row{figure: "CPU of coordinator and agent per job", value: perJob(got.own), ceiling: perJob(old.own)})
	b.table.add(row{figure: "CPU of the job's own processes", value: perJob(got.ofJobs), ceiling: perJob(old.ofJobs)})
	return nil
}

// add runs jobs on a new server, and adds what they took.
func (p *pace) add(ctx context.Context, b *bench, jobs int) error {
	s, err := b.startManySlots("pace")
	if err != nil {
		return err
	}
	own, ofJobs := s.cpu()
	elapsed, err := runJobs(ctx, s, jobs)
	ownNow, ofJobsNow := s.cpu()
	*p = pace{p.elapsed + elapsed, p.own + ownNow - own, p.ofJobs + ofJobsNow - ofJobs}
	return errors.Join(err, s.stop())
}

// startManySlots starts a coordinator and a site with many slots.
func (b *bench) startManySlots(name string) (*server, error) {
	dir, err := b.scratch(name)
	if err != nil {
		return nil, err
	}
	s, err := b.dev(dir) // enrols the site
	if err != nil {
		return nil, err
	}
	if err := s.stop(); err != nil {
		return nil, err
	}
	if err := setSlots(filepath.Join(dir, "agent", "agent.toml")); err != nil {
		return nil, err
	}
	return b.dev(dir)
}

var batchTable = regexp.MustCompile(`(?m)^\[batch\]$`)

// setSlots configures many slots for the site, even if the machine has few cores.
func setSlots(agentToml string) error {
	text, err := os.ReadFile(agentToml)
	if err != nil {
		return err
	}
	wide := batchTable.ReplaceAll(text,
		fmt.Appendf(nil, "[batch]\nslots = %d\ncores = %d\nmemory = '%d GiB'", slots, slots, slots))
	return os.WriteFile(agentToml, wide, 0o600)
}

// runJobs runs jobs and returns the time from the first creation to the last end.
func runJobs(ctx context.Context, s *server, jobs int) (time.Duration, error) {
	refs := make([]userapi.Ref, jobs)
	begin := time.Now()
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(slots)
	for i := range refs {
		g.Go(func() (err error) {
			refs[i], err = s.submit(gctx, "probe", false)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return 0, err
	}

	for _, job := range refs {
		if err := s.waitCompleted(ctx, job); err != nil {
			return 0, err
		}
	}
	return time.Since(begin), nil
}
