package studies

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/study"
	"consort/shared/userapi"
)

// ErrUnconfirmed is returned if a request to make a job public lacks the confirmation of the present plan.
var ErrUnconfirmed = errors.New("this is not confirmed, or what would become public has changed since; look at the " +
	"list again, and confirm it")

// marksAtOnce is the number of jobs in one command.MarkHistory.
const marksAtOnce = 500

// MakePublic makes a job public with its history, or changes a public result. The result has no URL.
func (s *Service) MakePublic(
	ctx context.Context, p auth.Principal, id string, r userapi.MakePublic,
) (*userapi.PublicResult, error) {
	planned, err := s.planPublic(ctx, p, id, r)
	if err != nil {
		return nil, err
	}
	if r.Confirmation != planned.Confirmation {
		return nil, ErrUnconfirmed
	}

	list := listID(planned.history.Jobs)
	for part := range slices.Chunk(planned.history.Jobs, marksAtOnce) {
		if err := s.markHistory(ctx, p, &command.MarkHistory{Job: id, History: part, List: list}); err != nil {
			return nil, err
		}
	}
	result := planned.visitor.Rehearsal.Result
	body := &command.PublishResult{Job: id, Author: result.Author, Title: result.Title, Files: result.Files, List: list}
	if _, err := command.Do(ctx, s.Log, p.Command(body)); err != nil {
		return nil, err
	}
	return s.PublicResult(ctx, id)
}

// listID is the same for the same jobs.
func listID(jobs []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(jobs)), "")))
	return hex.EncodeToString(sum[:8])
}

// markHistory is not part of the request's one action, which is to publish: a marked job is as private as before.
func (s *Service) markHistory(ctx context.Context, p auth.Principal, body *command.MarkHistory) error {
	for {
		result, err := command.Do(command.WithoutOnce(ctx), s.Log, p.Command(body))
		if err != nil || result.Done {
			return err
		}
	}
}

// Withdraw ends a public result. It fails if the job is still public afterwards, in the history of another result.
func (s *Service) Withdraw(ctx context.Context, p auth.Principal, id string) error {
	if _, err := s.Jobs.Sharing(ctx, p, id); err != nil {
		return err
	}
	if _, err := command.Do(ctx, s.Log, p.Command(&command.WithdrawResult{Job: id})); err != nil {
		return err
	}

	others, err := s.PublicResultsOf(ctx, id)
	if err != nil || len(others) == 0 {
		return err
	}
	return fmt.Errorf("%w: job %s is no public result now, but its provenance stays public in the history of job %s; "+
		"to hide it, withdraw that result too", command.ErrIllegalPhase, id, others[0].Job)
}

// PublicResult returns the result that a job is, also if that is withdrawn. Everybody may know it. It has no URL.
func (s *Service) PublicResult(ctx context.Context, id string) (*userapi.PublicResult, error) {
	if err := s.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	record := s.Accounts.PublicResult(id)
	if record == nil {
		return nil, fmt.Errorf("%w: there is no public result with this id", command.ErrNotFound)
	}
	return s.viewOfPublic(record)
}

// ListPublic returns the public results of p, or all for those who may list all jobs. They have no URL.
func (s *Service) ListPublic(ctx context.Context, p auth.Principal) ([]userapi.PublicResult, error) {
	if err := s.Guard.Allow(p, auth.ListJobs, auth.Cluster); err != nil {
		return nil, err
	}
	if err := s.Log.WaitRead(ctx); err != nil {
		return nil, err
	}

	records := s.Accounts.AllPublicResults()
	err := s.State.View(func(v *state.View) error {
		records = slices.DeleteFunc(records, func(r *state.PublicResult) bool {
			j, err := v.Job(r.Job) // it can be withdrawn and deleted just now
			return err != nil || !s.Jobs.ReadsSources(p, j)
		})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.viewsOfPublic(ctx, records)
}

// PublicResultsOf returns the results with which a job is public, its own result first. Everybody may know them.
func (s *Service) PublicResultsOf(ctx context.Context, id string) ([]userapi.PublicResult, error) {
	all, err := s.PublicRecordOf(ctx, id)
	return slices.DeleteFunc(all, func(r userapi.PublicResult) bool { return !r.Withdrawn.IsZero() }), err
}

// Withdrawal returns when a job that was public has ceased to be. It is zero for all other jobs, and after an error.
func (s *Service) Withdrawal(ctx context.Context, id string) (last time.Time) {
	all, _ := s.PublicRecordOf(ctx, id)
	for _, r := range all {
		if r.Withdrawn.IsZero() {
			return time.Time{}
		}
		if r.Withdrawn.After(last) {
			last = r.Withdrawn
		}
	}
	return last
}

// PublicRecordOf is PublicResultsOf with the withdrawn results. A deleted job has only its own.
func (s *Service) PublicRecordOf(ctx context.Context, id string) ([]userapi.PublicResult, error) {
	if err := s.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	var records []*state.PublicResult
	if own := s.Accounts.PublicResult(id); own != nil {
		records = append(records, own)
	}
	err := s.State.View(func(v *state.View) error {
		j, err := v.Job(id)
		for _, r := range s.Accounts.MarkedResults(j.GetHistoryOf()) {
			if r.Job != id {
				records = append(records, r)
			}
		}
		return err
	})
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return nil, err
	}
	return s.viewsOfPublic(ctx, records)
}

func (s *Service) viewsOfPublic(ctx context.Context, records []*state.PublicResult) ([]userapi.PublicResult, error) {
	views := []userapi.PublicResult{}
	for _, record := range records {
		view, err := s.viewOfPublic(record)
		if err != nil {
			return nil, err
		}
		if err := meter.From(ctx).Take(lineMemory + 4*(len(view.BibTeX)+proto.Size(record))); err != nil {
			return nil, err
		}
		views = append(views, *view)
	}
	return views, nil
}

func (s *Service) viewOfPublic(r *state.PublicResult) (*userapi.PublicResult, error) {
	view := &userapi.PublicResult{
		Job: r.Job, Published: state.Time(r.PublishedUs), Withdrawn: state.Time(r.WithdrawnUs),
		Author: r.Author, Title: r.Title,
	}
	err := s.State.View(func(v *state.View) error {
		_, authority := v.Cluster()
		view.Identifier = prov.JobIRI(authority, r.Job)
		return nil
	})
	if err != nil || !r.IsPublic() {
		return view, err
	}

	year := s.WallClock().UTC().Year()
	if r.PublishedUs != 0 {
		year = view.Published.UTC().Year()
	}
	view.Citation, view.BibTeX = study.CiteResult(view, year)
	for _, file := range r.Files {
		view.Files = append(view.Files, definition.ResultScheme+file)
	}
	return view, nil
}
