package jobs

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

// Days for which a link to a job is valid.
const (
	DefaultLinkDays = 30
	MaxLinkDays     = 366
)

// ShareChange has users and groups that get or lose the right to read a job. New ones must exist: a name with a
// typing error could later belong to somebody else. So users can find out who else has an account.
type ShareChange struct {
	AddUsers, AddGroups, RemoveUsers, RemoveGroups []string
}

// Sharing returns who can read a job besides its owner. Only those who may change that can see it.
func (s *Service) Sharing(ctx context.Context, p auth.Principal, id string) (*state.Sharing, error) {
	j, err := s.Head(ctx, p, "", id)
	if errors.Is(err, auth.ErrForbidden) {
		return nil, command.ErrNotFound // p must not know that it exists
	}
	if err != nil {
		return nil, err
	}
	if err := s.cfg.Guard.Allow(p, auth.ShareJob, auth.Job(j)); err != nil {
		return nil, err
	}
	if j.Sharing == nil {
		return new(state.Sharing), nil
	}

	sharing := proto.CloneOf(j.Sharing)
	for _, link := range sharing.Links {
		link.Transfers = s.cfg.Guard.AllowsTransfers(link)
	}
	return sharing, nil
}

// Share changes who can read a job. It takes effect at once, also for requests that are open.
func (s *Service) Share(ctx context.Context, p auth.Principal, id string, c ShareChange) error {
	if _, err := s.Sharing(ctx, p, id); err != nil {
		return err
	}
	for _, r := range (&state.Sharing{Users: c.AddUsers, Groups: c.AddGroups}).Readers() {
		if !s.cfg.Guard.HasAccount(r) {
			return fmt.Errorf("%w: there is no %s %.150q", command.ErrInvalid, r.Kind(), r.Name)
		}
	}
	return s.changeSharing(ctx, p, id, &command.ShareJob{
		Id: id, AddUsers: c.AddUsers, AddGroups: c.AddGroups, RemoveUsers: c.RemoveUsers, RemoveGroups: c.RemoveGroups,
	})
}

func (s *Service) changeSharing(ctx context.Context, p auth.Principal, id string, body proto.Message) error {
	if _, err := s.Sharing(ctx, p, id); err != nil {
		return err
	}
	_, err := command.Do(ctx, s.cfg.Log, p.Command(body))
	return err
}

// AddLink adds a link with which everybody can read a job, and returns its record and its secret. Only the hash of the
// secret is stored. 0 days are DefaultLinkDays. With transfers, its visitors can have results sent that stay at a site.
func (s *Service) AddLink(
	ctx context.Context, p auth.Principal, id string, days int, transfers bool,
) (link *state.Link, secret string, err error) {
	if days == 0 {
		days = DefaultLinkDays
	}
	if days < 0 || days > MaxLinkDays {
		return nil, "", fmt.Errorf("%w: a link can be valid for 1 to %d days", command.ErrInvalid, MaxLinkDays)
	}
	if err := s.checkLinkWorks(ctx, p, id); err != nil {
		return nil, "", err
	}
	name := rand.Text()[:10]
	secret = name + rand.Text() // so the owner sees which link an address is
	sum := sha256.Sum256([]byte(secret))
	link = &state.Link{
		Id: strings.ToLower(name), Sha256: sum[:], Transfers: transfers,
		ExpiresUs: s.cfg.WallClock().AddDate(0, 0, days).UnixMicro(),
	}
	return link, secret, s.changeSharing(ctx, p, id, &command.AddLink{
		Job: id, Id: link.Id, Sha256: link.Sha256, ExpiresUs: link.ExpiresUs, Transfers: transfers,
	})
}

// checkLinkWorks refuses a link that would open nothing, because the job's owner is disabled or removed.
func (s *Service) checkLinkWorks(ctx context.Context, p auth.Principal, id string) error {
	if _, err := s.Sharing(ctx, p, id); err != nil {
		return err
	}
	j, err := s.Head(ctx, p, "", id)
	if err != nil {
		return err
	}
	const advice = "share the job with users or groups instead"
	switch owner := s.cfg.Accounts.User(j.Owner); {
	case owner.GetRemovedUs() > 0:
		return fmt.Errorf("%w: links to the jobs of %s do not work, because this user was removed; %s",
			command.ErrInvalid, j.Owner, advice)
	case owner.GetDisabled():
		return fmt.Errorf("%w: links to the jobs of %s do not work while this user is disabled; enable the user, or %s",
			command.ErrInvalid, j.Owner, advice)
	}
	return nil
}

// RevokeLink ends a link at once.
func (s *Service) RevokeLink(ctx context.Context, p auth.Principal, id, link string) error {
	return s.changeSharing(ctx, p, id, &command.RevokeLink{Job: id, Id: link})
}
