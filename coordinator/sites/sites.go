// Package sites adds, enrols, authenticates, revokes and lists sites, and knows which of them are online (Presence).
//
// A site is enrolled in two steps:
//
//  1. The operator adds the site (Service.Add) and gets a token that is valid for an hour.
//  2. The agent sends the token with its new public key (Service.Enrol). From then on, this key signs its requests.
package sites

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

var (
	// ErrNotFound is returned for an unknown site.
	ErrNotFound = errors.New("no such site")
	// ErrExists is returned if the name or key of a site is in use.
	ErrExists = errors.New("the site exists already")
	// ErrInvalid is returned for an invalid name, title or key.
	ErrInvalid = errors.New("invalid site")
	// ErrRefused is returned for an enrolment token that is wrong, used or expired.
	ErrRefused = errors.New("the enrolment token is refused")
	// ErrRevoked is returned to a site whose key was revoked.
	ErrRevoked = errors.New("the site's key was revoked")
	// ErrProtocol is returned to an agent whose version is too old or too new for this coordinator.
	ErrProtocol = errors.New("the versions of agent and coordinator are incompatible")
)

// TokenLife is how long an enrolment token is valid.
const TokenLife = time.Hour

// State is the replicated state.
type State interface {
	Viewer
	OpenAttempts(site string) []state.OpenAttempt
	WaitChecked(context.Context) error
	SitesVersion() uint64
}

// Viewer reads records of the state.
type Viewer interface {
	View(func(*state.View) error) error
}

// Config wires a Service.
type Config struct {
	Log   command.Log
	State State
	Guard *auth.Guard
	// Presence has the polls of the sites.
	Presence *Presence
	// WallClock is this node's wall clock. The cluster's time can be ahead of it, and then the tokens of all agents
	// would be invalid.
	WallClock func() time.Time
	// SFTP returns the addresses to which sites upload.
	SFTP      func() []siteapi.SFTP
	Questions *Questions
}

// Service adds, enrols, authenticates, revokes and lists sites.
type Service struct {
	cfg     Config
	records atomic.Pointer[records]
}

// New returns a Service.
func New(cfg Config) *Service {
	if cfg.WallClock == nil {
		cfg.WallClock = time.Now
	}
	return &Service{cfg: cfg}
}

// Add adds a site and returns its enrolment token. If the site exists, it gets a new token, and the old one becomes
// invalid. Only the hash of a token is stored.
func (s *Service) Add(
	ctx context.Context, p auth.Principal, name, title string,
) (token string, expires time.Time, err error) {
	if err := s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(name)); err != nil {
		return "", time.Time{}, err
	}
	if !ids.ValidName(name) {
		return "", time.Time{}, fmt.Errorf(
			"%w: the name %.60q must be of the form [a-z][a-z0-9]*(-[a-z0-9]+)*, at most %d characters", ErrInvalid,
			name, ids.MaxName,
		)
	}
	return s.invite(ctx, p, name, title, "")
}

func (s *Service) invite(
	ctx context.Context, p auth.Principal, name, title, owner string,
) (token string, expires time.Time, err error) {
	if len(title) > 200 {
		return "", time.Time{}, fmt.Errorf("%w: the title is longer than 200 bytes", ErrInvalid)
	}

	token = rand.Text()
	sum := sha256.Sum256([]byte(token))
	expires = s.cfg.WallClock().Add(TokenLife)
	result, err := s.cfg.Log.Propose(ctx, p.Command(&command.AddSite{
		Name: name, Title: title, TokenSha256: sum[:], LifeSeconds: int64(TokenLife / time.Second), Owner: owner,
	}))
	if err != nil {
		return "", time.Time{}, err
	}
	if result.Code != command.Result_OK && owner != "" {
		return "", time.Time{}, fmt.Errorf("%w: %s", command.ErrInvalid, result.Message)
	} else if result.Code != command.Result_OK {
		return "", time.Time{}, fmt.Errorf("%w: %s", ErrExists, result.Message)
	}
	return token, expires, nil
}

// Enrol sets the public key of the site to which the token belongs. It can be repeated with the same token and key.
func (s *Service) Enrol(ctx context.Context, r siteapi.EnrolRequest) (*siteapi.Enrolment, error) {
	if err := CheckProtocol(r.Protocol); err != nil {
		return nil, err
	}
	if len(r.PublicKey) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("%w: publicKey must be an Ed25519 key of %d bytes", ErrInvalid, ed25519.PublicKeySize)
	}

	sum := sha256.Sum256([]byte(r.Token))
	result, err := s.cfg.Log.Propose(ctx, command.New("", &command.EnrolSite{
		TokenSha256: sum[:], PublicKey: r.PublicKey, Name: r.Site,
	}))
	if err != nil {
		return nil, err
	}
	if result.Code != command.Result_OK {
		return nil, fmt.Errorf("%w: %s; ask the operator for a new one (consort site add)", ErrRefused, result.Message)
	}

	name, err := s.siteByPublicKey(ctx, r.PublicKey)
	if err != nil {
		return nil, err
	}
	e := &siteapi.Enrolment{Protocol: siteapi.Protocol, Site: name, SFTP: s.cfg.SFTP(), Time: s.cfg.WallClock()}
	err = s.cfg.State.View(func(v *state.View) error {
		e.ClusterID, e.Authority = v.Cluster()
		return nil
	})
	return e, err
}

// CheckProtocol fails if an agent uses an unsupported version of the protocol. The message shows which side to upgrade.
func CheckProtocol(version int) error {
	switch {
	case version > siteapi.Protocol:
		return fmt.Errorf("%w: the agent speaks protocol %d, this coordinator at most %d: upgrade the coordinator",
			ErrProtocol, version, siteapi.Protocol)
	case version < siteapi.OldestProtocol:
		return fmt.Errorf("%w: the agent speaks protocol %d, but this coordinator needs at least %d: install the "+
			"consort-agent that matches the coordinator's version and restart it; running jobs continue",
			ErrProtocol, version, siteapi.OldestProtocol)
	}
	return nil
}

// Authenticate returns the site that signed the bearer token. It fails with siteapi.ErrBadToken or ErrRevoked.
func (s *Service) Authenticate(ctx context.Context, token string) (string, error) {
	if err := s.waitForState(ctx); err != nil {
		return "", err
	}
	var name string
	err := s.cfg.State.View(func(v *state.View) (err error) {
		cluster, _ := v.Cluster()
		name, err = siteapi.VerifyToken(token, cluster, s.cfg.WallClock(), func(site string) (ed25519.PublicKey, error) {
			return s.enrolledKey(v, site)
		})
		return err
	})
	if errors.Is(err, ErrRevoked) { // VerifyToken also calls the token invalid, which would mislead the site's admin
		return "", ErrRevoked
	}
	return name, err
}

// waitForState waits until a site can be answered. After a start, the state must be checked first: a damaged attempt
// would look unknown, and its site would end it.
func (s *Service) waitForState(ctx context.Context) error {
	if err := s.cfg.State.WaitChecked(ctx); err != nil {
		return err
	}
	return s.cfg.Log.WaitRead(ctx)
}

func (s *Service) enrolledKey(v *state.View, name string) (ed25519.PublicKey, error) {
	if !ids.ValidSite(name) {
		return nil, ErrNotFound
	}
	site, err := v.Site(name)
	switch {
	case errors.Is(err, state.ErrNotFound):
		return nil, ErrNotFound
	case err != nil:
		return nil, err
	case s.isRefused(site):
		return nil, ErrRevoked
	case len(site.PublicKey) != ed25519.PublicKeySize:
		return nil, ErrNotFound
	}
	return site.PublicKey, nil
}

// SFTP returns the servers to which sites upload.
func (s *Service) SFTP() []siteapi.SFTP { return s.cfg.SFTP() }

// SiteByKey returns the site to which an SSH key belongs. The SFTP server uses it.
func (s *Service) SiteByKey(ctx context.Context, key ssh.PublicKey) (string, error) {
	crypto, ok := key.(ssh.CryptoPublicKey)
	if !ok {
		return "", ErrNotFound
	}
	public, ok := crypto.CryptoPublicKey().(ed25519.PublicKey)
	if !ok {
		return "", ErrNotFound
	}
	return s.siteByPublicKey(ctx, public)
}

func (s *Service) siteByPublicKey(ctx context.Context, key ed25519.PublicKey) (string, error) {
	if err := s.waitForState(ctx); err != nil {
		return "", err
	}
	var site *state.Site
	err := s.cfg.State.View(func(v *state.View) (err error) {
		site, err = v.SiteByKey(key)
		return err
	})
	switch {
	case errors.Is(err, state.ErrNotFound):
		return "", ErrNotFound
	case err != nil:
		return "", err
	case s.isRefused(site):
		return "", ErrRevoked
	}
	return site.Name, nil
}

// Revoke revokes the key of a site, so that it cannot use any API or SFTP any more.
func (s *Service) Revoke(ctx context.Context, p auth.Principal, name string) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(name)); err != nil {
		return err
	}
	result, err := s.cfg.Log.Propose(ctx, p.Command(&command.RevokeSite{Name: name}))
	if err != nil {
		return err
	}
	if result.Code != command.Result_OK {
		return fmt.Errorf("%w: %s", ErrNotFound, result.Message)
	}
	return nil
}

// CountsJobs reports whether p may know how many jobs of all users run at a site.
func (s *Service) CountsJobs(p auth.Principal) bool {
	return s.cfg.Guard.Allow(p, auth.ListAllJobs, auth.Cluster) == nil
}

// SeesWeaknesses reports whether p may know that a site is not protected: as an operator, an auditor, or an
// administrator of the site. Others could misuse it.
func (s *Service) SeesWeaknesses(p auth.Principal, site string) bool {
	return s.CountsJobs(p) || s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(site)) == nil
}

// List returns every site that p may see, by name. The records must not be changed.
func (s *Service) List(ctx context.Context, p auth.Principal) ([]*state.Site, error) {
	if err := s.cfg.Guard.Allow(p, auth.ReadSites, auth.Cluster); err != nil {
		return nil, err
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	all, err := s.All()
	return slices.DeleteFunc(slices.Clone(all), func(r *state.Site) bool { return !s.cfg.Guard.SeesSite(p, r.Name) }), err
}

// Status returns the current status of a site.
func (s *Service) Status(name string) Status {
	status := s.cfg.Presence.Status(name)
	status.OpenAttempts = len(s.cfg.State.OpenAttempts(name))
	return status
}

// IsRevoked reports whether the key of a site was revoked. An unknown site counts as revoked.
func IsRevoked(st Viewer, name string) bool {
	var site *state.Site
	err := st.View(func(v *state.View) (err error) {
		site, err = v.Site(name)
		return err
	})
	return err != nil || site.RevokedUs > 0
}
