package attempts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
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
		return in.Credential != "" && at.CredentialRefusal(owner.Credential(in.Credential)) != nil
	})
}

// isKeyExposed reports whether a site says that its jobs can get its key.
func (s *Service) isKeyExposed(site string) bool {
	return s.cfg.Presence.Poll(site).Unprotected != ""
}

// Credential returns a credential of the job's owner to the site that prepares the attempt, if an input needs it and the
// site may have it.
func (s *Service) Credential(ctx context.Context, a Attempt, name string) (*siteapi.Credential, error) {
	return s.giveCredential(ctx, a, func(owner *state.User, spec *state.Spec) (*command.Credential, siteapi.Credential) {
		if c := neededCredential(owner, spec, name); c != nil {
			return c, siteapi.Credential{}
		}
		return nil, siteapi.Credential{
			Problem: fmt.Sprintf("the credential %.64q was removed, or no longer covers this input's URL; check "+
				"your credentials on your account page, then run the job again", name),
		}
	})
}

// CredentialOfLink is Credential for a file that a DataLink answer names. Only the site has seen that answer, so the
// owner's choice of sites and portals is what protects the credential.
func (s *Service) CredentialOfLink(ctx context.Context, a Attempt, link siteapi.LinkRequest) (*siteapi.Credential, error) {
	return s.giveCredential(ctx, a, func(owner *state.User, spec *state.Spec) (*command.Credential, siteapi.Credential) {
		if !slices.ContainsFunc(spec.Inputs, func(in *command.Input) bool { return in.Source == command.Input_URL }) {
			return nil, siteapi.Credential{}
		}
		c, fetchURL := command.CredentialFor(owner.GetCredentials(), link.URL)
		return c, siteapi.Credential{URL: fetchURL}
	})
}

// giveCredential completes the answer of choose with its credential, if that is not nil.
func (s *Service) giveCredential(
	ctx context.Context, a Attempt, choose func(*state.User, *state.Spec) (*command.Credential, siteapi.Credential),
) (*siteapi.Credential, error) {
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

	c, answer := choose(s.cfg.State.Accounts().User(j.Owner), spec)
	if c == nil {
		return &answer, nil
	}
	if answer.Name, answer.Problem = c.Name, s.credentialProblem(c, site, spec); answer.Problem != "" {
		return &answer, nil
	}
	values, err := s.cfg.Specs.SecretValues(c.Secret)
	switch {
	case content.IsUnreadable(err):
		answer.Problem = fmt.Sprintf(
			"the credential %s is missing or damaged on the coordinator; store it again with: consort credential add", c.Name)
		return &answer, nil
	case err != nil:
		return nil, fmt.Errorf("read the credential %s of %s: %w", c.Name, j.Owner, err)
	}

	s.cfg.Logger.Info("gave a credential to a site", "user", j.Owner, "name", c.Name, "site", a.Site, "job", a.Job)
	answer.Kind, answer.Region, answer.Header, answer.RequesterPays = c.Kind, c.Region, c.Header, c.RequesterPays
	answer.User, answer.Secret, answer.SessionToken = values[0], values[1], values[2]
	for _, prefix := range c.Prefixes {
		answer.Prefixes = append(answer.Prefixes, siteapi.FetchURL(prefix, c.Endpoint, c.Region))
	}
	return &answer, nil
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

// credentialProblem returns why a site does not get a credential for a job, for the job's user.
func (s *Service) credentialProblem(c *command.Credential, site *state.Site, spec *state.Spec) string {
	switch origin := c.RefusedPortal(spec.Portals); {
	case !s.isTrustedWith(site, c):
		return fmt.Sprintf("site %s is not allowed to use the credential %s; run the job again at a site that is "+
			"allowed to use it", site.Name, c.Name)
	case c.HasExpired(s.cfg.WallClock()):
		return fmt.Sprintf("the credential %s expired at %s UTC; give it a new secret on your account page or with: "+
			"consort credential renew %[1]s", c.Name, time.UnixMicro(c.ExpiresUs).UTC().Format(time.DateTime))
	case origin != "":
		return fmt.Sprintf(
			"this job was submitted by the portal %s, which may not use the credential %s; the job's owner can "+
				"allow that at %s",
			origin, c.Name, s.cfg.PagesURL()+userapi.ConsentPath)
	}
	return ""
}

func (s *Service) isTrustedWith(site *state.Site, c *command.Credential) bool {
	return slices.Contains(c.Sites, site.Name) && !site.IsKeyExposed() && s.cfg.Presence.Status(site.Name).Unprotected == ""
}

// linkedCredential returns the credential that a failed job has turned out to need, or "", and whether its site may not
// have it. From then on, the job goes only to sites that may.
func (s *Service) linkedCredential(
	ctx context.Context, a Attempt, r *siteapi.FailRequest,
) (name string, isWrongSite bool, err error) {
	if r.Class != definition.ClassCredential || r.Credential == "" {
		return "", false, nil
	}
	j, _, err := s.openAttempt(ctx, a)
	if errors.Is(err, command.ErrStale) {
		return "", false, nil // the report is repeated
	} else if err != nil {
		return "", false, err
	}
	c := s.cfg.State.Accounts().User(j.Owner).Credential(r.Credential)
	if c == nil {
		return "", false, nil
	}
	err = s.viewLocal(func(v *state.View) error {
		site, err := v.Site(a.Site)
		isWrongSite = err == nil && !s.isTrustedWith(site, c)
		return err
	})
	if isWrongSite && !slices.Contains(j.LinkedCredentials, c.Name) {
		r.Message = fmt.Sprintf("an input needs the credential %s, which site %s is not allowed to use", c.Name, a.Site)
	}
	return c.Name, isWrongSite, err
}
