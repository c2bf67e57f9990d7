package receive

import (
	"context"
	"encoding/json"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/ids"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file follows the step of a command, from its submission to the end of its delivery.

// Begin starts the step of a new command, whose line is given.
func (o *Origin) Begin(stateDir, line string) (err error) {
	top := o.Local(o.Top())
	o.Record, err = history.Open(stateDir, o.Here, top)
	o.Step = o.Record.NewStep(o.Here, top, o.Started)
	o.CommandID = o.Step.CommandID(line)
	o.Products = o.Record.Produced(top)
	return err
}

// Resume returns the origin that a step has kept. After an error, the origin lacks only the damaged steps.
func Resume(record *history.Record, step *history.Step) (*Origin, error) {
	o := &Origin{Record: record, Step: step, Sent: record.Sent(step.Submission.Sent)}
	if err := json.Unmarshal(step.Submission.Origin, o); err != nil {
		return nil, err
	}
	top := o.Local(o.Top())
	err := record.Include(top)
	o.Products = record.Produced(top)
	return o, err
}

// KeepForAttach puts the origin into its step, so that another command can take the job's files.
func (o *Origin) KeepForAttach() {
	o.Record.LoadInputs(o.Step)
	text, _ := json.Marshal(o) // it has only texts, numbers and times
	o.Step.Submission = &history.Submission{Origin: text, Sent: history.SentList(o.Sent)}
}

// Save writes the step with the delivered files. Then it removes the steps and the routine backups that have successors.
func (o *Origin) Save(ctx context.Context) error {
	if err := o.Record.Save(o.Step); err != nil {
		return err
	}
	o.Record.RemoveOlderBackups(ctx, o.Step.Project, o.newBackups)
	o.Record.Prune(o.Step.Dir)
	return nil
}

// SaveJob saves the step of a submitted job. --key can find a job that has its step already.
func (o *Origin) SaveJob(id, version string) error {
	o.Step.Name = id + " " + o.Step.Alias // --key can find the job from another project too
	o.Step.Version = version
	for _, known := range o.Record.Steps() {
		if known.ID == id && known.Kind != history.Download && known.Project == o.Step.Project {
			known.Keyed = o.Step.Keyed
			o.Step = known
		}
	}
	return o.saveSubmission(id, ids.ValidJob(id))
}

// SaveSweep saves the step of a submitted sweep. It replaces an earlier step that was never delivered. The sweep keeps
// its own version if no row runs again.
func (o *Origin) SaveSweep(change *userapi.SweepChange, version string) error {
	step := o.Step
	step.Version = version
	step.HasReplaced = change.Replaced > 0
	if last := o.Record.Submitted(change.Sweep.ID, step.Project); last != nil && o.IsArray {
		if earlier, _ := Resume(o.Record, last); earlier != nil && earlier.Results == o.Results {
			o.Tasks = earlier.Tasks
			o.HasLosses = earlier.HasLosses
		}
	}

	for _, earlier := range o.Record.Steps() {
		if earlier.ID != change.Sweep.ID || earlier.Key() != step.Key() {
			continue
		}
		if tables := step.Values("rows"); tables != nil && slices.Equal(tables, earlier.Values("rows")) {
			step.HasDroppedRows = !change.RowsFollow && change.Sweep.Counts.Rows > change.Jobs()+change.Kept
		}
		if change.Jobs() == 0 { // the results are not newer than before
			step.Started = earlier.Started.Add(1)
		}
		if earlier.IsDelivered {
			o.earlierRows = earlier
		} else if len(earlier.Outputs) == 0 {
			o.Record.Remove(earlier)
		}
	}
	return o.saveSubmission(change.Sweep.ID, true)
}

// saveSubmission keeps a step with an invalid id out of "consort status", which prints ids in commands.
func (o *Origin) saveSubmission(id string, isValid bool) error {
	o.Step.ID = id
	if o.InPlace != "" || !isValid {
		o.Step.Kind = history.InPlace
		o.Step.Name = id
	}
	o.KeepForAttach()
	return o.Record.Save(o.Step)
}

// ResumeJob adds the options of an --attach that decide which files go where.
func (o *Origin) ResumeJob(job *userapi.Job, options []history.Option) {
	step := o.Step
	if step.Kind == history.Older {
		step.Title = job.Command
	}
	for _, option := range options {
		if option.Name == "fetch" && !slices.Contains(step.Options, option) {
			step.Options = append(step.Options, option)
		}
		if option.Name == "dir" && !step.IsDelivered {
			step.Options = slices.DeleteFunc(step.Options, func(old history.Option) bool { return old.Name == "dir" })
			step.Options = append(step.Options, history.Option{Name: "dir", Value: o.Shown(o.Results)})
		}
	}
}

// ResumeSweep prepares the step for another delivery of all rows.
func (o *Origin) ResumeSweep() {
	step := o.Step
	if step.IsDelivered && !o.IsArray {
		o.earlierRows = new(*step)
	}
	step.HasFailed = false
	step.Rows = map[string]bool{}
	step.OtherRows = map[string]bool{}
}

// FindOwnRows sets ownRows if the sweep has more rows than the command, and the server can select them.
func (o *Origin) FindOwnRows(ctx context.Context, c *userapi.Client, change *userapi.SweepChange) error {
	own := o.Rows
	if own.Where == "" || change.Sweep.Counts.Rows <= own.Count {
		return nil
	}
	o.ownRows = map[string]bool{}
	for row, err := range c.SweepRows(ctx, change.Sweep.ID, []string{own.Where}) {
		if err != nil {
			return err
		}
		o.ownRows[row.Job] = true
	}
	return nil
}

// NoteRow adds what a row has read. job has no attempts if an earlier command has delivered the row into dir.
func (o *Origin) NoteRow(ctx context.Context, c *userapi.Client, row userapi.SweepRow, job *userapi.Job, dir string) (err error) {
	step := o.Step
	isComplete := row.Phase == string(uws.Completed)
	isKnown := o.earlierRows != nil && o.earlierRows.Rows[row.Job]
	isCurrent := row.DefinitionVersion == "" || row.DefinitionVersion == step.Version
	if isComplete && !isKnown {
		o.noteFetchedRow(ctx, dir, row.Job)
		job, err = history.JobThatRan(ctx, c, job)
	}
	if err != nil {
		return err
	}

	noting.Lock()
	defer noting.Unlock()
	isLeftBehind := o.Rows.Replaces && !isCurrent
	if isLeftBehind || o.ownRows != nil && !o.ownRows[row.Job] {
		step.OtherRows[delivery.WithoutLinks(dir)] = isComplete && isCurrent
	}
	if !isComplete {
		step.HasFailed = true
		return nil
	}
	step.Rows[row.Job] = true
	step.Inputs.HasVersions = step.Inputs.HasVersions || !isCurrent
	switch {
	case isKnown:
	case isCurrent:
		step.Inputs.Observe(job)
	default:
		step.Inputs.Unobserved = "some rows have run an earlier version of the script"
		step.Inputs.IsWhole = false
	}
	return nil
}

// FinishSweep completes the step of a sweep with the rows that it keeps from the previous command.
func (o *Origin) FinishSweep() {
	step := o.Step
	if earlier := o.earlierRows; earlier != nil {
		results := delivery.WithoutLinks(o.Results)
		for path, out := range earlier.Outputs {
			if _, isNew := step.Outputs[path]; !isNew && step.Rows[out.Job] && history.IsWithin(path, results) {
				step.Outputs[path] = out
			}
		}
		for job := range earlier.Rows {
			if step.Rows[job] {
				step.Inputs.Inherit(o.Record.LoadInputs(earlier))
				break
			}
		}
	}
	step.Finish()
}

// FinishJob completes the step of a single job whose files have arrived.
func (o *Origin) FinishJob(ctx context.Context, c *userapi.Client, job *userapi.Job) error {
	step := o.Step
	if step.IsDelivered || !uws.Phase(job.Phase).Final() {
		return nil
	}
	ran, err := history.JobThatRan(ctx, c, job)
	if err != nil {
		return err
	}

	o.Record.LoadInputs(step).Observe(ran)
	step.HasFailed = job.Phase != string(uws.Completed)
	step.Finish()
	step.DisownRestored()
	return nil
}
