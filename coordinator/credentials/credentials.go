// Package credentials stores the logins that users have at archives, and lists them without their secrets.
//
// A secret is an encrypted file, like the value of a secret parameter, and is in no command. Package shape decides which
// sites can run a job that needs a credential, and package attempts gives it to them.
package credentials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Service changes and lists the credentials of the caller. Not even operators can use those of others.
type Service struct {
	Log       command.Log
	Accounts  *state.Accounts
	Jobs      *jobs.Service
	Guard     *auth.Guard
	Logger    *slog.Logger
	WallClock func() time.Time
}

// user returns the account of p with all acknowledged changes.
func (s *Service) user(ctx context.Context, p auth.Principal) (*state.User, error) {
	if err := s.Guard.Allow(p, auth.ManageCredentials, auth.User(p.Owner())); err != nil {
		return nil, err
	}
	if err := s.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	u := s.Accounts.User(p.Owner())
	if u == nil {
		return nil, invalid("a credential belongs to a user, and you are not logged in as one; " +
			"start consort dev with --token, or log in")
	}
	return u, nil
}

// find returns a credential of p. It fails with command.ErrNotFound.
func (s *Service) find(ctx context.Context, p auth.Principal, name string) (*command.Credential, error) {
	u, err := s.user(ctx, p)
	if err != nil {
		return nil, err
	}
	c := u.Credential(name)
	if c == nil {
		return nil, fmt.Errorf("%w: you have no credential %.64q", command.ErrNotFound, name)
	}
	return c, nil
}

// List returns the credentials of p by name.
func (s *Service) List(ctx context.Context, p auth.Principal) ([]userapi.Credential, error) {
	u, err := s.user(ctx, p)
	all := []userapi.Credential{}
	for _, c := range u.GetCredentials() {
		all = append(all, s.view(c))
	}
	return all, err
}

func (s *Service) view(c *command.Credential) userapi.Credential {
	view := userapi.Credential{
		Name: c.Name, Kind: c.Kind, Prefixes: c.Prefixes, Sites: c.Sites, Endpoint: c.Endpoint, Region: c.Region,
		Stored: time.UnixMicro(c.StoredUs).UTC(), Expired: c.HasExpired(s.WallClock()),
		Header: c.Header, RequesterPays: c.RequesterPays,
	}
	if c.ExpiresUs > 0 {
		view.Expires = time.UnixMicro(c.ExpiresUs).UTC()
	}
	return view
}

// Save stores a credential, and replaces the one with the same name.
func (s *Service) Save(
	ctx context.Context, p auth.Principal, name string, r userapi.SaveCredential,
) (*userapi.SavedCredential, error) {
	if _, err := s.user(ctx, p); err != nil {
		return nil, err
	}
	c, err := newCredential(name, r)
	if err != nil {
		return nil, err
	}
	if err := s.setSecret(ctx, p, c, r.CredentialSecret); err != nil {
		return nil, err
	}
	return s.store(ctx, p, c, "")
}

// Change gives a credential a new secret, other sites, or both. Its prefixes cannot change without the secret:
// otherwise, whoever has the user's login could have the secret sent to another server.
func (s *Service) Change(
	ctx context.Context, p auth.Principal, name string, r userapi.ChangeCredential,
) (*userapi.SavedCredential, error) {
	old, err := s.find(ctx, p, name)
	if err != nil {
		return nil, err
	}
	c := proto.CloneOf(old)
	if r.Sites != nil {
		if c.Sites, err = siteNames(r.Sites); err != nil {
			return nil, err
		}
	}

	switch {
	case r.Secret != "":
		if r.User == "" && hasUser(c.Kind) {
			values, err := s.Jobs.SecretValues(old.Secret)
			if err != nil {
				return nil, fmt.Errorf("read the credential %s: %w", name, err)
			}
			r.User = values[0]
		}
		err = s.setSecret(ctx, p, c, r.CredentialSecret)
	case r.CredentialSecret != userapi.CredentialSecret{}:
		err = invalidAt("secret", "the user name, session token and expiry can change only together with the secret")
	case r.Sites == nil:
		err = invalidAt("secret", "nothing to change: give a new secret, or the sites")
	}
	if err != nil {
		return nil, err
	}
	return s.store(ctx, p, c, old.Secret.Sha256)
}

// Delete removes a credential. Garbage collection then removes its file.
func (s *Service) Delete(ctx context.Context, p auth.Principal, name string) error {
	if _, err := s.find(ctx, p, name); err != nil {
		return err
	}
	_, err := command.Do(ctx, s.Log, p.Command(&command.DeleteCredential{User: p.Owner(), Name: name}))
	return err
}

// setSecret checks and encrypts the secret of c.
func (s *Service) setSecret(
	ctx context.Context, p auth.Principal, c *command.Credential, given userapi.CredentialSecret,
) error {
	secret, err := cleanSecret(c, given)
	if err != nil {
		return err
	}
	c.ExpiresUs = 0
	if expires := cmp.Or(secret.Expires, expiryOfToken(secret.Secret)); !expires.IsZero() {
		if !expires.After(s.WallClock()) {
			return invalidAt("expires", "the secret expired at %s UTC; get a new one from the archive",
				expires.UTC().Format(time.DateTime))
		}
		c.ExpiresUs = expires.UnixMicro()
	}
	// The name is authenticated with the file. No parameter of a job can have it.
	c.Secret, err = s.Jobs.Encrypt(ctx, &command.Parameter{
		Name: "credential " + c.Name + " of " + p.Owner(), Values: []string{secret.User, secret.Secret, secret.SessionToken},
	})
	return err
}

func (s *Service) store(
	ctx context.Context, p auth.Principal, c *command.Credential, ifSHA256 string,
) (*userapi.SavedCredential, error) {
	body := &command.SaveCredential{User: p.Owner(), Credential: c, IfSha256: ifSHA256}
	if _, err := command.Do(ctx, s.Log, p.Command(body)); err != nil {
		return nil, err
	}
	stored, err := s.find(ctx, p, c.Name)
	if err != nil {
		return nil, err
	}
	saved := &userapi.SavedCredential{Credential: s.view(stored)}
	if !saved.Expired {
		if saved.Restarted, saved.StillHeld, err = s.restartJobs(ctx, p, c.Name); err != nil {
			return nil, fmt.Errorf("the credential is stored, but the jobs that wait for it could not be restarted: %w", err)
		}
	}
	return saved, nil
}

// restartJobs runs the jobs of p again that are HELD because of a credential, and that need the one with this name.
func (s *Service) restartJobs(ctx context.Context, p auth.Principal, name string) (restarted, stillHeld int, err error) {
	var held []string
	query := jobs.Query{Owner: p.Owner(), Phases: []string{string(uws.Held)}}
	err = s.Jobs.List(ctx, p, query, func(j *state.Job) error {
		if j.Failure.GetClass() == string(definition.ClassCredential) {
			held = append(held, j.Id)
		}
		return nil
	})
	if err != nil {
		return 0, 0, err
	}

	owner := s.Accounts.User(p.Owner())
	isCovered := func(in *command.Input) bool {
		c, _ := command.CredentialFor(owner.GetCredentials(), in.Url)
		return c.GetName() == name
	}
	mayGetIt := func(j *jobs.Job) bool {
		return (slices.Contains(j.LinkedCredentials, name) || slices.ContainsFunc(j.Spec.Inputs, isCovered)) &&
			owner.Credential(name).RefusedPortal(j.Spec.Portals) == ""
	}
	for _, id := range slices.Backward(held) { // the oldest first
		j, err := s.Jobs.Get(ctx, p, "", id)
		if err == nil && (uws.Phase(j.Phase) != uws.Held || !mayGetIt(j)) {
			continue
		}
		if err == nil {
			err = s.Jobs.Run(ctx, p, "", id)
		}
		switch {
		case err == nil:
			restarted++
		case ctx.Err() != nil:
			return 0, 0, err
		case !errors.Is(err, command.ErrNotFound): // for example, the user has too many jobs
			s.Logger.Info("cannot run a job again after its credential was stored", "job", id, "error", err)
			stillHeld++
		}
	}
	return restarted, stillHeld, nil
}
