package openid

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"consort/shared/userapi"
)

// health is what this node knows about the logins at a provider since it has started.
type health struct {
	mu      sync.Mutex
	started time.Time
	// lastLogin is when somebody last got a session, at any node; zero if that was before the start.
	lastLogin time.Time
	// These are advice. setup is about a fault that stops all logins. The others may concern only one person, so they
	// count only until a login has succeeded.
	setup, refusal, reported string
	setupAt                  time.Time
}

// NoteLogin records that somebody has got a session through the provider, at this node or at another one.
func (p *Provider) NoteLogin(at time.Time) {
	h := &p.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if at.After(h.lastLogin) && !at.Before(h.started) {
		h.lastLogin = at
	}
}

// NoteLoginNow is NoteLogin for a login that this node has just answered.
func (p *Provider) NoteLoginNow() { p.NoteLogin(p.now()) }

// Attention returns a line if logins at this node have failed, and the configuration may be the reason.
func (p *Provider) Attention() []userapi.Attention {
	h := &p.health
	h.mu.Lock()
	defer h.mu.Unlock()

	line := userapi.Attention{Kind: "openid", Urgency: userapi.Soon, Link: "/help/operators/logins#when-a-login-fails"}
	switch {
	case h.setup != "" && !h.lastLogin.After(h.setupAt):
		line.Title = "the login at " + p.cfg.Issuer + " is not set up correctly"
		line.Effect = "Nobody can log in there."
		line.Action = h.setup
	case cmp.Or(h.refusal, h.reported) != "" && h.lastLogin.IsZero():
		line.Title = "a login at " + p.cfg.Issuer + " was refused, and none has succeeded since the start"
		line.Effect = "If this person should have access, others are probably locked out too."
		line.Action = cmp.Or(h.refusal, h.reported)
	default:
		return nil
	}
	return []userapi.Attention{line}
}

// setupError returns ErrSetup, and keeps the advice for the operators.
func (p *Provider) setupError(advice string, err error) error {
	p.setSetupAdvice(advice)
	return fmt.Errorf("%w: %s (%w)", ErrSetup, advice, err)
}

func (p *Provider) setSetupAdvice(advice string) {
	p.health.mu.Lock()
	defer p.health.mu.Unlock()
	p.health.setup = advice
	p.health.setupAt = p.now()
}

// refusalError adds advice to the reason why one login was refused, and keeps the advice for the operators.
func (p *Provider) refusalError(advice string, err error) error {
	p.health.mu.Lock()
	defer p.health.mu.Unlock()
	p.health.refusal = advice
	return fmt.Errorf("%w. %s", err, advice)
}

// reportedError is refusalError for a refusal that any visitor can fake, so its advice never replaces better advice.
func (p *Provider) reportedError(advice string, err error) error {
	p.health.mu.Lock()
	defer p.health.mu.Unlock()
	p.health.reported = advice + " Try a login first, because a visitor may have faked this refusal."
	return fmt.Errorf("%w. %s", err, advice)
}

// Refuse records that an identity gets no login. It returns the reason with what the provider has sent, for the log.
func (p *Provider) Refuse(id Identity, reason error, advice string) error {
	sent := "The provider has sent " + id.Describe() + ". "
	if id.UserInfoProblem != "" {
		sent += fmt.Sprintf("Only the ID token counts, because the userinfo endpoint gave no claims: %q. Keycloak "+
			"answers 401 there if the client uses lightweight access tokens. ", id.UserInfoProblem)
	}
	return p.refusalError(sent+advice, reason)
}
