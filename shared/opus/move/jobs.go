package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"consort/shared/opus"
	"consort/shared/opus/installation"
	"consort/shared/userapi"
)

// Limits of the jobs that are sent together. The server keeps files that no job has only for a while.
const (
	batchJobs  = 500
	batchFiles = 10_000
	batchBytes = 1 << 30
	batchText  = userapi.MaxImportBytes / 8 // JSON can need six bytes for one
)

const unendedMessage = "had not ended when it was moved from OPUS"

// batch is jobs with their files.
type batch struct {
	jobs  []userapi.ImportedJob
	files []userapi.ImportFile
	bytes int64
	text  int
}

func (m *mover) moveJobs(ctx context.Context) error {
	total, err := m.From.CountJobs(ctx)
	if err != nil {
		return err
	}
	var rows []*installation.Job
	err = m.From.EachJob(ctx, func(j *installation.Job) (err error) {
		if j.Err != nil {
			m.leaveOut(&m.Jobs, "job", j.ID, j.Err)
		} else if rows = append(rows, j); len(rows) == batchJobs {
			err, rows = m.moveRows(ctx, rows, total), rows[:0]
		}
		return err
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	return m.moveRows(ctx, rows, total)
}

// moveRows reads the files of only those jobs that the server lacks.
func (m *mover) moveRows(ctx context.Context, rows []*installation.Job, total int) error {
	formerIDs := make([]string, len(rows))
	for i, j := range rows {
		formerIDs[i] = j.ID
	}
	outcomes, err := m.To.CheckImport(ctx, m.source, formerIDs)
	if err != nil {
		return fmt.Errorf("ask for the imported jobs: %w", err)
	}
	b := new(batch)
	for i, j := range rows {
		done := m.Jobs.Added + m.Jobs.Replaced + m.Jobs.Kept + m.Jobs.Deleted + m.Jobs.LeftOut + len(b.jobs)
		r := &jobReader{mover: m, job: j, progress: fmt.Sprintf("jobs: %d of %d", done, total)}
		m.Progress(r.progress)
		if o := outcomes[i]; o.Outcome != userapi.ImportAdded && o.Outcome != userapi.ImportReplaced {
			m.record(&m.Jobs, "job", j.ID, o)
			continue
		}
		job, err := r.read(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			m.leaveOut(&m.Jobs, "job", j.ID, err)
			continue
		}
		m.Files += len(r.files)
		m.Bytes += r.bytes
		if m.DryRun {
			m.record(&m.Jobs, "job", j.ID, outcomes[i])
			continue
		}
		b.jobs, b.files, b.bytes, b.text = append(b.jobs, job), append(b.files, r.files...), b.bytes+r.bytes, b.text+r.text
		if len(b.files) >= batchFiles || b.bytes >= batchBytes || b.text >= batchText {
			if err := m.send(ctx, b); err != nil {
				return err
			}
		}
	}
	return m.send(ctx, b)
}

// send imports the jobs of a batch, and empties it.
func (m *mover) send(ctx context.Context, b *batch) error {
	if len(b.jobs) == 0 {
		return nil
	}
	if err := m.To.ImportFiles(ctx, b.files); err != nil {
		return fmt.Errorf("send the files of job %s and later ones: %w", b.jobs[0].FormerID, err)
	}
	if err := m.sendJobs(ctx, b.jobs); err != nil {
		return err
	}
	*b = batch{}
	return nil
}

// sendJobs halves a list that is refused as a whole, until it has found the job that is the reason.
func (m *mover) sendJobs(ctx context.Context, jobs []userapi.ImportedJob) error {
	outcomes, err := m.To.ImportJobs(ctx, m.source, jobs)
	switch {
	case isRefusal(err) && len(jobs) == 1:
		m.leaveOut(&m.Jobs, "job", jobs[0].FormerID, err)
	case isRefusal(err):
		if err := m.sendJobs(ctx, jobs[:len(jobs)/2]); err != nil {
			return err
		}
		return m.sendJobs(ctx, jobs[len(jobs)/2:])
	case err != nil:
		return fmt.Errorf("import job %s and later ones: %w", jobs[0].FormerID, err)
	}
	for i, o := range outcomes {
		m.record(&m.Jobs, "job", jobs[i].FormerID, o)
	}
	return nil
}

// jobReader reads one job with its files.
type jobReader struct {
	*mover
	job      *installation.Job
	progress string

	files []userapi.ImportFile
	bytes int64
	text  int // about the size of its values
	// archived jobs may have lost their files on purpose, so each missing one is no news.
	archived bool
}

func (r *jobReader) note(format string, args ...any) { r.mover.note("job", r.job.ID, format, args...) }

var archivedMessage = regexp.MustCompile(`Job archived \(phase was (\w+)\)`)

func (r *jobReader) read(ctx context.Context) (job userapi.ImportedJob, err error) {
	j := r.job
	owner, hasOwner := r.owners[j.Owner]
	if !hasOwner {
		return job, fmt.Errorf("its owner %s was left out", j.Owner.Name)
	}
	v := r.versionOf(j, r.note)
	if v == nil {
		return job, fmt.Errorf("its code %s was left out", j.Code)
	}
	job = userapi.ImportedJob{FormerID: j.ID, Definition: r.codes[j.Code].name + "@" + v.number, Owner: owner,
		Label: j.Label, Phase: j.Phase, Public: !r.From.Settings.CheckOwner, Message: j.Message, BatchID: j.BatchID,
		Created: j.Created, Started: j.Started, Ended: j.Ended, RunLimitSeconds: int64(j.RunLimit.Seconds())}
	r.archived, r.text = j.Phase == "ARCHIVED", len(j.Message)
	if err := r.readFields(ctx, &job, v); err != nil {
		return job, err
	}
	if j.Phase != "PENDING" {
		if err := r.readResults(ctx, &job, v); err != nil {
			return job, err
		}
	}
	if m := archivedMessage.FindStringSubmatch(j.Message); r.archived && len(job.Results)+len(job.Logs) > 0 {
		job.Phase, job.Message = "COMPLETED", strings.Trim(archivedMessage.ReplaceAllString(j.Message, ""), ". ")
		if m != nil && m[1] != "ARCHIVED" {
			job.Phase = m[1]
		}
		if err := r.keepArchived(ctx, &job); err != nil {
			return job, err
		}
	}
	switch job.Phase {
	case "PENDING", "COMPLETED", "ERROR", "ABORTED", "ARCHIVED":
	case "QUEUED", "EXECUTING", "HELD", "SUSPENDED", "UNKNOWN":
		job.Phase, job.Message, job.Unended = "ERROR", unendedMessage, true
	default:
		return job, fmt.Errorf("%q is not a phase", job.Phase)
	}
	return job, nil
}

// keepArchived leaves a job ARCHIVED if OPUS has deleted its results, and only logs are left.
func (r *jobReader) keepArchived(ctx context.Context, job *userapi.ImportedJob) error {
	results, err := r.From.Results(ctx, r.job)
	if len(results) > 0 && len(job.Results) == 0 {
		job.Phase, job.Message, job.Logs = r.job.Phase, r.job.Message, nil
	} else if missing := len(results) - len(job.Results); missing > 0 {
		r.MissingFiles += missing
		r.note("is archived, and %d of its %d results are missing", missing, len(results))
	}
	return err
}

func (r *jobReader) readFields(ctx context.Context, job *userapi.ImportedJob, v *version) error {
	fields, err := r.From.Fields(ctx, r.job)
	if err != nil {
		return err
	}
	for _, f := range fields {
		name, declared := opus.Field(v.definition, f.Name)
		if !declared {
			name = f.Name
		}
		r.text += len(f.Name) + len(f.Text) + 50
		if !declared && slices.Contains([]string{"runId", "executionDuration", "destruction"}, name) {
			continue // the job itself has these
		}
		if f.Path != "" {
			file, err := r.readFile(ctx, name, f.Path, f.Entity)
			if err == nil {
				job.Inputs = append(job.Inputs, file)
				continue
			} else if !errors.Is(err, errMissing) {
				return err
			}
		}
		job.Values = append(job.Values, userapi.ImportedValue{Name: name, Value: f.Text})
	}
	return nil
}

// logFiles has the names of logs on the server, and those of their files.
var logFiles = [][2]string{{"stdout", "stdout.log"}, {"stderr", "stderr.log"}, {"provenance.json", "provenance.json"},
	{"provenance.xml", "provenance.xml"}, {"provenance.svg", "provenance.svg"}}

func (r *jobReader) readResults(ctx context.Context, job *userapi.ImportedJob, v *version) error {
	results, err := r.From.Results(ctx, r.job)
	if err != nil {
		return err
	}
	known := map[string]bool{}
	for _, result := range results {
		name, _ := opus.Result(v.definition, result.Name)
		known[result.Path], r.text = true, r.text+len(result.Path)+50
		file, err := r.readFile(ctx, cmp.Or(name, result.Name), result.Path, result.Entity)
		if errors.Is(err, errMissing) {
			continue
		} else if err != nil {
			return err
		}
		file.ContentType = result.ContentType
		job.Results = append(job.Results, file)
	}
	if err := r.noteUnlisted(known); err != nil {
		return err
	}
	for _, log := range logFiles {
		sum, _, err := r.hash(ctx, "jobdata/"+r.job.ID+"/"+log[1])
		switch {
		case err == nil:
			job.Logs = append(job.Logs, userapi.ImportedFile{Name: log[0], SHA256: sum})
		case errors.Is(err, installation.ErrLink), errors.Is(err, installation.ErrNoFile):
			r.MissingFiles++
			r.note("%v", err)
		case !isMissing(err):
			return err
		}
	}
	return nil
}
