package move

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/ids"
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

	imported         userapi.ImportedJob
	err              error // why the job is left out
	notes            []string
	paths            []string // of its inputs and results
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
	c, err := findContents(ctx, r.From, j)
	if err != nil {
		return job, err
	}
	if j.Phase == "ARCHIVED" && !c.staysArchived(j.ID) {
		job.Phase, job.Message = j.BeforeArchiving()
	}

	r.paths, r.text = c.paths(), len(j.Message)
	r.readValues(&job, c, v)
	if err := r.readInputs(ctx, &job, c, v); err != nil {
		return job, err
	}
	if err := r.readResults(ctx, &job, c, v); err != nil {
		return job, err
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

// fieldName returns the name that a field of OPUS has here.
func fieldName(v *version, old string) (name string, declared bool) {
	name, declared = opus.Field(v.definition, old)
	return cmp.Or(name, old), declared
}

func (r *jobReader) readValues(job *userapi.ImportedJob, c *contents, v *version) {
	for _, f := range c.values {
		name, declared := fieldName(v, f.Name)
		r.text += len(f.Name) + len(f.Text) + 50
		if !declared && slices.Contains([]string{"runId", "executionDuration", "destruction"}, name) {
			continue // the job itself has these
		}
		isInputByURL := isAddress(f) && v.definition.Input(name) != nil
		isFetchedLater := isInputByURL && job.Phase == "PENDING"
		if !isFetchedLater && (v.definition.Parameter(name) == nil || f.ByReference) {
			f.Text = r.withoutKeys(name, f.Text)
		}
		if isInputByURL {
			job.Inputs = append(job.Inputs, userapi.ImportedFile{Name: name, URL: f.Text})
			continue
		}
		job.Values = append(job.Values, userapi.ImportedValue{Name: name, Value: f.Text})
	}
}

func (r *jobReader) readInputs(ctx context.Context, job *userapi.ImportedJob, c *contents, v *version) error {
	for _, f := range c.inputs {
		file, err := r.readFile(ctx, f, f.outlineOfInput())
		if err != nil {
			return err
		}
		if file.Name, _ = fieldName(v, f.Name); !ids.ValidField(file.Name) {
			file.Name = "other_input"
		}
		r.text += len(f.Path) + 50
		job.Inputs = append(job.Inputs, file)
	}
	for _, f := range c.spares {
		file, err := r.readFile(ctx, f, f.outline())
		if err != nil {
			return err
		}
		job.Spares = append(job.Spares, file)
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

func (r *jobReader) readResults(ctx context.Context, job *userapi.ImportedJob, c *contents, v *version) error {
	var unlisted []string
	for _, f := range c.results {
		file, err := r.readFile(ctx, f, f.outline())
		if err != nil {
			return err
		}
		if name, declared := opus.Result(v.definition, f.Name); declared {
			file.Name = name
		}
		if f.Name == "" {
			unlisted = append(unlisted, file.FileName)
		}
		r.text += len(f.Path) + 50
		job.Results = append(job.Results, file)
	}
	if len(unlisted) > 0 {
		r.note("the database does not list these files as results, so they are in the result other_results: %s", some(unlisted))
	}

	for _, f := range c.logs {
		log, err := r.readFile(ctx, f, userapi.ImportedFile{Name: f.Name})
		if err != nil {
			return err
		}
		if f.missing == nil {
			job.Logs = append(job.Logs, log)
		}
	}
	return nil
}
