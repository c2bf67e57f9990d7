package accounts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/openid"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// SetProviderGroups stores what a login at a provider has said about the groups of the user with this identity. It does
// nothing if there is no such user. client is the address of the browser.
func (s *Service) SetProviderGroups(ctx context.Context, id openid.Identity, client string) error {
	user := s.connectedUser(id.Subject)
	if user == nil || user.RemovedUs > 0 {
		return nil
	}
	if id.Groups.Problem != "" {
		s.cfg.Logger.WarnContext(ctx, "cannot read a user's groups from a login by OpenID Connect", "user", user.Name,
			"issuer", state.IssuerOf(id.Subject), "error", id.Groups.Problem)
	}
	if id.Groups.Unknown || len(id.Groups.Mapped) == 0 && user.GrantOf(state.IssuerOf(id.Subject)) == nil {
		return nil
	}

	body := &command.SetProviderGroups{User: user.Name, Subject: id.Subject, ValidUs: max(1, id.Groups.Valid.Microseconds())}
	for _, value := range slices.Sorted(maps.Keys(id.Groups.Mapped)) {
		body.Mappings = append(body.Mappings, &command.GroupMapping{Value: value, Group: id.Groups.Mapped[value]})
	}
	if err := s.propose(ctx, auth.Principal{Name: user.Name, Client: client}, body); err != nil {
		return fmt.Errorf("store the groups of %s: %w", user.Name, err)
	}
	return s.cfg.Log.WaitRead(ctx)
}

// ReviewProviderGroups lets the grants of providers lapse that are due, and ends those that the configuration does not
// give any more. It returns when the next grant is due, or the zero time. Only the leader calls it.
func (s *Service) ReviewProviderGroups(ctx context.Context, now time.Time) (next time.Time, err error) {
	var errs []error
	for _, u := range s.cfg.Accounts.UsersWithGrants() {
		for _, grant := range u.ProviderGrants {
			limit := s.limitOf(u.Name, grant)
			end := time.UnixMicro(limit.ExpiresUs)
			if end.After(now) && (next.IsZero() || end.Before(next)) {
				next = end
			}
			if len(limit.EndedValues) == 0 && limit.ExpiresUs == grant.ExpiresUs && !grant.IsDue(now.UnixMicro()) {
				continue
			}
			if err := s.propose(ctx, auth.Principal{Name: command.PrincipalLeader}, limit); err != nil {
				errs = append(errs, fmt.Errorf("end groups of %s: %w", u.Name, err))
			}
		}
	}
	return next, errors.Join(errs...)
}

// limitOf returns the command that makes a grant fit the configuration.
func (s *Service) limitOf(user string, grant *state.ProviderGrant) *command.LimitProviderGroups {
	limit := &command.LimitProviderGroups{
		User: user, Issuer: grant.Issuer, LoginUs: grant.LoginUs, ExpiresUs: grant.ExpiresUs,
	}
	var groups map[string]string
	for _, p := range s.cfg.Providers {
		if p.Issuer() == grant.Issuer {
			var valid time.Duration
			groups, valid = p.GroupMap()
			limit.ExpiresUs = min(grant.ExpiresUs, grant.LoginUs+max(1, valid.Microseconds()))
		}
	}
	for _, m := range grant.Mappings {
		if groups[m.Value] != m.Group {
			limit.EndedValues = append(limit.EndedValues, m.Value)
		}
	}
	return limit
}

// CheckGroupMaps returns a line for each group that the configuration maps a claim to, and that cannot get members.
func (s *Service) CheckGroupMaps(context.Context) (lines []userapi.Attention, _ error) {
	var names []string
	for _, p := range s.cfg.Providers {
		groups, _ := p.GroupMap()
		names = slices.AppendSeq(names, maps.Values(groups))
	}
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		group := s.cfg.Accounts.Group(name)
		if group.TakesMembers() {
			continue
		}
		line := userapi.Attention{
			Kind: "openid-groups", Urgency: userapi.Soon, Group: name,
			Title:  "coordinator.toml maps a login provider's group to " + name + ", which does not exist",
			Effect: "Users can log in, but they do not become members of this group.",
			Action: `Run "consort group add ` + name + `", or correct the name. Then the members must log in again.`,
			Link:   "/help/operators/logins#groups-from-the-provider",
		}
		if group != nil {
			line.Title = "coordinator.toml maps a login provider's group to " + name + ", which belongs to an application"
			line.Action = "Map the provider's group to another group."
		}
		lines = append(lines, line)
	}
	return lines, nil
}
