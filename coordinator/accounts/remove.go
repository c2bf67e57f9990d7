package accounts

import (
	"context"
	"fmt"
	"math"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

var removableKinds = map[string]command.Remove_Kind{
	"user": command.Remove_USER, "site": command.Remove_SITE, "definition": command.Remove_DEFINITION,
}

// Remove ends a "user", a "site" or a "definition" for ever. Its jobs stay, and its name is never free again. It fails
// with command.ErrInvalid while jobs need it.
func (s *Service) Remove(ctx context.Context, p auth.Principal, kind, name string) error {
	if _, err := s.read(ctx, p, auth.Remove, auth.Cluster); err != nil {
		return err
	}
	body := &command.Remove{Kind: removableKinds[kind], Name: name}
	err := s.cfg.State.View(func(v *state.View) error {
		switch body.Kind {
		case command.Remove_USER:
			if name == p.Name {
				return fmt.Errorf("%w: you cannot remove yourself; ask another operator", command.ErrInvalid)
			}
			return nil
		case command.Remove_SITE:
			return s.checkSiteIsIdle(v, name)
		case command.Remove_DEFINITION:
			return s.checkNoneIsQueued(v, name)
		}
		return fmt.Errorf("%w: unknown kind %.40q; the kinds are user, site and definition", command.ErrInvalid, kind)
	})
	if err != nil {
		return err
	}
	return s.propose(ctx, p, body)
}

func (s *Service) checkSiteIsIdle(v *state.View, name string) error {
	site, err := v.Site(name)
	if jobs := len(s.cfg.State.OpenAttempts(name)); err == nil && site.RevokedUs == 0 && jobs > 0 {
		return fmt.Errorf("%w: %s still has %d jobs; drain the site and wait for them, or revoke the site first "+
			"to abandon them",
			command.ErrInvalid, name, jobs)
	}
	return nil // the command finds an unknown name
}

func (s *Service) checkNoneIsQueued(v *state.View, name string) error {
	if d, err := v.Definition(name, ""); err == nil { // it can be an alias
		name = d.Name
	}
	if slices.ContainsFunc(s.cfg.State.Queued(0, math.MaxInt), func(j *state.ActiveJob) bool { return j.Definition == name }) {
		return fmt.Errorf("%w: jobs of %s are queued; wait for them, or abort them first", command.ErrInvalid, name)
	}
	return nil
}
