package accounts

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/pki"
	"consort/coordinator/state"
)

// ProgramLogin is a request of a program, such as "consort login", to get a token. The program makes the token itself
// and sends its hash. Its user confirms the request in a browser, which adds the hash to the state. So no node stores
// requests that wait: there is nothing to fill up and nothing to guess.
type ProgramLogin struct {
	SHA256  []byte `json:"h"` // of the token
	Machine string `json:"m"` // on which the program runs, as the program says
	Scope   string `json:"s"` // of the token
	Days    int    `json:"d"` // until the token expires
}

const (
	// ProgramLoginLife is how long a request can be confirmed. It is short, because somebody could send the address of
	// their own request to a user who then confirms it (RFC 8628, section 5.4).
	ProgramLoginLife = 10 * time.Minute
	maxMachine       = 100 // bytes
	maxProgramDays   = 366
)

// ErrLoginEnded is returned for a request that is too old, or was changed.
var ErrLoginEnded = errors.New(`this login request is no longer valid; run "consort login" again`)

// SignProgramLogin returns a request as text for an address, and its code.
func (s *Service) SignProgramLogin(r ProgramLogin) (signed, code string, err error) {
	switch {
	case len(r.SHA256) != sha256.Size:
		err = fmt.Errorf("%w: the hash of the token must be a SHA-256", command.ErrInvalid)
	case r.Machine == "" || len(r.Machine) > maxMachine || !isPrintable(r.Machine):
		err = fmt.Errorf("%w: the name of the machine must have 1 to %d printable characters", command.ErrInvalid, maxMachine)
	case !slices.Contains([]string{state.ScopeAll, state.ScopeJobs, state.ScopeRead}, r.Scope):
		err = fmt.Errorf("%w: unknown scope %.20q; the scopes are all, jobs and read", command.ErrInvalid, r.Scope)
	case r.Days < 1 || r.Days > maxProgramDays:
		err = fmt.Errorf("%w: the token can be valid for 1 to %d days", command.ErrInvalid, maxProgramDays)
	}
	if err != nil {
		return "", "", err
	}
	data, err := json.Marshal(r)
	if err != nil {
		return "", "", err
	}
	signed = pki.Sign(s.cfg.LoginKey, data, s.cfg.WallClock().Add(ProgramLoginLife))
	return signed, s.loginCode(signed), nil
}

func isPrintable(text string) bool {
	return !slices.ContainsFunc([]rune(text), func(r rune) bool { return !unicode.IsPrint(r) })
}

// loginCode returns the code that program and browser show, so that the user can see that both have the same request.
// Only the server can compute it. It has no vowels and no digits, so it contains no words and is easy to compare.
func (s *Service) loginCode(signed string) string {
	const letters = "BCDFGHJKLMNPQRSTVWXZ"
	mac := hmac.New(sha256.New, s.cfg.LoginKey)
	mac.Write([]byte("code of " + signed))
	code := mac.Sum(nil)[:8]
	for i, b := range code {
		code[i] = letters[int(b)%len(letters)]
	}
	return string(code[:4]) + "-" + string(code[4:])
}

// ReadProgramLogin returns a signed request and its code. It fails with ErrLoginEnded.
func (s *Service) ReadProgramLogin(signed string) (r ProgramLogin, code string, err error) {
	data, valid := pki.Verify(s.cfg.LoginKey, signed, s.cfg.WallClock())
	if !valid || json.Unmarshal(data, &r) != nil {
		return ProgramLogin{}, "", ErrLoginEnded
	}
	return r, s.loginCode(signed), nil
}

// ConfirmProgramLogin lets the program act for p. client is the address of the browser.
func (s *Service) ConfirmProgramLogin(ctx context.Context, p auth.Principal, signed, client string) error {
	r, _, err := s.ReadProgramLogin(signed)
	if err != nil {
		return err
	}
	_, token, err := s.AddToken(ctx, p, NewToken{
		User: p.Name, Name: "consort on " + r.Machine, Scope: r.Scope, SHA256: r.SHA256,
		Expires: s.cfg.WallClock().AddDate(0, 0, r.Days),
	})
	if err != nil {
		return err
	}
	if token.GetUser() != p.Name || token.GetRevokedUs() > 0 {
		return fmt.Errorf("%w: it was already confirmed", ErrLoginEnded)
	}
	s.RecordLogin(ctx, Login{User: p.Name, Method: state.LoginByCommandLine, Client: client})
	return nil
}
