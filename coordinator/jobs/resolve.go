package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
)

var (
	// errUnsure means that a job must be looked at again soon; see condition.
	errUnsure = errors.New("the jobs or sweeps that this job waits for are being changed")
	// errPolled means that a job must be looked at again and again; see condition.
	errPolled = errors.New("the job must be checked regularly, because no event will signal that it can start")
	// errNoRoom means that a job can start when its owner has fewer jobs.
	errNoRoom = errors.New("the job's owner has too many jobs")
)

// noRoomReason is the reason of a job that has errNoRoom.
const noRoomReason = "its inputs are ready, but it waits until you are below your job limit"

// follower is a job that waits, or has waited, for other jobs.
type follower struct {
	*state.Job
	spec    *state.Spec // as it is stored: large values are in a file
	owner   auth.Principal
	outlook *outlook // nil if nothing is to be done
	readUs  int64    // cluster time of the state that was read
	lapse   error    // see spareIfLapsed
}

// hasNewSources reports whether jobs that a job waits for were replaced.
func (f *follower) hasNewSources() bool {
	isSame := func(a, b *command.Input) bool { return a.FromJob == b.FromJob }
	return !slices.EqualFunc(f.outlook.inputs, f.spec.Inputs, isSame) || !proto.Equal(f.outlook.after, f.spec.After)
}

func (s *Service) doAsLeader(ctx context.Context, body proto.Message) (*command.Result, error) {
	return command.Do(ctx, s.cfg.Log, command.New(command.PrincipalScheduler, body))
}

// follow does what the sources of a job mean for it now. It returns the job's owner.
func (s *Service) follow(ctx context.Context, id string) (owner string, err error) {
	f := new(follower)
	err = s.cfg.State.View(func(v *state.View) error { return s.readFollower(v, id, f) })
	switch {
	case err != nil || f.outlook == nil:
		return f.GetOwner(), ignoreNotFound(err)
	case f.Waiting:
		err = s.resolve(ctx, f)
	default:
		err = s.renew(ctx, f)
	}
	if err == nil && f.outlook.unsure {
		err = errUnsure
	}
	if err == nil && f.outlook.polled {
		err = errPolled
	}
	return f.Owner, err
}

func (s *Service) readFollower(v *state.View, id string, f *follower) (err error) {
	if f.Job, err = v.Job(id); err != nil || !f.Waiting && !f.FollowsSources() {
		return err
	}
	if f.spec, err = v.Spec(id); err != nil {
		return err
	}
	f.owner, f.readUs = s.cfg.Guard.ActingFor(f.Owner), v.LastTimeUs()
	if !f.Waiting {
		return s.readRenewal(v, f)
	}

	if f.outlook, err = s.outlookOf(v, f, f.spec.Inputs); err != nil {
		return err
	}
	if f.outlook.failure != "" {
		s.spareIfLapsed(v, f)
	}
	if f.lapse != nil {
		return nil
	}
	if !f.outlook.pending {
		return checkGivenUp(v, f)
	}
	if err := s.leaveToSlurm(v, f); err != nil || !f.outlook.pending {
		return err
	}

	// Requests are checked too, but two of them at the same time can close a cycle, and so can new rows. Each cycle has
	// a job that was a draft, or that waits for a sweep or a newer job. Checking all jobs of a chain would be quadratic.
	looksAhead := func(in *command.Input) bool { return in.Awaits() != "" && (in.Gathering != nil || in.FromJob > id) }
	isAhead := func(d *command.Dependency) bool { return ids.ValidSweep(d.Source) || d.Source > id }
	mayCloseCycle := slices.ContainsFunc(f.outlook.inputs, looksAhead) || slices.ContainsFunc(f.outlook.after.Targets(), isAhead)
	if f.PlaceUs == f.CreatedUs && !mayCloseCycle {
		return nil
	}
	if f.outlook.polled && f.outlook.reason == f.Reason { // it was checked when it got this reason
		return nil
	}
	downstream, err := v.Downstream(id)
	if cycle := cycleError(downstream, f.outlook.inputs); cycle != nil {
		f.outlook = &outlook{condition: condition{failure: failureText(cycle)}}
	} else if closesCycle(downstream, f.outlook.after) {
		f.outlook = &outlook{condition: condition{failure: cycleOfDependencies}}
	}
	return err
}

// resolve lets a job that waits fail, start, or keep waiting.
func (s *Service) resolve(ctx context.Context, f *follower) error {
	switch o := f.outlook; {
	case f.lapse != nil:
		return s.awaitRight(ctx, f, f.lapse)
	case o.failure != "" && o.inputs != nil && f.hasNewSources(): // it must follow the job that has failed last
		return s.keepWaiting(ctx, f, f.Reason)
	case o.failure != "":
		return s.fail(ctx, f, o.failure, o.failedBy)
	case o.pending:
		return s.keepWaiting(ctx, f, o.reason)
	case !s.hasRoomNow(f.Owner):
		return cmp.Or(s.keepWaiting(ctx, f, noRoomReason), errNoRoom)
	}

	var lacking *lackingRows
	switch err := s.start(ctx, f); {
	case errors.Is(err, command.ErrOverLimit):
		return cmp.Or(s.keepWaiting(ctx, f, noRoomReason), errNoRoom)
	case errors.As(err, &lacking):
		return s.fail(ctx, f, failureText(err), lacking.sweep)
	case errors.Is(err, command.ErrInvalid), errors.Is(err, command.ErrTooLarge), errors.Is(err, command.ErrNotFound):
		return s.fail(ctx, f, failureText(err), "")
	default:
		return err
	}
}

// failureText returns the message of a job that ends because its request is refused.
func failureText(err error) string {
	if problems := problemsOf(err); problems != nil {
		return "input " + problems[0].Error()
	}
	return err.Error()
}

func (s *Service) fail(ctx context.Context, f *follower, message, by string) error {
	_, err := s.doAsLeader(ctx, &command.ResolveJob{
		Id: f.Id, ReadVersion: f.Version, ReadUs: f.readUs, Failure: message, FailedBy: by,
	})
	return err
}

func (s *Service) keepWaiting(ctx context.Context, f *follower, reason string) error {
	if reason == f.Reason && !f.hasNewSources() {
		return nil
	}
	_, err := s.doAsLeader(ctx, &command.ResolveJob{
		Id: f.Id, ReadVersion: f.Version, Inputs: f.outlook.inputs, After: f.outlook.after, Reason: reason,
	})
	return err
}

// start gives a job the files of its inputs, with the checks of a new job.
func (s *Service) start(ctx context.Context, f *follower) error {
	if f.hasNewSources() { // Spec.Asked must name the jobs that it uses
		return s.keepWaiting(ctx, f, f.outlook.reason)
	}
	if refusal := s.cfg.Guard.Admit(f.Owner, auth.Definition(f.Definition)); refusal != nil {
		return s.awaitRight(ctx, f, refusal)
	}
	if s.cfg.Guard.Allow(f.owner, auth.CreateJob, auth.Definition(f.Definition)) != nil {
		return fmt.Errorf("%w: you may not run %s any more", command.ErrInvalid, ids.ShortName(f.Definition))
	}
	d, err := s.cfg.Definitions.OfJob(f.Definition, f.DefinitionVersion)
	if err != nil {
		return err
	}
	lists := folderLists{}
	inputs, results, err := s.resolveInputs(ctx, f, d, lists)
	if err != nil {
		return err
	}
	maps.DeleteFunc(lists, func(sum string, _ filelist.List) bool { // those of single rows are not needed any more
		return !slices.ContainsFunc(inputs, func(in *command.Input) bool { return in.Sha256 == sum })
	})
	if err := s.holdFolders(ctx, f.owner, lists); err != nil {
		return err
	}
	if err := s.storeGathered(ctx, f.Id, results); err != nil {
		return err
	}

	body := &command.ResolveJob{Id: f.Id, ReadVersion: f.Version, ReadUs: f.readUs, Inputs: inputs, LeftToSlurm: f.outlook.leftToSlurm}
	if f.ReuseLater {
		if reused, err := s.reuseAtStart(ctx, f, body); reused || err != nil {
			return err
		}
	}
	_, err = s.doAsLeader(ctx, body)
	return err
}

// resolveInputs returns all inputs of a job whose sources are ready, and the results in its GATHERED inputs.
func (s *Service) resolveInputs(
	ctx context.Context, f *follower, d *definition.Definition, lists folderLists,
) (inputs, results []*command.Input, err error) {
	resolved := map[string]bool{}
	for _, in := range f.spec.Inputs {
		if !in.IsAwaited() {
			inputs = append(inputs, in)
			continue
		}
		files, gathered, err := s.resolveInput(ctx, f.owner, d, in, lists)
		if err != nil {
			return nil, nil, err
		}
		inputs, results, resolved[in.Name] = append(inputs, files...), append(results, gathered...), true
	}

	for _, name := range slices.Sorted(maps.Keys(resolved)) {
		files := slices.DeleteFunc(slices.Clone(inputs), func(in *command.Input) bool { return in.Name != name })
		if len(files) == 0 { // see isAbsent
			continue
		}
		if err := checkFiles(d, d.Input(name), files); err != nil {
			return nil, nil, err
		}
		mistakes, _, err := s.checkSchema(ctx, f.owner, d, d.Input(name), files, false)
		if err != nil {
			return nil, nil, err
		}
		if mistakes != nil {
			return nil, nil, &InvalidError{mistakes}
		}
	}
	return inputs, results, checkInputCount(inputs)
}

func (s *Service) resolveInput(
	ctx context.Context, p auth.Principal, d *definition.Definition, in *command.Input, lists folderLists,
) (files, results []*command.Input, err error) {
	switch {
	case in.InputOf != "":
		return s.gatheredAgain(ctx, in)
	case in.Gathering != nil && in.Gathering.Result == "":
		return s.gatherTable(ctx, p, d, in)
	case in.Gathering != nil:
		return s.gather(ctx, p, d, in, lists)
	case d.Format < 2:
		lists = nil
	}
	source, err := s.Get(ctx, p, "", in.FromJob)
	if errors.Is(err, command.ErrNotFound) || errors.Is(err, auth.ErrForbidden) {
		return nil, nil, command.ErrChanged // just now; the next look finds the failure
	}
	if err != nil {
		return nil, nil, err
	}
	name, member, _ := strings.Cut(in.FromResult, "/")
	if member == "" && source.isAbsent(name, d.Input(in.Name)) {
		return nil, nil, nil
	}
	files, err = s.resultInput(ctx, source, d.Input(in.Name), name, member, lists)
	return files, nil, cmp.Or(err, lists.check())
}

// reuseAtStart completes a job with the results of one that did the same, if there is one.
func (s *Service) reuseAtStart(ctx context.Context, f *follower, start *command.ResolveJob) (bool, error) {
	candidates, err := s.computed(ctx, f.owner, &command.CreateJob{
		Id: f.Id, Definition: f.Definition, Version: f.DefinitionVersion, Digest: f.Digest,
		Parameters: f.spec.Parameters, Inputs: start.Inputs,
	})
	for _, old := range candidates {
		body := proto.CloneOf(start)
		body.ReuseOf = old.Id
		if _, err := s.doAsLeader(ctx, body); !isRefused(err) {
			return true, err
		}
	}
	return false, err
}
