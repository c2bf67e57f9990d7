package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/replica"
	"consort/shared/siteapi"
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
	return s.carryOut(ctx, p, SafeCopies, kindOf(ctx, files), func([]content.File) {})
}

// kindOf returns which limit applies to the copies of new files: the one that applied to the files themselves.
func kindOf(ctx context.Context, files []content.File) content.Kind {
	var bytes int64
	for _, f := range files {
		bytes += f.Size
	}
	arrivedIn := content.RoomOf(ctx)
	if arrivedIn == nil && bytes <= siteapi.SmallResult || arrivedIn != nil && arrivedIn.IsEssential() {
		return content.Essential
	}
	return content.Ordinary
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

// carryOut lets a number of nodes keep each file. It calls kept for the files that they have checked.
func (s *Store) carryOut(ctx context.Context, p plan, copies int, kind content.Kind, kept func([]content.File)) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(parallelBatches)
	for _, g := range p {
		for _, batch := range batches(g.files) {
			work.Go(func() error {
				err := s.keepOn(ctx, batch, g.nodes, copies, kind)
				if err == nil {
					kept(batch)
				}
				return err
			})
		}
	}
	return work.Wait()
}

// keepOn returns when a number of the nodes keep files, or all if there are fewer. It asks the next node if one fails
// or is slow.
func (s *Store) keepOn(
	ctx context.Context, files []content.File, nodes []replica.Member, copies int, kind content.Kind,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	needed, patience := min(copies, max(1, len(nodes))), expectedTime(files)
	answers, waiting := make(chan error, len(nodes)), 0
	askNext := func() {
		if len(nodes) == 0 || ctx.Err() != nil {
			return
		}
		m := nodes[0]
		nodes, waiting = nodes[1:], waiting+1
		go func() {
			defer time.AfterFunc(patience, func() { s.silence.markSlow(m.ID) }).Stop()
			answers <- s.askToKeep(ctx, m, sumsOf(files), kind)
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
	s.cfg.Logger.Warn("too few nodes accept copies of files", "error", reasons)
	if errors.Is(reasons, errFull) {
		return fmt.Errorf("%w: another coordinator has %w", content.ErrNotSafe, content.ErrDiskLow)
	}
	return fmt.Errorf("%w: no second coordinator accepts a copy", content.ErrNotSafe)
}

func expectedTime(files []content.File) time.Duration {
	total := time.Second
	for _, f := range files {
		total += timePerFile + time.Duration(float64(f.Size)/slowRate*float64(time.Second))
	}
	return total
}
