package environment

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"

	"consort/agent/batch"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// RemoveUnwanted stops the installations for which no attempt waits any more, because their jobs were aborted or have
// moved. It removes each one when its batch job has ended. If ctx ends first, a later call continues. It also removes the
// environments that were extended.
func (s *Store) RemoveUnwanted(ctx context.Context, f Folder) {
	all, _ := f.List("") // the attempts report an error
	var removals sync.WaitGroup
	for _, in := range all {
		if in.State == siteapi.Installing && s.giveUp(f, in.Name) {
			removals.Go(func() {
				defer s.unwanted.Delete(in.Name)
				s.cancelAndRemove(ctx, f, in.Name)
			})
		}
		if slices.ContainsFunc(all, in.isExtendedBy) {
			_ = f.Remove(in.Name) // a job may still use it
		}
	}
	removals.Wait()
	s.Refresh(f)
}

// isExtendedBy reports whether wheels were added to the code of an environment, and no job has asked for that since. Its
// folders then take room for nothing: all its layers stay, so it can be linked again without a batch job.
func (in *Installation) isExtendedBy(later Installation) bool {
	code, _, _ := strings.Cut(in.Code, "@")
	areComplete := in.State == siteapi.Installed && later.State == siteapi.Installed && in.Name != later.Name
	isOfCode := strings.HasPrefix(later.Code, code+"@") && in.Base != "" && in.Base == later.Base
	isLacking := func(wheel string) bool { return !slices.Contains(later.Wheels, wheel) }
	return areComplete && isOfCode && later.Began.After(in.Used) && !slices.ContainsFunc(in.Wheels, isLacking)
}

// giveUp reports whether nobody wants an unfinished installation. Then no attempt continues it from now on.
func (s *Store) giveUp(f Folder, name string) bool {
	in, err := f.read(name)
	if err != nil {
		return false
	}
	t := s.turnOf(in.ID + in.Policy)
	select {
	case t.held <- struct{}{}:
		defer func() { <-t.held }()
	default:
		return false
	}

	in, err = f.read(name) // it may have been completed meanwhile
	users, usersErr := f.Users()
	if err != nil || usersErr != nil || in.State != siteapi.Installing || t.waiting.Load() > 0 || users[name] > 0 {
		return false
	}
	_, isBeingStopped := s.unwanted.LoadOrStore(name, true)
	return !isBeingStopped
}

func (s *Store) cancelAndRemove(ctx context.Context, f Folder, name string) {
	in, err := f.read(name)
	if err != nil {
		return
	}
	if ids.ValidJob(in.Job) {
		r := Request{Folder: f, Code: in.Code}
		job, changed := s.watch(r.spec(&in), batch.Ref{Submitted: in.Began})
		defer job.Close()
		job.Cancel()
		for !job.Verdict().Record.Ended {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	}
	s.removeUnfinished(f, &in)
}

func (s *Store) removeUnfinished(f Folder, in *Installation) {
	if err := errors.Join(os.RemoveAll(f.record(in.Name)), f.removeWork(in)); err != nil {
		s.Logger.Warn("cannot remove an unfinished environment", "error", err)
	}
}
