package jobs

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/study"
)

// A script has no inputs for its URLs. Their keys are in its command and in the values of its rows, and so in labels, in
// the names of rows, and in messages that name rows. This file hides these keys from callers without auth.UseKeys.
// It also hides keys in labels and in the names of input files, which the jobs of published codes can have too.

func (s *Service) readsKeys(p auth.Principal, o auth.Object) bool {
	return s.cfg.Guard.Allow(p, auth.UseKeys, o) == nil
}

// mayQuoteScript reports whether a job runs a script, has a key in its label, or may have the name of a script's row in
// its texts.
func mayQuoteScript(v *state.View, j *state.Job) bool {
	if ids.IsScript(j.Definition) || j.Waiting || j.FailedBy != "" {
		return true
	}
	if !study.HasKeys(j.Row) {
		return study.HasKeys(j.Label)
	}

	sweep, err := v.Sweep(j.Sweep)
	return err != nil || sweepMayQuoteScript(sweep) || isNamedAfterKeyedFile(j.Row)
}

// sweepMayQuoteScript is mayQuoteScript for a sweep. In a chain, rows are named after the rows of other sweeps.
func sweepMayQuoteScript(s *state.Sweep) bool {
	return ids.IsScript(s.Definition) || len(s.Sources) > 0
}

// recordFor returns the record of a job without the keys that p may not read. It does not change j.
func (s *Service) recordFor(v *state.View, p auth.Principal, j *state.Job) *state.Job {
	if !mayQuoteScript(v, j) || s.readsKeys(p, auth.Job(j)) {
		return j
	}

	script := s.script(j.Definition, j.DefinitionVersion)
	if script == nil || j.Row == "" {
		return recordWithoutKeys(j, nil)
	}
	spec, _ := v.Spec(j.Id) // without values, the command alone decides
	return recordWithoutKeys(j, study.KeyColumnsOfJob(script, spec.GetParameters()))
}

// script returns a stored definition, or nil if the definition is not a script.
func (s *Service) script(name, version string) *definition.Definition {
	if !ids.IsScript(name) {
		return nil
	}
	d, err := s.cfg.Definitions.OfJob(name, version)
	if err != nil {
		return nil // a definition stays as long as its jobs
	}
	return d
}

func recordWithoutKeys(j *state.Job, keyColumns []string) *state.Job {
	shown := proto.CloneOf(j)
	shown.Label = study.TitleWithoutKeys(j.Label)
	shown.Row = study.RowWithoutKeys(j.Row, int(j.RowIndex))
	if j.Row != "" && len(keyColumns) > 0 { // older versions named the row after the key itself
		shown.Row = study.HiddenRow(int(j.RowIndex))
	}

	sweep, row, hasRow := strings.Cut(strings.TrimSuffix(j.Label, "…"), " ")
	if shown.Row != j.Row && hasRow && strings.HasPrefix(j.Row, row) {
		shown.Label = study.WithoutKeys(sweep) + " " + shown.Row
	}

	shown.Reason = study.WithoutKeys(j.Reason)
	if j.Failure != nil {
		shown.Failure.Message = study.WithoutKeys(j.Failure.Message)
	}
	return shown
}

// shownLabels returns the function for state.ListQuery.ShownLabel.
func (s *Service) shownLabels(v *state.View, p auth.Principal) func(*state.Job) string {
	return func(j *state.Job) string { return s.recordFor(v, p, j).Label }
}

// shownInputs returns the function for state.ListQuery.ShownInputs.
func (s *Service) shownInputs(v *state.View, p auth.Principal) func(*state.Job) []*command.Input {
	return func(j *state.Job) []*command.Input {
		if len(j.InputWords) == 0 || s.readsKeys(p, auth.Job(j)) {
			return nil
		}
		spec, err := v.Spec(j.Id)
		if err != nil || !slices.ContainsFunc(spec.Inputs, namesKey) {
			return nil
		}

		inputs := proto.CloneOf(spec).Inputs
		for _, in := range inputs {
			in.FileName = study.WithoutKeys(in.FileName)
		}
		return inputs
	}
}

// WithoutKeys returns the job without the keys of a script, for other readers and for documents that are passed on. It
// does not change j.
func (j *Job) WithoutKeys() *Job {
	if !j.quotesScript && !slices.ContainsFunc(j.Spec.Inputs, namesKey) {
		return j
	}

	keyColumns := study.KeyColumnsOfJob(j.Definition, j.Spec.Parameters)
	shown := *j
	shown.Job = recordWithoutKeys(j.Job, keyColumns)
	shown.Definition = study.ScriptWithoutKeys(j.Definition)
	shown.Spec = proto.CloneOf(j.Spec)

	for _, in := range slices.Concat(shown.Spec.Inputs, shown.Spec.Asked) {
		if !namesKey(in) {
			continue
		}
		in.FileName = study.WithoutKeys(in.FileName)
		if in.Gathering != nil {
			in.Gathering.Missing = study.WithoutKeys(in.Gathering.Missing)
		}
		shown.Hidden.Keys = true
	}

	if ids.IsScript(j.Job.Definition) && removeKeys(shown.Spec.Parameters, keyColumns) {
		shown.Hidden.Keys = true
		shown.setValues()
	}
	return &shown
}

// namesKey reports whether an input is named after a row with a key, or after a URL, as wget names its files.
func namesKey(in *command.Input) bool {
	return study.HasKeys(in.FileName) || study.HasKeys(in.Gathering.GetMissing())
}

// isNamedAfterKeyedFile reports whether the name of a row has a key, and not the "://" of a parameter's URL.
func isNamedAfterKeyedFile(row string) bool {
	return strings.Contains(row, "~") && !strings.Contains(row, "___") && study.HasKeys(row)
}

// removeKeys removes the keys from the values of parameters, and reports whether there were any.
func removeKeys(parameters []*command.Parameter, keyColumns []string) (found bool) {
	for _, p := range parameters {
		for i, text := range p.Values {
			p.Values[i] = study.WithoutKeys(text)
			if slices.Contains(keyColumns, p.Name) {
				p.Values[i] = ""
			}
			found = found || p.Values[i] != text
		}
	}
	return found
}
