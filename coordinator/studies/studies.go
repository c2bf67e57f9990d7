// Package studies describes all jobs behind a result, with each sweep as one step. It knows nothing of HTTP.
//
//	walk.go    finds the jobs and the steps
//	project.go follows the files that scripts have read
//	order.go   puts the steps in order
//	copies.go  where the record ends at results that were sent again
//	record.go  what a crate has of one job
//	files.go   the content of the files that records name
//	keep.go    keeps these files longer
//	graph.go   the steps in pictures and trees
//	deletion.go the later steps that lose their history by a deletion
//	public.go  makes a job public with its history; publicplan.go and publicrows.go list what that shows
package studies

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Service is safe for concurrent use. Its methods take sweep:NAME, or an id of a job or result as provenance.Query has.
type Service struct {
	Log         command.Log
	State       provenance.State
	Accounts    *state.Accounts
	Files       provenance.Files
	Jobs        *jobs.Service
	Sweeps      *sweeps.Service
	Definitions *definitions.Service
	Provenance  *provenance.Service
	Guard       *auth.Guard
	WallClock   func() time.Time
}

// Open finds all that is behind a job or a sweep, as far as p may read it. It is for people, so the public rows of a
// sweep are one step, even if p may not read that sweep.
func (s *Service) Open(ctx context.Context, p auth.Principal, id string) (*Study, error) {
	w := s.newStudy(p)
	w.joinsPublicRows = true
	if err := w.addRoot(ctx, id); err != nil {
		return nil, err
	}
	return w, w.walk(ctx)
}

// OpenAll is Open for a query. All sweeps among its steps can be read, as a crate requires.
func (s *Service) OpenAll(ctx context.Context, p auth.Principal, q userapi.StudyQuery) (*Study, error) {
	if len(q.IDs) > userapi.MaxStudyIDs {
		return nil, fmt.Errorf("%w: name at most %d jobs or sweeps", command.ErrInvalid, userapi.MaxStudyIDs)
	}

	w := s.newStudy(p)
	w.without = q.Without
	w.secrets = q.Secrets
	for _, id := range q.IDs {
		if err := w.addRoot(ctx, id); err != nil {
			return nil, err
		}
	}
	return w, w.walk(ctx)
}

// addRoot enqueues the jobs that an identifier names.
func (w *Study) addRoot(ctx context.Context, id string) error {
	if name, isSweep := strings.CutPrefix(id, definition.SweepScheme); isSweep {
		name, _, _ = strings.Cut(name, "/")
		rows, err := w.Sweeps.OpenRoster(ctx, w.caller, name)
		if err != nil {
			return err
		}
		w.stepOf(rows.Record.Id).Sweep = rows.Record.Name
		for i := range rows.Len() {
			if job, phase := rows.Job(i); phase == uws.Completed && job != "" {
				w.enqueue(job)
			}
		}
		return nil
	}

	found, err := w.Provenance.Resolve(ctx, w.caller, id)
	if err != nil {
		return err
	}
	if found.Job == "" || !strings.HasPrefix(found.Node.Local, found.Job) {
		return fmt.Errorf("%w: this identifier does not belong to a job that you may read, or to such a job's "+
			"result; name a job, a result or sweep:NAME",
			command.ErrInvalid)
	}
	w.enqueue(found.Job)
	return nil
}

// WriteJobs writes the lines that userapi.JobRecord and userapi.JobSecrets describe.
func (w *Study) WriteJobs(to io.Writer) error {
	lines := json.NewEncoder(to)
	lines.SetEscapeHTML(false)
	if err := lines.Encode(&w.Study); err != nil {
		return err
	}
	for _, step := range w.placed {
		written := study.WrittenGroups{}
		before := new(record)
		for _, m := range step.members {
			err := w.State.View(func(v *state.View) error {
				r, err := w.read(v, w.caller, m.id)
				if err == nil {
					before, err = r, r.complete(v, before)
				}
				return err
			})
			if m.hasProject {
				before.Project = m.project.record(written)
			}
			if err == nil {
				err = lines.Encode(&before.JobRecord)
			}
			if err != nil {
				return err
			}
		}
	}
	return w.writeSecrets(lines)
}
