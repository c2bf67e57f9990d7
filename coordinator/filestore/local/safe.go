package local

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/replica"
)

const (
	parallelBatches = 4
	slowRate        = 20 << 20 // bytes per second; if a node fetches more slowly, one more is asked
)

// MakeSafe lets two voters keep each file: those that have it, and then the first by rank that can.
func (s *Store) MakeSafe(ctx context.Context, files []content.File) error {
	voters := s.voters()
	alone := len(voters) == 1 && voters[0].ID == s.cfg.Node
	p := plan{}
	var elsewhere []content.File
	for _, f := range files {
		if _, err := s.cfg.Disk.Stat(f.SHA256); err != nil {
			elsewhere = append(elsewhere, f)
		} else if !alone {
			p.add(f, s.order(f.SHA256, voters, s.cfg.Node))
		}
	}
	for page := range slices.Chunk(elsewhere, filestore.PageSize) {
		found := s.search(ctx, sumsOf(page), SafeCopies)
		for i, f := range page {
			switch {
			case len(found.holders[i]) > 0:
				p.add(f, s.order(f.SHA256, voters, found.holders[i]...))
			case len(found.silent) > 0:
				return errAway
			default:
				return fmt.Errorf("%s: %w", f.SHA256, content.ErrNotFound)
			}
		}
	}
	return s.carryOut(ctx, p)
}

// Release makes all files safe without a node. If a single node remains, it checks its copies. If the leaving node does
// not answer, one other copy is enough: the repair makes more after the removal.
func (s *Store) Release(ctx context.Context, node string) error {
	remaining := slices.DeleteFunc(s.voters(), func(m replica.Member) bool { return m.ID == node })
	onlyThere := 0
	err := s.cfg.Records.EachPage(ctx, func(page []content.File) error {
		found, p := s.search(ctx, sumsOf(page), math.MaxInt), plan{}
		for i, holders := range found.holders {
			if len(holders) == 0 && slices.Contains(found.silent, node) {
				onlyThere++
			}
			if slices.Contains(holders, node) && len(holders)-1 < SafeCopies {
				p.add(page[i], s.order(page[i].SHA256, remaining, holders...))
			}
		}
		return s.carryOut(ctx, p)
	})
	if err == nil && onlyThere > 0 {
		err = fmt.Errorf("it does not answer, and may have the last copy of %d of the files", onlyThere)
	}
	return err
}

// plan has groups of files for which the same nodes are asked first.
type plan map[string]*group

type group struct {
	files []content.File
	nodes []replica.Member // in the order in which they are asked
}

func (p plan) add(file content.File, nodes []replica.Member) {
	key := fmt.Sprint(nodes[:min(SafeCopies, len(nodes))])
	if p[key] == nil {
		p[key] = &group{nodes: nodes}
	}
	p[key].files = append(p[key].files, file)
}

func (s *Store) carryOut(ctx context.Context, p plan) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(parallelBatches)
	for _, g := range p {
		for _, batch := range batches(g.files) {
			work.Go(func() error { return s.keepOnTwo(ctx, batch, g.nodes) })
		}
	}
	return work.Wait()
}

// keepOnTwo returns when two of the nodes keep files, or the only one. It asks the next node if one fails or is slow.
func (s *Store) keepOnTwo(ctx context.Context, files []content.File, nodes []replica.Member) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	needed, patience := min(SafeCopies, max(1, len(nodes))), expectedTime(files)
	answers, waiting := make(chan error, len(nodes)), 0
	askNext := func() {
		if len(nodes) == 0 || ctx.Err() != nil {
			return
		}
		m := nodes[0]
		nodes, waiting = nodes[1:], waiting+1
		go func() {
			defer time.AfterFunc(patience, func() { s.silence.markSlow(m.ID) }).Stop()
			answers <- s.askToKeep(ctx, m, sumsOf(files))
		}()
	}
	for range needed {
		askNext()
	}

	var errs []error
	for needed > 0 && waiting > 0 {
		select {
		case <-time.After(patience):
			askNext()
		case err := <-answers:
			if waiting--; err == nil {
				needed--
				continue
			}
			errs = append(errs, err)
			askNext()
		}
	}
	if needed > 0 {
		return s.notSafe(ctx, errors.Join(errs...))
	}
	return nil
}

// notSafe logs the reasons, which have addresses of nodes, and returns an error for users.
func (s *Store) notSafe(ctx context.Context, reasons error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s.cfg.Logger.Warn("too few nodes take copies of files", "error", reasons)
	if errors.Is(reasons, errFull) {
		return fmt.Errorf("%w: another coordinator has %w", content.ErrNotSafe, content.ErrDiskLow)
	}
	return fmt.Errorf("%w: no second coordinator takes a copy", content.ErrNotSafe)
}

func expectedTime(files []content.File) time.Duration {
	total := time.Second
	for _, f := range files {
		total += timePerFile + time.Duration(float64(f.Size)/slowRate*float64(time.Second))
	}
	return total
}
