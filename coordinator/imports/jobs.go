package imports

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// Limits of the jobs in one command. If they are too much for the state all the same, the command is divided.
const (
	jobsPerCommand  = 24
	bytesPerCommand = 48 << 10
)

var outcomeWords = map[command.ImportOutcome_Kind]string{
	command.ImportOutcome_REFUSED: userapi.ImportRefused, command.ImportOutcome_ADDED: userapi.ImportAdded,
	command.ImportOutcome_REPLACED: userapi.ImportReplaced, command.ImportOutcome_KEPT: userapi.ImportKept,
	command.ImportOutcome_DELETED: userapi.ImportDeleted,
}

func outcomeView(o *command.ImportOutcome) userapi.ImportOutcome {
	return userapi.ImportOutcome{Outcome: outcomeWords[o.Kind], ID: o.Job, Notes: o.Notes}
}

// CheckJobs returns what ImportJobs would do with jobs that have some former ids.
func (s *Service) CheckJobs(ctx context.Context, p auth.Principal, r userapi.ImportCheck) ([]userapi.ImportOutcome, error) {
	if err := s.begin(ctx, p, r.Source, len(r.FormerIDs)); err != nil {
		return nil, err
	}
	if len(r.Outlines) > 0 && len(r.Outlines) != len(r.FormerIDs) {
		return nil, fmt.Errorf("%w: give one outline for each former id, or none", command.ErrInvalid)
	}
	outcomes := make([]userapi.ImportOutcome, len(r.FormerIDs))
	return outcomes, s.cfg.State.View(func(v *state.View) error {
		for i, id := range r.FormerIDs {
			former, err := v.FormerJob(id)
			if errors.Is(err, state.ErrNotFound) {
				outcomes[i].Outcome = userapi.ImportAdded
				continue
			}
			if err != nil {
				return err
			}
			j, err := v.JobOrDeleted(former.Job)
			if err != nil {
				return err
			}
			outcomes[i] = outcomeView(former.Outcome(r.Source, j))
			if outcomes[i].Outcome != userapi.ImportKept || len(r.Outlines) == 0 || j.WasArchivedHere() {
				continue
			}
			if err := compare(v, j, r.Outlines[i], &outcomes[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

// ImportJobs imports jobs in their order, and returns an outcome for each. After an error, some may be imported.
// The staged files of a job with over 100 results then stay on the disk until that job is imported and deleted.
func (s *Service) ImportJobs(
	ctx context.Context, p auth.Principal, source string, given []userapi.ImportedJob,
) ([]userapi.ImportOutcome, error) {
	check := userapi.ImportCheck{Source: source}
	for _, j := range given {
		check.FormerIDs = append(check.FormerIDs, j.FormerID)
		check.Outlines = append(check.Outlines, userapi.ImportOutline{
			Inputs: j.Inputs, Spares: j.Spares, Results: j.Results, Logs: j.Logs,
		})
	}
	outcomes, err := s.CheckJobs(ctx, p, check)
	if err != nil {
		return nil, err
	}

	var waiting []*preparedJob
	size := 0
	for i := range given {
		if o := outcomes[i].Outcome; o != userapi.ImportAdded && o != userapi.ImportReplaced {
			continue
		}
		j, err := s.prepare(ctx, source, &given[i], &outcomes[i])
		if err == nil {
			err = s.bundleInputs(ctx, p, j)
		}
		if err == nil {
			err = s.stage(ctx, p, j)
		}
		if err != nil {
			if outcomes[i], err = refusal(err); err != nil {
				return nil, err
			}
			continue
		}
		if len(waiting) == jobsPerCommand || size+proto.Size(j.body) > bytesPerCommand {
			if err := s.propose(ctx, p, source, waiting); err != nil {
				return nil, err
			}
			waiting, size = nil, 0
		}
		waiting, size = append(waiting, j), size+proto.Size(j.body)
	}
	return outcomes, s.propose(ctx, p, source, waiting)
}

// stage stores the parts of a manifest that do not fit into the command of their job.
func (s *Service) stage(ctx context.Context, p auth.Principal, j *preparedJob) error {
	hashes, parts := j.held.partHashes, j.parts
	if len(parts) > 0 {
		j.body.LastPart, parts = parts[len(parts)-1], parts[:len(parts)-1]
	}
	for _, part := range parts {
		body := &command.StageImport{
			Job: j.body.Request.Id, Number: int32(len(hashes)), Part: part, Repairs: j.body.Repairs > 0,
		}
		if _, err := command.Do(ctx, s.cfg.Log, p.Command(body)); err != nil {
			return err
		}
		hashes = append(hashes, command.PartHash(part.Files))
	}
	if len(hashes) > 0 {
		j.body.StagedParts, j.body.StagedHash = int32(len(hashes)), command.ManifestHash(hashes)
	}
	return nil
}

// propose imports jobs with one command, or with several if that is refused as a whole. It sets their outcomes.
func (s *Service) propose(ctx context.Context, p auth.Principal, source string, jobs []*preparedJob) error {
	if len(jobs) == 0 {
		return nil
	}
	body := &command.ImportJobs{Source: source}
	for _, j := range jobs {
		body.Jobs = append(body.Jobs, j.body)
	}
	result, err := command.Do(ctx, s.cfg.Log, p.Command(body))
	if err == nil {
		for i, j := range jobs {
			*j.outcome = outcomeView(result.Imported[i])
			j.outcome.Notes = slices.Concat(j.outcome.Notes, j.notes)
		}
		return nil
	}

	refused, err := refusal(err)
	if err != nil || len(jobs) == 1 {
		*jobs[0].outcome = refused
		return err
	}
	if err := s.propose(ctx, p, source, jobs[:len(jobs)/2]); err != nil {
		return err
	}
	return s.propose(ctx, p, source, jobs[len(jobs)/2:])
}
