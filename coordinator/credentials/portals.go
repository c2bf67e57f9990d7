package credentials

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
)

// Consent says whether the jobs of a portal may use a credential.
type Consent struct {
	Name      string
	Prefixes  []string
	IsAllowed bool
}

// Consents returns a Consent for each credential of p, for the portal with an origin.
func (s *Service) Consents(ctx context.Context, p auth.Principal, origin string) (all []Consent, err error) {
	u, err := s.user(ctx, p)
	for _, c := range u.GetCredentials() {
		all = append(all, Consent{c.Name, c.Prefixes, slices.Contains(c.Portals, origin)})
	}
	return all, err
}

// AllowPortal lets the jobs of a portal use the credentials of p with these names, and no others. It runs the jobs again
// that were held for them, and returns their number. The caller has checked that the user agrees.
func (s *Service) AllowPortal(ctx context.Context, p auth.Principal, origin string, names []string) (int, error) {
	u, err := s.user(ctx, p)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if u.Credential(name) == nil {
			return 0, invalid("you have no credential %.64q", name)
		}
	}
	restarted := 0
	for _, old := range u.Credentials {
		isAllowed := slices.Contains(names, old.Name)
		if isAllowed == slices.Contains(old.Portals, origin) {
			continue
		}
		c := proto.CloneOf(old)
		c.Portals = slices.DeleteFunc(c.Portals, func(other string) bool { return other == origin })
		if isAllowed {
			c.Portals = append(c.Portals, origin)
		}
		saved, err := s.store(ctx, p, c, old.Secret.Sha256)
		if err != nil {
			return restarted, err
		}
		restarted += saved.Restarted
	}
	return restarted, nil
}
