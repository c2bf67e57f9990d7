package cli

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/receive"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file keeps the record of a "consort run", for provenance and "consort status".

// stateDir returns the directory with the client's records, or "" if the user has no home directory.
func (a *App) stateDir() string {
	if a.loginsFile() == "" {
		return ""
	}
	return filepath.Dir(a.loginsFile())
}

// openHistory is history.Open with a warning in place of the error.
func (a *App) openHistory(dir string, paths ...string) *history.Record {
	record, err := history.Open(a.stateDir(), dir, paths...)
	if err != nil {
		a.notify("Warning: %v", err)
	}
	return record
}

// unrecordedOptions are secret, or apply to one invocation only.
var unrecordedOptions = []string{
	"token", "output", "quiet", "detach", "key", "replace", "only-failed", "again", "update-packages", "resend",
}

func (r *scriptRun) typedOptions() (options []history.Option) {
	r.cmd.Flags().Visit(func(f *pflag.Flag) {
		if slices.Contains(unrecordedOptions, f.Name) {
			return
		}
		values := []string{f.Value.String()}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		for _, value := range values {
			options = append(options, history.Option{Name: f.Name, Value: value, IsSwitch: f.NoOptDefVal != ""})
		}
	})
	return options
}

// prepareStep describes the command before it is submitted.
func (r *scriptRun) prepareStep(ctx context.Context) {
	origin := &r.script.Origin
	step := origin.Step
	step.Options = r.options
	step.Words = r.asked.Words
	step.Sweep = r.asked.Sweep
	step.References = r.references()
	step.Inputs = r.script.Inputs(ctx, config.ExpandHome(strings.TrimPrefix(r.flags.rows, "@")))
	if _, isFile := step.Inputs.Files[origin.Main]; isFile {
		step.Main = origin.Main
	}
	if origin.AtSite != "" {
		step.AtSite = r.account.Name + ":" + strings.TrimPrefix(origin.AtSite, r.account.Name+":")
	}
	if len(r.account.Paths) > 0 {
		step.UsesSite = r.account.Name
	}

	key := step.Key()
	var previous *history.Step
	for _, earlier := range r.record.Steps() {
		if earlier.Key() != key {
			continue
		}
		step.First = earlier.First
		if earlier.IsDelivered && !earlier.HasFailed {
			previous = earlier
		}
	}
	if previous != nil {
		r.record.KeepNew(step, previous)
	}
}

var namesResults = lazyregexp.New(`^(?:[\w.-]+=@?|-[A-Za-z]|@)?(?:(?:consort|each):(j[0-9a-z]+)/|(sweep:[^/]+))`)

// references returns history.Step.References.
func (r *scriptRun) references() map[string]string {
	keys := map[string]string{}
	for _, word := range slices.Concat(r.asked.Words, r.flags.each) {
		m := namesResults.FindStringSubmatch(word)
		if m == nil {
			continue
		}
		name := m[1] + m[2]
		keys[name] = ""
		for _, s := range r.record.Steps() {
			isNamed := strings.HasPrefix(s.ID, name) || definition.SweepScheme+s.Sweep == name
			if isNamed && s.Kind == history.Run && s.Federation == r.federation {
				keys[name] = s.Key()
			}
		}
	}
	return keys
}

// recordJob saves the step of a submitted job. --key can find a job that has its step already.
func (r *scriptRun) recordJob(id string) {
	origin := &r.script.Origin
	step := origin.Step
	step.Name = id
	switch known := r.record.Step(id); {
	case known != nil:
		origin.Step = known
	case origin.HasOtherFiles:
		step.Inputs = &history.Inputs{Unobserved: "--key matched an earlier job, which received other files"}
	default:
		_, step.Version, _ = strings.Cut(r.job.Definition, "@")
	}
	r.saveSubmission(id, ids.ValidJob(id))
}

// saveSubmission saves the step with all that --attach needs. status prints ids in commands, so it shows only valid ones.
func (r *scriptRun) saveSubmission(id string, isValid bool) {
	origin := &r.script.Origin
	step := origin.Step
	step.ID = id
	step.Federation = r.federation
	if origin.InPlace != "" || !isValid {
		step.Kind = history.Request
		step.Name = id
	}
	origin.Keep()
	if err := r.record.Save(step); err != nil {
		r.insist("Warning: cannot record which files come from %s, so --attach will not work for it: %v", id, err)
	}
}

// resumeStep adds the options of an --attach that decide which files go where.
func (r *scriptRun) resumeStep(job *userapi.Job, origin *receive.Origin) {
	step := origin.Step
	if step.Kind == history.Older {
		step.Title = job.Command
	}
	for _, o := range r.options {
		if o.Name == "fetch" && !slices.Contains(step.Options, o) {
			step.Options = append(step.Options, o)
		}
		if o.Name == "dir" && !step.IsDelivered {
			step.Options = slices.DeleteFunc(step.Options, func(old history.Option) bool { return old.Name == "dir" })
			step.Options = append(step.Options, history.Option{Name: "dir", Value: origin.Shown(origin.Results)})
		}
	}
}

// recordSweep saves the step of a submitted sweep. It replaces an earlier step that was never delivered.
func (r *scriptRun) recordSweep(change *userapi.SweepChange) {
	origin := &r.script.Origin
	step := origin.Step
	step.ID = change.Sweep.ID
	step.HasReplaced = change.Replaced > 0
	if last := r.record.Submitted(step.ID, step.Project); last != nil && origin.IsArray {
		if earlier, _ := receive.Resume(r.record, last); earlier != nil && earlier.Results == origin.Results {
			origin.Tasks = earlier.Tasks
		}
	}
	_, step.Version, _ = strings.Cut(r.job.Definition, "@") // the sweep keeps its version if no row runs again

	for _, earlier := range r.record.Steps() {
		if earlier.ID != step.ID || earlier.Key() != step.Key() {
			continue
		}
		if change.Jobs() == 0 { // the results are not newer than before
			step.Started = earlier.Started.Add(1)
		}
		if earlier.IsDelivered {
			r.earlierRows = earlier
		} else if len(earlier.Outputs) == 0 {
			r.record.Remove(earlier)
		}
	}
	r.saveSubmission(step.ID, true)
}

// noteJob completes the step of a single job whose files have arrived.
func (f *scriptFiles) noteJob(ctx context.Context, job *userapi.Job) error {
	step := f.origin.Step
	if step.IsDelivered || !uws.Phase(job.Phase).Final() {
		return nil
	}
	ran, err := history.JobThatRan(ctx, f.c, job)
	if err != nil {
		return err
	}

	f.record.LoadInputs(step).Observe(ran)
	step.HasFailed = job.Phase != string(uws.Completed)
	step.Finish()
	return nil
}

// findOwnRows sets ownRows if the sweep has more rows than the command, and the server can select them.
func (f *scriptFiles) findOwnRows(ctx context.Context, change *userapi.SweepChange) error {
	own := f.origin.Rows
	if own.Where == "" || change.Sweep.Counts.Rows <= own.Count {
		return nil
	}
	f.ownRows = map[string]bool{}
	for row, err := range f.c.SweepRows(ctx, f.asked.Sweep, []string{own.Where}) {
		if err != nil {
			return err
		}
		f.ownRows[row.Job] = true
	}
	return nil
}

// noteRow adds what a row has read. job has no attempts if an earlier command has delivered the row into dir.
func (f *scriptFiles) noteRow(ctx context.Context, row userapi.SweepRow, job *userapi.Job, dir string) (err error) {
	step := f.origin.Step
	isComplete := row.Phase == string(uws.Completed)
	isKnown := f.earlierRows != nil && f.earlierRows.Rows[row.Job]
	isCurrent := row.DefinitionVersion == "" || row.DefinitionVersion == step.Version
	if isComplete && !isKnown {
		f.origin.NoteFetchedRow(ctx, dir, row.Job)
		job, err = history.JobThatRan(ctx, f.c, job)
	}
	if err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	isLeftBehind := f.origin.Rows.Replaces && !isCurrent
	if isLeftBehind || f.ownRows != nil && !f.ownRows[row.Job] {
		step.OtherRows[realPath(dir)] = isComplete && isCurrent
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

// noteSweep completes the step of a sweep with the rows that it keeps from the previous command.
func (f *scriptFiles) noteSweep() {
	step := f.origin.Step
	if earlier := f.earlierRows; earlier != nil {
		results := realPath(f.origin.Results)
		for path, out := range earlier.Outputs {
			if _, isNew := step.Outputs[path]; !isNew && step.Rows[out.Job] && history.IsWithin(path, results) {
				step.Outputs[path] = out
			}
		}
		for job := range earlier.Rows {
			if step.Rows[job] {
				step.Inputs.Inherit(f.record.LoadInputs(earlier))
				break
			}
		}
	}
	step.Finish()
}
