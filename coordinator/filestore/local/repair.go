package local

import (
	"context"
	"slices"
	"sync"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/replica"
	"consort/shared/retry"
)

const (
	hintsEvery = 2 * time.Second // new files are collected for this time, and fetched together
	retryEvery = 10 * time.Second
)

// Run fetches the files that this node owns and lacks, and removes those that it does not own. New files have a loop of
// their own, because a pass over all files can take days.
func (s *Store) Run(ctx context.Context) {
	defer s.stopFetches()
	var loops sync.WaitGroup
	defer loops.Wait()
	var later filestore.Hints
	loops.Go(func() { s.runPasses(ctx, &later) })

	for {
		sums, all := s.cfg.Hints.Take()
		if retry.Sleep(ctx, hintsEvery) != nil { // the commit that brings new files gets the disks first
			return
		}
		if all {
			later.AddAll()
		}
		s.repair(ctx, sums, &later)
	}
}

// runPasses looks at all files at the start, after a change of the voters, and once in a grace time. In between it
// repeats what has failed.
func (s *Store) runPasses(ctx context.Context, later *filestore.Hints) {
	var voters []replica.Member
	var passed time.Time
	for pause := hintsEvery; retry.Sleep(ctx, pause) == nil; pause = retryEvery {
		sums, all := later.Take()
		if !all && time.Since(passed) < s.cfg.Grace && slices.Equal(voters, s.voters()) {
			s.repair(ctx, sums, later)
			continue
		}
		voters = s.voters()
		if err := s.pass(ctx, voters, later); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot compare the files on this node's disk with the cluster's list of files; "+
				"will try again", "error", err)
			later.AddAll()
		}
		passed = time.Now()
	}
}

func (s *Store) pass(ctx context.Context, voters []replica.Member, later *filestore.Hints) error {
	if len(voters) < 2 {
		return nil
	}
	return s.cfg.Records.EachPage(ctx, func(page []content.File) error {
		s.repair(ctx, sumsOf(page), later)
		return s.removeSurplus(ctx, page, voters)
	})
}

// repair fetches those of the files that this node owns and lacks. It adds to later what it cannot get.
func (s *Store) repair(ctx context.Context, sums []string, later *filestore.Hints) {
	if len(sums) == 0 || len(s.cfg.Replica.Others()) == 0 {
		return
	}
	voters := s.voters()
	var lacking []content.File
	for _, sum := range sums {
		if _, err := s.cfg.Disk.Stat(sum); err == nil {
			continue
		}
		if file, used := s.cfg.Records.Used(sum); !used || !s.owns(sum, voters) {
			continue
		} else if s.cfg.Disk.CheckRoom(max(1, file.Size)) != nil { // so that it holds up no smaller file
			later.Add(sum)
		} else {
			lacking = append(lacking, file)
		}
	}
	for _, batch := range batches(lacking) {
		if ctx.Err() != nil {
			return
		}
		for sum, err := range s.keep(ctx, sumsOf(batch), origin{}) {
			s.cfg.Logger.Debug("cannot copy a missing file from another node; will try again", "file", sum, "error", err)
			later.Add(sum)
		}
	}
}

// removeSurplus removes those of the files that this node does not own, after all owners have checked their copies.
// That renews the copies, and new files are not removed. So two nodes that disagree about the owners cannot each rely on
// the other and both remove the file.
func (s *Store) removeSurplus(ctx context.Context, files []content.File, voters []replica.Member) error {
	storedBefore := s.cfg.WallClock().Add(-s.cfg.Grace)
	var surplus []string
	byOwner := map[replica.Member][]content.File{}
	for _, f := range files {
		if s.owns(f.SHA256, voters) {
			continue
		}
		if _, err := s.cfg.Disk.Stat(f.SHA256); err == nil {
			surplus = append(surplus, f.SHA256)
			for _, m := range s.owners(f.SHA256, voters) {
				byOwner[m] = append(byOwner[m], f)
			}
		}
	}
	for m, owned := range byOwner {
		for _, batch := range batches(owned) {
			if sums := sumsOf(batch); s.askToKeep(ctx, m, sums, content.Ordinary) != nil {
				surplus = slices.DeleteFunc(surplus, func(sum string) bool { return slices.Contains(sums, sum) })
			}
		}
	}
	for _, sum := range surplus {
		if _, err := s.cfg.Disk.RemoveUnused(ctx, sum, storedBefore); err != nil {
			return err
		}
	}
	return nil
}
