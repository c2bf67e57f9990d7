package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/userapi"
)

// inFlight is the number of concurrent commands that fill a data folder.
const inFlight = 500

// folder is a data folder that is filled with jobs while no coordinator runs.
type folder struct {
	bench *bench
	dir   string
	probe *userapi.Definition
	jobs  int
}

func (b *bench) newFolder(ctx context.Context, name string) (*folder, error) {
	dir, err := b.scratch(name)
	if err != nil {
		return nil, err
	}
	s, err := b.dev(dir) // creates the cluster and publishes definitions
	if err != nil {
		return nil, err
	}
	probe, err := s.client.Definition(ctx, "probe")
	return &folder{bench: b, dir: dir, probe: probe}, errors.Join(err, s.stop())
}

// plainUser is the name and the token of a user who sees only the own jobs.
const plainUser = "plain-user"

func ofPlainUser(_ int, c *command.CreateJob) { c.Owner = plainUser }

// fill creates jobs until the folder has so many, and aborts every second one. change is called for each, in turn.
func (f *folder) fill(ctx context.Context, jobs int, change func(i int, c *command.CreateJob)) error {
	e, err := openEngine(ctx, filepath.Join(f.dir, "coordinator"))
	if err != nil {
		return err
	}
	begin := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(inFlight)
	for i := f.jobs; i < jobs && ctx.Err() == nil; i++ {
		c := createProbe(f.probe.Version, f.probe.Digest)
		change(i, c.GetCreateJob())
		g.Go(func() error {
			if err := e.propose(ctx, c); err != nil || i%2 == 0 {
				return err
			}
			return e.propose(ctx, command.New(c.GetCreateJob().Owner, &command.AbortJob{Id: c.GetCreateJob().Id}))
		})
	}
	if err := errors.Join(ctx.Err(), g.Wait(), e.close()); err != nil {
		return err
	}

	f.bench.table.addFigure(fmt.Sprintf("filling up to %s jobs", count(jobs)),
		rate(float64(jobs-f.jobs)*1.5/time.Since(begin).Seconds())+" commands")
	f.jobs = jobs
	return nil
}

// startCoordinator starts "consort coordinator", where callers see only their own jobs, and waits until it is idle.
func (f *folder) startCoordinator(ctx context.Context) (*server, error) {
	s, err := f.bench.coordinator(f.dir, auth.HashToken(operator))
	if err != nil {
		return nil, err
	}
	if err := s.waitUntilIdle(ctx); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}
