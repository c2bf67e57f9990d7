package cli

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/streams"
	"consort/shared/config"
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
	"with-ignored", "without-ignored", "no-ignored", allowRetractedFlag,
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

// describeCommand fills the fields of the step that say what the user has typed.
func (r *scriptRun) describeCommand() {
	step := r.script.Origin.Step
	step.Options = r.options
	step.Words = r.asked.Words
	step.Sweep = r.asked.Sweep
	step.Stdin = r.script.Stdin()
	step.Stdout = r.script.Origin.Stdout
}

// prepareStep describes the command before it is submitted.
func (r *scriptRun) prepareStep(ctx context.Context) {
	r.describeCommand()
	origin := &r.script.Origin
	step := origin.Step
	if printed := streams.Path(r.Out); printed != "" {
		step.PrintedTo, _ = filepath.Rel(step.Dir, printed) // a file on another drive gets no hint
		step.PrintedAt = streams.Stat(r.Out).Size()
		if origin.Stdout == "" {
			r.forgetEmptiedOutput(printed)
		}
	}
	step.Federation = r.federation
	step.Inputs = r.script.Inputs(ctx, config.ExpandHome(strings.TrimPrefix(r.flags.rows, "@")))
	delete(step.Inputs.Files, streams.Path(r.Err)) // this command's own messages change that file
	if _, isFile := step.Inputs.Files[origin.Main]; isFile {
		step.Main = origin.Main
	}
	if origin.AtSite != "" {
		step.AtSite = r.account.Name + ":" + strings.TrimPrefix(origin.AtSite, r.account.Name+":")
	}
	if len(r.account.Paths) > 0 {
		step.UsesSite = r.account.Name
	}
	r.record.Relate(step, slices.Concat(r.asked.Words, r.flags.each))
	r.record.NoteLacking(step, slices.Concat(r.asked.Without, r.asked.ProjectWithout))
	r.warnOfLacking(step.Inputs)
}

func (r *scriptRun) warnIfUnrecorded(id string, err error) {
	if err != nil {
		r.insist("Warning: cannot record which files come from %s, so --attach will not work for it: %v", id, err)
	}
}
