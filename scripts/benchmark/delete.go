package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/shared/userapi"
)

// measureDeletion deletes all jobs of an owner except the oldest 1,000, and compares the list of the owner before and
// after that. Afterwards, the list begins with the deleted keys.
func measureDeletion(ctx context.Context, b *bench) (err error) {
	const kept = 1000
	f, err := b.newFolder(ctx, "delete")
	if err != nil {
		return err
	}
	var jobs []string
	err = f.fill(ctx, kept+choose(b.quick, 20_000, 100_000), func(i int, c *command.CreateJob) {
		ofPlainUser(i, c)
		jobs = append(jobs, c.Id)
	})
	if err != nil {
		return err
	}
	s, err := f.startCoordinator(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	before, err := measureNewest(ctx, s)
	if err != nil {
		return err
	}

	jobs, begin := jobs[kept:], time.Now()
	for part := range slices.Chunk(jobs, userapi.MaxDeletedJobs) {
		if err := s.client.DeleteJobs(ctx, part); err != nil {
			return err
		}
	}
	b.table.addFigure("delete "+count(len(jobs))+" jobs", ms(time.Since(begin)))
	if err := s.waitUntilIdle(ctx); err != nil {
		return err
	}
	b.table.addFigure("the same, until they are purged", ms(time.Since(begin)))

	after, err := measureNewest(ctx, s)
	if err == nil {
		b.table.addWithCeiling("LAST=100 after the deletion, and before", after.show(), before.show(),
			float64(before.quantile(0.5))/float64(after.quantile(0.5)))
	}
	return err
}
