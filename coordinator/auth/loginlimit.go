package auth

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// The pauses after failed logins.
const (
	freeOfUser     = 10 // failures of a user without a pause
	freeOfClient   = 50 // failures of an address without a pause
	longestPause   = 15 * time.Minute
	forgetAfter    = 24 * time.Hour
	maxSources     = 10_000
	ipv6SubnetBits = 64 // one customer has all addresses of such a network
)

// RetryError is returned for a login after too many failed ones. The password was not checked.
type RetryError struct{ After time.Duration }

func (e *RetryError) Error() string {
	return fmt.Sprintf("too many failed logins; try again in %s", e.After)
}

// loginLimit slows down those who guess passwords. It counts failed logins in the memory of this node. Usually, a failure
// counts for the user and for the address of the client. But a user who has logged in from an address before has a
// counter of its own there. So others can neither lock the user out, nor the whole network of the user.
type loginLimit struct {
	mu       sync.Mutex
	failed   map[source]*failures
	familiar map[source]time.Time // when the user last logged in from the address
}

// source is a user, an address, or a user at an address.
type source struct{ user, client string }

type failures struct {
	count int
	last  time.Time
	next  time.Time // when the next login is possible
}

func newLoginLimit() *loginLimit {
	return &loginLimit{failed: map[source]*failures{}, familiar: map[source]time.Time{}}
}

// Network returns the address of a client, or its network with IPv6.
func Network(client string) string {
	address, err := netip.ParseAddr(client)
	if err != nil {
		return client
	}
	if address = address.Unmap(); address.Is4() {
		return address.String()
	}
	prefix, err := address.WithZone("").Prefix(ipv6SubnetBits)
	if err != nil {
		return client
	}
	return prefix.String()
}

// login is one login, which counts as failed until it ends.
type login struct {
	limit   *loginLimit
	self    source
	sources []source
	// isFamiliar: the user has logged in from the address before.
	isFamiliar bool
}

// begin returns a new login, or a *RetryError. Logins that run at the same time are counted, too. isFamiliar reports
// whether the user has logged in from the address before, as far as the caller knows.
func (l *loginLimit) begin(user, client string, isFamiliar func() bool, now time.Time) (*login, error) {
	started := &login{limit: l, self: source{user, Network(client)}}
	started.sources = []source{{user: user}, {client: started.self.client}}
	if started.isFamiliar = l.isFamiliar(started.self) || isFamiliar(); started.isFamiliar {
		started.sources = []source{started.self}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range started.sources {
		if err := l.pauseOf(s, now); err != nil {
			return nil, err
		}
	}
	for _, s := range started.sources {
		l.add(s, now)
	}
	return started, nil
}

// pauseOf returns a *RetryError if a source must wait. The caller holds the lock.
func (l *loginLimit) pauseOf(s source, now time.Time) error {
	if f := l.failed[s]; f != nil && now.Before(f.next) {
		return &RetryError{f.next.Sub(now).Truncate(time.Second) + time.Second}
	}
	return nil
}

func (l *loginLimit) isFamiliar(s source) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.familiar[s]
	return ok
}

// add counts a failure.
func (l *loginLimit) add(s source, now time.Time) {
	f := l.failed[s]
	if f == nil || now.Sub(f.last) > forgetAfter {
		l.makeRoom()
		f = new(failures)
		l.failed[s] = f
	}
	f.count++
	f.last = now
	free := freeOfClient
	if s.user != "" {
		free = freeOfUser
	}
	f.next = now.Add(pauseAfter(f.count - free))
}

// pauseAfter returns the pause after a number of failures above the free ones.
func pauseAfter(failures int) time.Duration {
	if failures <= 0 {
		return 0
	}
	return min(longestPause, time.Second<<min(failures-1, 20))
}

// makeRoom removes the lowest and oldest tenth of the counters if there are too many.
func (l *loginLimit) makeRoom() {
	if len(l.failed) < maxSources {
		return
	}
	lowest := slices.SortedFunc(maps.Keys(l.failed), func(a, b source) int {
		x, y := l.failed[a], l.failed[b]
		return cmp.Or(cmp.Compare(x.count, y.count), x.last.Compare(y.last))
	})
	for _, s := range lowest[:maxSources/10] {
		delete(l.failed, s)
	}
}

// cancel ends a login whose password was not checked.
func (a *login) cancel() {
	a.limit.mu.Lock()
	defer a.limit.mu.Unlock()
	for _, s := range a.sources {
		f := a.limit.failed[s]
		if f == nil {
			continue
		}
		f.count, f.next = f.count-1, time.Time{}
		if f.count <= 0 {
			delete(a.limit.failed, s)
		}
	}
}

// succeed ends a login with the right password. Other failures still count, except those of the user at this address:
// otherwise somebody could guess without pauses by logging in with an own account in between.
func (a *login) succeed(now time.Time) {
	a.cancel()
	a.limit.mu.Lock()
	defer a.limit.mu.Unlock()
	delete(a.limit.failed, a.self)
	if len(a.limit.familiar) >= maxSources {
		clear(a.limit.familiar)
	}
	a.limit.familiar[a.self] = now
}
