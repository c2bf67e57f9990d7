package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/shared/userapi"
)

// slots is the number of slots of the site in measurePace.
const slots = 64

// measurePace measures how many short jobs per second a site with many slots completes.
func measurePace(ctx context.Context, b *bench) error {
	s, err := b.startManySlots("pace")
	if err != nil {
		return err
	}

	jobs := choose(b.quick, 500, 2000)
	ownBefore, ofJobsBefore := s.cpu()
	elapsed, err := runJobs(ctx, s, jobs)
	if err == nil {
		own, ofJobs := s.cpu()
		b.table.addFigure(fmt.Sprintf("jobs completed, %d slots", slots),
			fmt.Sprintf("%s (%d jobs)", rate(float64(jobs)/elapsed.Seconds()), jobs))
		b.table.addFigure("CPU of coordinator and agent per job", ms((own-ownBefore)/time.Duration(jobs)))
		b.table.addFigure("CPU of the job's own processes", ms((ofJobs-ofJobsBefore)/time.Duration(jobs)))
	}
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
	if err := setSlots(filepath.Join(dir, "agent", "agent.toml"), slots); err != nil {
		return nil, err
	}
	return b.dev(dir)
}

var batchTable = regexp.MustCompile(`(?m)^\[batch\]$`)

// setSlots configures the slots of the site, even if the machine has few cores.
func setSlots(agentToml string, slots int) error {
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
