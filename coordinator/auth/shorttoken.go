package auth

import (
	"time"
)

// shortTokens slows down those who guess tokens. Tokens of the tokenForm are too long for that, and never wait. Shorter
// ones come from imports and from the configuration.
type shortTokens struct {
	*loginLimit
	wrong map[string]bool // by hash. A script that repeats one old token does not guess
}

// pause returns a *RetryError if a client may not try this token now.
func (s *shortTokens) pause(token, client string, now time.Time) error {
	if tokenForm.MatchString(token) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pauseOf(source{client: Network(client)}, now)
}

// countWrong counts a text that is no token.
func (s *shortTokens) countWrong(token, client string, now time.Time) {
	if tokenForm.MatchString(token) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.wrong) >= maxSources {
		clear(s.wrong)
	}
	if hash := HashToken(token); !s.wrong[hash] {
		s.wrong[hash] = true
		s.add(source{client: Network(client)}, now)
	}
}
