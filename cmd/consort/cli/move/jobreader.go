package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/lazyregexp"
	"consort/shared/opus"
	"consort/shared/prov"
	"consort/shared/userapi"
)

const unendedMessage = "had not ended when it was moved from OPUS"

// jobReader reads one job with its files. Several run at the same time, so it changes nothing of its mover.
type jobReader struct {
	*mover
	job      *installation.Job
	progress string
	// archived jobs may have lost their files on purpose, so each missing one is no news.
	archived bool

	imported         userapi.ImportedJob
	err              error // why the job is left out
	notes            []string
	files            []userapi.ImportFile
	bytes            int64
	text             int // about the size of its values
	missing, changed int // files
}

func (m *mover) readJob(ctx context.Context, j row, progress string) *jobReader {
	r := &jobReader{mover: m, job: j.Job, progress: progress}
	r.imported, r.err = r.read(ctx, m.copies[j.place])
	return r
}

func (r *jobReader) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

var archivedMessage = lazyregexp.New(`Job archived \(phase was (\w+)\)`)

func (r *jobReader) read(ctx context.Context, own jobCopy) (job userapi.ImportedJob, err error) {
	j := r.job
	owner, hasOwner := r.owners[j.Owner]
	if !hasOwner {
		return job, fmt.Errorf("the job's owner %s was left out of the import", j.Owner.Name)
	}
	v := r.versionOf(j, own, r.note)
	if v == nil {
		return job, fmt.Errorf("the job's code %s was left out of the import", j.Code)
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
		r.missing += missing
		r.note("the job is archived, and %d of its %d results are missing", missing, len(results))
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
		if v.definition.Parameter(name) == nil || f.ByReference {
			f.Text = r.withoutKeys(name, f.Text)
		}
		job.Values = append(job.Values, userapi.ImportedValue{Name: name, Value: f.Text})
	}
	return nil
}

var webAddress = lazyregexp.New(`(?i)\b(https?|ftp)://\S+`)

// withoutKeys removes the keys from the URLs in an input that becomes a value, because all readers of a job see values.
func (r *jobReader) withoutKeys(name, text string) string {
	public := webAddress.ReplaceAllStringFunc(text, prov.PublicURL)
	if public != text {
		r.note("%s is imported without the key in its URL, because everybody who can read the job would see the key", name)
	}
	return public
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
			r.missing++
			r.note("%v", err)
		case !isMissing(err):
			return err
		}
	}
	return nil
}
