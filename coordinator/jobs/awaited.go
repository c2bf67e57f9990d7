package jobs

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// This file checks references to results that do not exist yet. They become AWAITED inputs, and Chains resolves them.

// ReferenceOf returns the reference that gives an AWAITED or GATHERED input, or "" if its reader may not know it.
func ReferenceOf(in *command.Input) string {
	if g := in.Gathering; g != nil {
		return definition.SweepResult{Sweep: g.Name, Result: g.Result, Partial: g.Partial}.String()
	}
	if in.FromJob == "" {
		return ""
	}
	return definition.ResultScheme + in.FromJob + "/" + in.FromResult
}

// exactReference is ReferenceOf with the id of a sweep, because names belong to owners and can be used again.
func exactReference(in *command.Input) definition.Reference {
	if g := in.Gathering; g != nil {
		byID := definition.SweepResult{Sweep: g.Sweep, Result: g.Result, Partial: g.Partial}
		return definition.ParseReference(byID.String())
	}
	return definition.ParseReference(ReferenceOf(in))
}

// mustAwait reports whether the results of a job cannot be taken now. See Request.Late.
func mustAwait(j *state.Job, late bool) bool {
	mayBeReplaced := j.Sweep != "" || len(j.Awaits) > 0 || j.ReplacedBy != "" // all rows must follow it then
	return !uws.Phase(j.Phase).Final() || late && (!state.HasCompleted(j) || mayBeReplaced)
}

// awaitJob returns the input for a result that a job may make. result can have a path.
func (s *Service) awaitJob(j *Job, declared *definition.Input, result string) ([]*command.Input, error) {
	if err := s.checkAwaited(declared, j.Definition, "job "+j.Id, result); err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(result, "/")
	if name == "result" && j.Definition.Main() != nil { // provenance needs its name
		result = j.Definition.Main().Name + result[len(name):]
	}
	return []*command.Input{{Name: declared.Name, Source: command.Input_AWAITED, FromJob: j.Id, FromResult: result}},
		nil
}

// checkAwaited refuses a result that the definition d of a source cannot make.
func (s *Service) checkAwaited(declared *definition.Input, d *definition.Definition, source, result string) error {
	if err := checkCollected(declared, d, source); err != nil {
		return err
	}
	if problem := PathProblem(d, result); problem != "" {
		return invalidInput(declared.Name, "in %s, %s", source, problem)
	}
	name, _, _ := strings.Cut(result, "/")
	if d.Output(name) != nil || name == "result" && len(d.Outputs) > 0 {
		return nil
	}
	names := []string{}
	for _, o := range d.Outputs {
		names = append(names, o.Name)
	}
	if len(names) == 0 {
		names = append(names, "none")
	}
	return invalidInput(declared.Name, "%s does not produce a result %q; the results of %s are: %s",
		source, name, script.ShownNameOf(d), strings.Join(names, ", "))
}

// PathProblem returns why the path in "RESULT/PATH" can select nothing in any job of d, or "". Other paths are checked
// when the result exists.
func PathProblem(d *definition.Definition, result string) string {
	name, member, _ := strings.Cut(strings.TrimSuffix(result, "/"), "/")
	o := d.Output(name)
	if name == "result" {
		o = d.Main()
	}
	if o == nil || member == "" || o.IsCollection() || o.File == "" || strings.ContainsAny(o.File, `*?[\`) {
		return ""
	}
	// The output can be a folder, and then its path comes first.
	if member == path.Base(o.File) || strings.HasPrefix(member+"/", o.File+"/") || strings.HasPrefix(o.File, member+"/") {
		return ""
	}
	return "result " + o.Name + " " + isOnly(o.File, member)
}

// awaitSweep returns the input for a result of all rows of a sweep. It is AWAITED also if the sweep has ended, because
// gathering many rows takes many commands.
func (s *Service) awaitSweep(
	ctx context.Context, p auth.Principal, d *definition.Definition, declared *definition.Input,
	ref definition.Reference, late bool,
) ([]*command.Input, error) {
	parts, _ := ref.Sweep() // CheckInputs has checked its form
	if err := checkSource(declared, definition.FromJob, ref.Ref); err != nil {
		return nil, err
	}
	in := &command.Input{Name: declared.Name, Source: command.Input_AWAITED, Upload: ids.NewUpload(s.cfg.WallClock())}
	var sweep *state.Sweep
	var now condition
	err := s.view(ctx, func(v *state.View) (err error) {
		if sweep, err = FindSweep(v, p, parts.Sweep); err != nil {
			return err
		}
		in.Gathering = &command.Gathering{
			Sweep: sweep.Id, Name: sweep.Name, Result: parts.Result, Partial: parts.Partial,
		}
		in.FileName = usertext.Clip(ReferenceOf(in), 255)
		if !late {
			now, err = s.conditionOfSweep(v, p, in)
		}
		return err
	})
	switch {
	case errors.Is(err, command.ErrNotFound), err == nil && !s.mayReadSweep(p, sweep):
		mayRead := func(renewed auth.Principal) bool { return err == nil && s.mayReadSweep(renewed, sweep) }
		if lapse := s.cfg.Guard.Refuse(p, auth.ErrForbidden, mayRead); auth.IsLapsed(lapse) {
			return nil, lapse
		}
		return nil, hidden(invalidInput(declared.Name, "there is no sweep %q that you may read", parts.Sweep))
	case err != nil:
		return nil, err
	}

	if err := s.checkGathered(d, declared, sweep, parts); err != nil {
		return nil, err
	}
	if now.failure != "" {
		return nil, invalidInput(declared.Name, "%s", now.failure)
	}
	return []*command.Input{in}, nil
}

// checkGathered refuses what an input cannot get from a sweep, whatever its rows do.
func (s *Service) checkGathered(
	d *definition.Definition, declared *definition.Input, sweep *state.Sweep, ref definition.SweepResult,
) error {
	if ref.Result == "" {
		return s.checkTableInput(declared, sweep)
	}
	source, err := s.cfg.Definitions.OfJob(sweep.Definition, sweep.DefinitionVersion)
	if err != nil {
		return err
	}
	if ref.Result == "table" && source.Output(ref.Result) == nil {
		return invalidInput(declared.Name, `sweep %s does not produce a result "table"; to use the sweep's own `+
			"table, write sweep:%[1]s", sweep.Name)
	}
	return cmp.Or(s.checkAwaited(declared, source, "sweep "+sweep.Name, ref.Result),
		checkRowCount(d, declared, sweep, ref.Partial))
}

// isAbsent reports whether a job has completed without an optional result, and an input can do without it. An input
// with a default cannot: its code always gets a file.
func (j *Job) isAbsent(result string, declared *definition.Input) bool {
	o := j.Definition.Output(result)
	if result == "result" {
		o = j.Definition.Main()
	}
	if o == nil || o.Multiplicity.Min > 0 || declared.Required || declared.Default != "" || !state.HasCompleted(j.Job) {
		return false
	}
	made := j.Output(o.Name)
	return !j.Private.IsIn(o.Name) && (made == nil || made.Collection && made.Files == 0 && !made.Folder)
}

// FindSweep finds a sweep by its id, by OWNER:NAME, or by a name of p.
func FindSweep(v *state.View, p auth.Principal, name string) (*state.Sweep, error) {
	if ids.ValidSweep(name) {
		return v.Sweep(name)
	}
	if i := strings.LastIndexByte(name, ':'); i >= 0 {
		return v.SweepNamed(name[:i], name[i+1:])
	}
	return v.SweepNamed(p.Owner(), name)
}

func (s *Service) mayReadSweep(p auth.Principal, sweep *state.Sweep) bool {
	return sweep.IsVisible() && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Sweep(sweep)) == nil
}

// checkCycle refuses inputs that wait for the job or sweep with the id, through any number of others.
func (s *Service) checkCycle(ctx context.Context, id string, inputs []*command.Input) error {
	if id == "" || !slices.ContainsFunc(inputs, (*command.Input).IsAwaited) {
		return nil
	}
	return s.view(ctx, func(v *state.View) error {
		downstream, err := v.Downstream(id)
		if err != nil {
			return err
		}
		return cycleError(downstream, inputs)
	})
}

func cycleError(downstream map[string]bool, inputs []*command.Input) error {
	for _, in := range inputs {
		if downstream[in.Awaits()] {
			return invalidInput(in.Name, "%s would create a cycle: this job would wait for its own results",
				ReferenceOf(in))
		}
	}
	return nil
}

// awaitAgain replaces, among the copied inputs of an earlier job, those that it still awaited by what their references
// give now.
func (s *Service) awaitAgain(
	ctx context.Context, p auth.Principal, d *definition.Definition, copies []*command.Input, r Request,
	lists folderLists,
) (inputs []*command.Input, err error) {
	for _, in := range copies {
		found := []*command.Input{in}
		if in.Awaits() != "" {
			if found, err = s.input(ctx, p, d, d.Input(in.Name), exactReference(in), r, lists); err != nil {
				return nil, err
			}
		}
		inputs = append(inputs, found...)
	}
	return inputs, nil
}
