package attempts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// maxMessage is the greatest length in bytes of the reason for a failure.
const maxMessage = 4 << 10

// reportable are the states that a site reports. An attempt ends by calls of their own.
var reportable = []string{
	state.AttemptStaging, state.AttemptSubmitted, state.AttemptRunning, state.AttemptSuspended, state.AttemptUploading,
}

// Report moves an attempt forward.
func (s *Service) Report(ctx context.Context, a Attempt, r siteapi.Report) (siteapi.Answer, error) {
	if !slices.Contains(reportable, r.State) {
		return siteapi.Answer{}, fmt.Errorf(
			"%w: unknown state %.40q; supported: %s", command.ErrInvalid, r.State, strings.Join(reportable, ", "),
		)
	}
	if err := s.checkLogs(ctx, a, r.Facts); err != nil {
		return siteapi.Answer{}, err
	}
	if r.Facts.Files != nil { // only the last message has an archive
		r.Facts.Files.Home = nil
	}
	return s.propose(ctx, a, &command.ReportAttempt{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, State: r.State, Facts: facts(r.Facts),
	})
}

// Return gives back a lease under which the code never started. The job keeps its place in the queue.
func (s *Service) Return(ctx context.Context, a Attempt, r siteapi.ReturnRequest) (siteapi.Answer, error) {
	c := returnLease(a, r.Reason, false)
	c.Moved = r.Moved
	c.ArrayRefused = r.ArrayRefused
	c.WasHeld = r.WasHeld

	failpoint.Here("coordinator-before-return-commit")
	answer, err := s.propose(ctx, a, c)
	failpoint.Here("coordinator-after-return-commit")
	if err == nil {
		s.discardLeftovers(ctx, a)
	}
	return answer, err
}

// returnLease is the command that takes a lease back. With hold, the job then waits for its user.
func returnLease(a Attempt, reason string, hold bool) *command.ReturnLease {
	return &command.ReturnLease{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, Hold: hold,
		Reason: fmt.Sprintf("site %s: %s", a.Site, usertext.Clip(reason, maxReason)),
	}
}

// Fail ends an attempt that did not complete.
func (s *Service) Fail(ctx context.Context, a Attempt, r siteapi.FailRequest) (siteapi.Answer, error) {
	r.Code = siteapi.KnownFailureCode(r.Code)

	if r.Class == definition.ClassStopped {
		return s.stop(ctx, a, r)
	}
	raised, err := s.raiseMemory(ctx, a, &r)
	if err != nil {
		return siteapi.Answer{}, err
	}
	elsewhere, err := s.triesElsewhere(ctx, a, &r)
	if err != nil {
		return siteapi.Answer{}, err
	}
	linked, isWrongSite, err := s.linkedCredential(ctx, a, &r)
	if err != nil {
		return siteapi.Answer{}, err
	}
	moves, err := s.countMoves(a)
	if err != nil {
		return siteapi.Answer{}, err
	}
	delay := max(retryDelay(a.Epoch-moves), min(r.PauseSeconds, maxRetryDelay))
	if elsewhere = elsewhere || isWrongSite; elsewhere {
		delay = 0
	}
	return s.end(ctx, a, ending{r.Parts, r.Hash, r.Facts, r.Fragment},
		func(f *command.Facts, signed *command.Fragment, incomplete *command.Manifest) proto.Message {
			return &command.FailAttempt{
				Job: a.Job, Epoch: a.Epoch, Site: a.Site,
				Class: usertext.Clip(string(r.Class), maxText), Code: r.Code, Message: usertext.Clip(r.Message, maxMessage),
				Facts: f, Fragment: signed, Incomplete: incomplete, RaisedMemory: raised, TryElsewhere: elsewhere,
				RetryAfterSeconds: delay, MayResume: r.Elsewhere && r.Class == definition.ClassLost, LinkedCredential: linked,
			}
		})
}

// countMoves returns how many earlier attempts of the job ended with a move. They do not delay a retry.
func (s *Service) countMoves(a Attempt) (moves uint64, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		all, err := v.Attempts(a.Job)
		for _, earlier := range all {
			if earlier.Moved && earlier.Epoch < a.Epoch {
				moves++
			}
		}
		return err
	})
	return moves, err
}

// retryDelay is 5 s after the first attempt, doubled with each further one, at most 5 min.
func retryDelay(epoch uint64) (seconds int64) { return min(int64(5)<<min(epoch-1, 6), maxRetryDelay) }

const maxRetryDelay = 300 // seconds

// Close ends a cancelled attempt with its last facts.
func (s *Service) Close(ctx context.Context, a Attempt, r siteapi.CloseRequest) (siteapi.Answer, error) {
	return s.end(ctx, a, ending{r.Parts, r.Hash, r.Facts, r.Fragment},
		func(f *command.Facts, signed *command.Fragment, incomplete *command.Manifest) proto.Message {
			return &command.CloseAttempt{
				Job: a.Job, Epoch: a.Epoch, Site: a.Site, Facts: f, Fragment: signed, Incomplete: incomplete,
			}
		})
}

// ending is what a fail or close report has besides its cause.
type ending struct {
	parts    int
	hash     string
	facts    siteapi.Facts
	fragment *siteapi.Fragment
}

// leaveOut adds a note about a part of the report that is not stored. It comes first, because only the first notes are
// kept.
func (e *ending) leaveOut(what string, why error) {
	note := siteapi.Note{Text: fmt.Sprintf("%s not stored: %v", what, why)}
	e.facts.SetNotes(slices.Insert(e.facts.CodedNotes(), 0, note))
}

// end ends an attempt that did not complete, with the command that newCommand makes. It leaves out what cannot be
// stored, because a refusal would leave the job without an end.
func (s *Service) end(
	ctx context.Context, a Attempt, e ending,
	newCommand func(*command.Facts, *command.Fragment, *command.Manifest) proto.Message,
) (siteapi.Answer, error) {
	e.facts.Logs = slices.DeleteFunc(e.facts.Logs, func(l siteapi.Log) bool {
		err := s.checkLogs(ctx, a, siteapi.Facts{Logs: []siteapi.Log{l}})
		if err != nil {
			e.leaveOut("a log is", err)
			e.fragment = nil // it names the log, and would not match the record
		}
		return err != nil
	})

	if err := s.checkHome(a, e.facts.Files); isRefusal(err) {
		e.leaveOut("the files of the temporary home directory are", err)
		files := *e.facts.Files
		files.Home = nil
		files.AllSent = false
		e.facts.Files = &files
	} else if err != nil {
		return siteapi.Answer{}, err
	}

	incomplete, err := s.incompleteOutputs(ctx, a, e.parts, e.hash)
	if isRefusal(err) {
		incomplete = nil
		e.leaveOut("the outputs are", err)
	} else if err != nil {
		return siteapi.Answer{}, err
	}

	answer, err := s.propose(ctx, a, newCommand(facts(e.facts), fragment(e.fragment), incomplete))
	if isRefusal(err) && e.fragment != nil {
		e.leaveOut("the site's signed record is", err)
		answer, err = s.propose(ctx, a, newCommand(facts(e.facts), nil, incomplete))
	}
	if isRefusal(err) {
		e.facts.Logs = nil
		e.leaveOut("outputs and logs are", err)
		answer, err = s.propose(ctx, a, newCommand(facts(e.facts), nil, nil))
	}
	if err == nil {
		s.discardLeftovers(ctx, a)
	}
	return answer, err
}

// isRefusal reports whether an error is caused by the content of a report, so that the same report would fail again.
func isRefusal(err error) bool {
	return errors.Is(err, command.ErrInvalid) || errors.Is(err, command.ErrIncomplete) ||
		errors.Is(err, command.ErrTooLarge) || errors.Is(err, definitions.ErrNotFound)
}

// discardLeftovers drops what only an open attempt needs. What remains after an error is removed by housekeeping.
func (s *Service) discardLeftovers(ctx context.Context, a Attempt) {
	if err := s.cfg.Uploads.Discard(ctx, a.Job, a.Epoch); err != nil {
		s.cfg.Logger.Warn("cannot delete the uploaded files of an attempt that has ended", "job", a.Job, "epoch", a.Epoch, "error", err)
	}
}
