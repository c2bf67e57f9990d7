package attempts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// addCredentials gives the inputs of a lease the URLs that the site fetches, and the names of their credentials.
func (s *Service) addCredentials(l *siteapi.Lease) {
	all := s.cfg.State.Accounts().User(l.Owner).GetCredentials()
	for i := range l.Inputs {
		if in := &l.Inputs[i]; in.URL != "" {
			c, fetchURL := command.CredentialFor(all, in.URL)
			in.URL, in.Credential = fetchURL, c.GetName()
		}
	}
}

// mayHaveCredentials reports whether a site may get all credentials of a lease. The scheduler has checked that, but
// they can have changed since.
func (s *Service) mayHaveCredentials(site string, l *siteapi.Lease) bool {
	owner := s.cfg.State.Accounts().User(l.Owner)
	at := shape.Site{Name: site, Poll: s.cfg.Presence.Poll(site)}
	return !slices.ContainsFunc(l.Inputs, func(in siteapi.Input) bool {
		return in.Credential != "" && at.CredentialRefusal(in.Credential, owner.Credential(in.Credential).GetSites()) != nil
	})
}

// isKeyExposed reports whether a site says that its jobs can get its key, and the feature level has a place for that.
func (s *Service) isKeyExposed(site string) bool {
	return s.cfg.Presence.Poll(site).Unprotected != "" && s.cfg.State.Level() >= command.LevelSecondRelease
}

// Credential returns a credential of the job's owner to the site that prepares the attempt, if an input needs it and the
// site may have it.
func (s *Service) Credential(ctx context.Context, a Attempt, name string) (*siteapi.Credential, error) {
	j, attempt, err := s.openAttempt(ctx, a)
	if err != nil {
		return nil, err
	}
	if uws.Phase(j.Phase).Final() || attempt.RunningUs > 0 || attempt.State == state.AttemptSubmitted {
		return nil, command.ErrStale
	}
	var spec *state.Spec
	var site *state.Site
	err = s.viewLocal(func(v *state.View) (err error) {
		if spec, err = v.Spec(a.Job); err == nil {
			site, err = v.Site(a.Site)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	c := neededCredential(s.cfg.State.Accounts().User(j.Owner), spec, name)
	if problem := s.credentialProblem(c, name, site); problem != "" {
		return &siteapi.Credential{Problem: problem}, nil
	}
	if origin := c.RefusedPortal(spec.Portals); origin != "" {
		return &siteapi.Credential{Problem: fmt.Sprintf(
			"the portal %s has asked for this job, and may not use the credential %s; the job's owner can allow that at %s",
			origin, name, s.cfg.PagesURL()+userapi.ConsentPath),
		}, nil
	}
	values, err := s.cfg.Specs.SecretValues(c.Secret)
	switch {
	case content.IsUnreadable(err):
		return &siteapi.Credential{Problem: fmt.Sprintf(
			"the credential %s is missing or damaged on the coordinator; store it again with: consort credential add", name),
		}, nil
	case err != nil:
		return nil, fmt.Errorf("read the credential %s of %s: %w", name, j.Owner, err)
	}

	s.cfg.Logger.Info("gave a credential to a site", "user", j.Owner, "name", name, "site", a.Site, "job", a.Job)
	answer := &siteapi.Credential{
		Kind: c.Kind, Region: c.Region, User: values[0], Secret: values[1], SessionToken: values[2],
	}
	for _, prefix := range c.Prefixes {
		answer.Prefixes = append(answer.Prefixes, siteapi.FetchURL(prefix, c.Endpoint, c.Region))
	}
	return answer, nil
}

// neededCredential returns the owner's credential with a name if it is the one for an input of a job, or nil.
func neededCredential(owner *state.User, spec *state.Spec, name string) *command.Credential {
	for _, in := range spec.Inputs {
		if c, _ := command.CredentialFor(owner.GetCredentials(), in.Url); c != nil && c.Name == name {
			return c
		}
	}
	return nil
}

// credentialProblem returns why a site does not get a credential, which may be nil, for the job's user.
func (s *Service) credentialProblem(c *command.Credential, name string, site *state.Site) string {
	switch {
	case c == nil:
		return fmt.Sprintf("there is no credential %.64q for it any more; run the job again", name)
	case !slices.Contains(c.Sites, site.Name) || site.IsKeyExposed() || s.cfg.Presence.Status(site.Name).Unprotected != "":
		return fmt.Sprintf("site %s may not have the credential %s any more; run the job again", site.Name, name)
	case c.HasExpired(s.cfg.WallClock()):
		return fmt.Sprintf("the credential %s expired at %s UTC; give it a new secret on your account page or with: "+
			"consort credential renew %[1]s", name, time.UnixMicro(c.ExpiresUs).UTC().Format(time.DateTime))
	}
	return ""
}
