package accounts

import (
	"context"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/study"
)

// usedJobs is how many jobs Usage returns of each kind, however many the user has.
const usedJobs = 10

// Usage is an account with the jobs that matter for its space.
type Usage struct {
	*Account
	Largest  []*state.Job // with the largest files
	Expiring []*state.Job // whose files are deleted next
}

// Usage returns what uses the space of a user, and what expires next; an empty name is anonymous. Users can read their
// own one.
func (s *Service) Usage(ctx context.Context, p auth.Principal, name string) (*Usage, error) {
	if name != p.Owner() {
		if err := s.cfg.Guard.Allow(p, auth.ListAllJobs, auth.Cluster); err != nil {
			return nil, err
		}
	} else if err := s.cfg.Guard.Allow(p, auth.ReadOwnAccount, auth.Cluster); err != nil {
		return nil, err
	}
	account, err := s.Account(ctx, p, name)
	if err != nil {
		return nil, err
	}
	u := &Usage{Account: account}
	if s.cfg.Guard.IsGuest(p) {
		return u, nil
	}
	err = s.cfg.State.View(func(v *state.View) (err error) {
		if u.Largest, err = v.LargestJobs(name, usedJobs); err != nil {
			return err
		}
		u.Expiring, err = v.ExpiringJobs(name, usedJobs)
		return err
	})

	s.hideKeys(p, u.Largest)
	s.hideKeys(p, u.Expiring)
	return u, err
}

// hideKeys removes from the titles of jobs the keys of URLs that p may not read.
func (s *Service) hideKeys(p auth.Principal, list []*state.Job) {
	for i, j := range list {
		if s.cfg.Guard.Allow(p, auth.UseKeys, auth.Job(j)) != nil {
			list[i] = proto.CloneOf(j)
			list[i].Label = study.TitleWithoutKeys(j.Label)
			list[i].Row = study.RowWithoutKeys(j.Row, int(j.RowIndex))
		}
	}
}
