package attempts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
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
	if err := s.checkLogs(a, r.Facts); err != nil {
		return siteapi.Answer{}, err
	}
	return s.propose(ctx, a, &command.ReportAttempt{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, State: r.State, Facts: facts(r.Facts),
	})
}

// Return gives back a lease under which the code never started. The job keeps its place in the queue.
func (s *Service) Return(ctx context.Context, a Attempt, r siteapi.ReturnRequest) (siteapi.Answer, error) {
	return s.propose(ctx, a, returnLease(a, r.Reason, false))
}

// returnLease is the command that takes a lease back. With hold, the job then waits for its user.
func returnLease(a Attempt, reason string, hold bool) *command.ReturnLease {
	return &command.ReturnLease{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, Hold: hold,
		Reason: fmt.Sprintf("site %s: %s", a.Site, command.Clip(reason, maxReason)),
	}
}

// Fail ends an attempt that did not complete.
func (s *Service) Fail(ctx context.Context, a Attempt, r siteapi.FailRequest) (siteapi.Answer, error) {
	if err := s.checkLogs(a, r.Facts); err != nil {
		return siteapi.Answer{}, err
	}
	incomplete, err := s.incompleteOutputs(ctx, a, r.Parts, r.Hash)
	if err != nil {
		return siteapi.Answer{}, err
	}
	answer, err := s.propose(ctx, a, &command.FailAttempt{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, Class: string(r.Class), Message: command.Clip(r.Message, maxMessage),
		Facts: facts(
			r.Facts,
		), Fragment: fragment(r.Fragment), RetryAfterSeconds: retryDelay(a.Epoch), Incomplete: incomplete,
		MayResume: r.Elsewhere && r.Class == definition.ClassLost,
	})
	if err == nil {
		s.discardLeftovers(ctx, a)
	}
	return answer, err
}

// retryDelay is 5 s after the first attempt, doubled with each further one, at most 5 min.
func retryDelay(epoch uint64) (seconds int64) { return min(int64(5)<<min(epoch-1, 6), 300) }

// Close ends a cancelled attempt with its last facts.
func (s *Service) Close(ctx context.Context, a Attempt, r siteapi.CloseRequest) (siteapi.Answer, error) {
	if err := s.checkLogs(a, r.Facts); err != nil {
		return siteapi.Answer{}, err
	}
	incomplete, err := s.incompleteOutputs(ctx, a, r.Parts, r.Hash)
	if err != nil {
		return siteapi.Answer{}, err
	}
	answer, err := s.propose(ctx, a, &command.CloseAttempt{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, Facts: facts(r.Facts), Fragment: fragment(r.Fragment), Incomplete: incomplete,
	})
	if err == nil {
		s.discardLeftovers(ctx, a)
	}
	return answer, err
}

// discardLeftovers drops what only an open attempt needs. What remains after an error is removed by housekeeping.
func (s *Service) discardLeftovers(ctx context.Context, a Attempt) {
	if err := s.cfg.Uploads.Discard(ctx, a.Job, a.Epoch); err != nil {
		s.cfg.Logger.Warn("discard uploads of a closed attempt", "job", a.Job, "epoch", a.Epoch, "error", err)
	}
}
