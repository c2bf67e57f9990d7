// Package imports adds the jobs and accounts of another system, for operators. It knows no such system: a client
// reads it, and decides what each job and account becomes. Everything here can be repeated.
package imports

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/accounts"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// maxSource is the greatest length in bytes of the name of the other system.
const maxSource = 500

// State is the replicated state.
type State interface {
	View(func(*state.View) error) error
}

// Files has the files of all nodes.
type Files interface {
	Stat(sha256 string) (content.File, error)
	MakeSafe(ctx context.Context, files []content.File) error
}

// Config wires a Service.
type Config struct {
	Log         command.Log
	State       State
	Accounts    *accounts.Service
	Files       Files
	Disk        *content.Store // of this node
	Jobs        *jobs.Service
	Definitions *definitions.Service
	Guard       *auth.Guard
}

// Service is safe for concurrent use.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// Allow fails unless p may import. Callers ask before they read a large request.
func (s *Service) Allow(ctx context.Context, p auth.Principal) error {
	if err := s.cfg.Guard.Allow(p, auth.Import, auth.Cluster); err != nil {
		return err
	}
	return s.cfg.Log.WaitRead(ctx)
}

// begin checks a request with some entries from a source.
func (s *Service) begin(ctx context.Context, p auth.Principal, source string, entries int) error {
	if err := s.Allow(ctx, p); err != nil {
		return err
	}
	if source == "" || len(source) > maxSource {
		return fmt.Errorf("%w: source must name the other system in 1 to %d bytes", command.ErrInvalid, maxSource)
	}
	return checkCount(entries)
}

func checkCount(entries int) error {
	if entries > userapi.MaxImportBatch {
		return fmt.Errorf("%w: the request has %d entries; send at most %d at once", command.ErrTooLarge, entries,
			userapi.MaxImportBatch)
	}
	return nil
}

// problem is why one job or account is refused. Other errors end the request.
type problem string

func (p problem) Error() string { return string(p) }

func problemf(format string, args ...any) error { return problem(fmt.Sprintf(format, args...)) }

// refusal returns the outcome for an error that concerns only one job or account, and other errors as they are.
func refusal(err error) (userapi.ImportOutcome, error) {
	var p problem
	for _, kind := range []error{command.ErrInvalid, command.ErrTooLarge, command.ErrNotFound, command.ErrIncomplete} {
		if errors.Is(err, kind) {
			p = problem(err.Error())
		}
	}
	if p == "" && !errors.As(err, &p) {
		return userapi.ImportOutcome{}, err
	}
	return userapi.ImportOutcome{Outcome: userapi.ImportRefused, Notes: []string{string(p)}}, nil
}
