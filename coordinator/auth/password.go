package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"consort/coordinator/state"
)

// ErrBusy is returned if too many passwords wait to be checked.
var ErrBusy = errors.New("too many logins at the same time; try again soon")

const (
	maxHashes     = 2   // that a queue computes at the same time: each needs 32 MiB
	maxWaiting    = 100 // in a queue
	rememberFor   = 10 * time.Minute
	maxRemembered = 10_000
)

// passwords checks passwords. It remembers those that were right for some minutes, because clients with HTTP Basic send
// them with each request, and a check takes long on purpose.
type passwords struct {
	limit *loginLimit
	// familiar is the queue of users at addresses from which they have logged in before. So strangers cannot fill it.
	familiar, others *hashQueue
	checks           singleflight.Group // so that parallel requests with the same wrong password count as one failure

	key   []byte // of this process
	mu    sync.Mutex
	right map[string]time.Time // until when a password is remembered
}

// hashQueue limits how many hashes are computed at the same time, and how many wait for this.
type hashQueue struct {
	running chan struct{} // has an entry for each hash that is computed
	waiting atomic.Int32
}

func newHashQueue() *hashQueue { return &hashQueue{running: make(chan struct{}, maxHashes)} }

func newPasswords() *passwords {
	key := make([]byte, sha256.Size)
	_, _ = rand.Read(key) // never fails
	return &passwords{
		limit: newLoginLimit(), familiar: newHashQueue(), others: newHashQueue(), key: key, right: map[string]time.Time{},
	}
}

// CheckPassword returns the user with a name and a password. client is the address of the client. It fails with
// ErrBadCredentials, ErrBusy or a *RetryError. It takes as long for unknown users as for wrong passwords.
func (g *Guard) CheckPassword(ctx context.Context, name, password, client string, now time.Time) (Principal, error) {
	if !state.ValidUser(name) || password == "" || len(password) > MaxPassword {
		return Principal{}, ErrBadCredentials
	}
	user := g.accounts.User(name)
	c := passwordCheck{name: name, password: password, client: client, hash: user.GetPasswordHash()}
	hasLoggedIn := func() bool { return g.hasLoggedIn(name, client) }
	id := g.passwords.idOf(c)
	_, err, _ := g.passwords.checks.Do(id, func() (any, error) {
		return nil, g.passwords.check(ctx, c, id, hasLoggedIn, now)
	})
	if err != nil {
		return Principal{}, err
	}
	if user.Disabled {
		return Principal{}, ErrDisabled
	}
	return Principal{Name: name}, nil
}

// hasLoggedIn reports whether the state has a login of the user from an address.
func (g *Guard) hasLoggedIn(user, client string) bool {
	return slices.ContainsFunc(g.accounts.Tokens(user), func(t *state.Token) bool {
		return t.Session != nil && Network(t.Session.Client) == Network(client)
	})
}

// HashNewPassword returns the hash to store for the new password of a user. It fails with ErrWeakPassword or ErrBusy.
func (g *Guard) HashNewPassword(ctx context.Context, user, password string) (hash string, err error) {
	if err := checkNewPassword(user, password); err != nil {
		return "", err
	}
	err = g.passwords.others.inTurn(ctx, func() { hash = hashPassword(password) })
	return hash, err
}

// passwordCheck has what decides whether a password is right. A changed password has another hash.
type passwordCheck struct{ name, password, client, hash string }

// idOf returns a keyed hash, so that the memory of the process has no passwords.
func (p *passwords) idOf(c passwordCheck) string {
	mac := hmac.New(sha256.New, p.key)
	fmt.Fprintf(mac, "%q %q %q %q", c.name, c.password, c.client, c.hash)
	return string(mac.Sum(nil))
}

// check returns nil if the password is right. The limit comes first, also for a remembered password: otherwise a
// different answer for the right password would make the limit useless.
func (p *passwords) check(ctx context.Context, c passwordCheck, id string, hasLoggedIn func() bool, now time.Time) error {
	login, err := p.limit.begin(c.name, c.client, hasLoggedIn, now)
	if err != nil {
		return err
	}
	if p.isRemembered(id, now) {
		login.cancel() // a program that repeats its password does not reset the counter of those who guess
		return nil
	}

	isRight := false
	var hashErr error
	queue := p.others
	if login.isFamiliar {
		queue = p.familiar
	}
	if err := queue.inTurn(ctx, func() { isRight, hashErr = matchesHash(c.password, c.hashOrNone()) }); err != nil {
		login.cancel()
		return err
	}
	if hashErr != nil {
		login.cancel()
		return fmt.Errorf("user %q: %w", c.name, hashErr)
	}
	if !isRight || c.hash == "" {
		return fmt.Errorf("%w: the user name or the password is wrong", ErrBadCredentials)
	}
	login.succeed(now)
	p.remember(id, now)
	return nil
}

func (c passwordCheck) hashOrNone() string {
	if c.hash == "" {
		return noHash
	}
	return c.hash
}

// inTurn runs hash when fewer than maxHashes others run.
func (q *hashQueue) inTurn(ctx context.Context, hash func()) error {
	defer q.waiting.Add(-1)
	if q.waiting.Add(1) > maxWaiting {
		return ErrBusy
	}
	select {
	case q.running <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-q.running }()
	hash()
	return nil
}

func (p *passwords) isRemembered(id string, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Before(p.right[id])
}

func (p *passwords) remember(id string, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.right) >= maxRemembered {
		clear(p.right)
	}
	p.right[id] = now.Add(rememberFor)
}
