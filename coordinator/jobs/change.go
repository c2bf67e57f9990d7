package jobs

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
)

// Run queues a PENDING or HELD job. It fails with ErrMissing, naming what is not set, and with
// command.ErrIllegalPhase.
func (s *Service) Run(ctx context.Context, p auth.Principal, list, id string) error {
	j, err := s.get(ctx, p, auth.ChangeJob, list, id)
	if err != nil {
		return err
	}
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Definition(j.Job.Definition)); err != nil { // may have changed
		return err
	}
	if uws.Phase(j.Phase) == uws.Held && j.HasRunInPlace() {
		return errRunsOnce
	}
	if uws.Phase(j.Phase) == uws.Pending {
		if err := checkComplete(j); err != nil {
			return err
		}
		if err := s.checkMonthlyHours(j.Owner); err != nil {
			return err
		}
		if err := s.checkSlurmOptions(ctx, s.cfg.Guard.ActingFor(j.Owner), j.Job, j.Spec); err != nil {
			return err
		}
	}
	_, err = command.Do(ctx, s.cfg.Log, p.Command(&command.RunJob{Id: id, Portals: s.PortalsOf(p)}))
	return err
}

func checkComplete(j *Job) error {
	_, problems := j.Definition.CheckStored(givenValues(j.Spec.Parameters), true)
	wrong := slices.DeleteFunc(slices.Clone(problems), func(p definition.Problem) bool { return p.Missing })
	if j.Former != nil && len(wrong) > 0 { // nothing has checked the values of an imported draft
		return &InvalidError{wrong}
	}
	given := map[string][]definition.Reference{}
	for _, in := range j.Spec.Inputs {
		given[in.Name] = append(given[in.Name], definition.Reference{Kind: definition.FromUpload, Size: in.Size})
	}
	for _, p := range j.Spec.Parameters {
		if j.Definition.Input(p.Name) != nil && given[p.Name] == nil {
			given[p.Name] = []definition.Reference{{Kind: definition.FromID}}
		}
	}
	_, found := j.Definition.CheckInputs(given, true)
	var names []string
	secrets := j.GivenSecrets()
	for _, p := range append(problems, found...) {
		if p.Missing && !slices.Contains(secrets, p.Name) {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrMissing, strings.Join(names, ", "))
}

func givenValues(parameters []*command.Parameter) map[string][]string {
	given := make(map[string][]string, len(parameters))
	for _, p := range parameters {
		given[p.Name] = p.Values
	}
	return given
}

// Abort ends a job. If the job has ended, there is no error. A job that has failed because of another one is then no
// longer submitted again when that one is retried. If it has been, its new job is aborted.
func (s *Service) Abort(ctx context.Context, p auth.Principal, list, id string) error {
	if err := s.mayChange(ctx, p, list, id); err != nil {
		return err
	}
	body := &command.AbortJob{Id: id, Reason: "aborted by its user"}
	result, err := command.Do(ctx, s.cfg.Log, p.Command(body))
	if err != nil || uws.Phase(result.Phase) != uws.Error {
		return err
	}

	j, err := s.Head(ctx, p, list, id)
	if err == nil && j.AwaitsRetry() {
		body.LeavesChain = true
		if _, err := command.Do(ctx, s.cfg.Log, p.Command(body)); err != nil {
			return err
		}
		j, err = s.Head(ctx, p, list, id) // a retry may have come first
	}
	if err != nil || j.FailedBy == "" || j.ReplacedBy == "" {
		return err
	}
	if err := s.Abort(ctx, p, list, j.ReplacedBy); !errors.Is(err, command.ErrNotFound) {
		return err
	}
	return nil
}

// Delete hides a job at once. Its files are deleted later.
func (s *Service) Delete(ctx context.Context, p auth.Principal, list, id string) error {
	if err := s.mayChange(ctx, p, list, id); err != nil {
		return err
	}
	_, err := command.Do(ctx, s.cfg.Log, p.Command(&command.DeleteJobs{Ids: []string{id}}))
	return err
}

// DeleteMany deletes jobs with few commands, and returns the deleted ones. It skips jobs that do not exist or that p
// may not read, so it can be repeated. If p may read a job but not delete it, nothing is deleted.
func (s *Service) DeleteMany(ctx context.Context, p auth.Principal, ids []string) (deleted []string, err error) {
	if err := s.cfg.Guard.Allow(p, auth.ListJobs, auth.Cluster); err != nil {
		return nil, err
	}
	allowed := []string{}
	err = s.view(ctx, func(v *state.View) error {
		for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
			j, err := v.Job(id)
			if errors.Is(err, state.ErrNotFound) || err == nil && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)) != nil {
				continue
			}
			if err == nil {
				err = s.cfg.Guard.Allow(p, auth.ChangeJob, auth.Job(j))
			}
			if err != nil {
				return fmt.Errorf("job %s: %w", id, err)
			}
			for _, r := range s.cfg.Accounts.PublicResults(j.HistoryOf) { // the state would stop only at this job
				return fmt.Errorf("%w: %s", command.ErrIllegalPhase, r.WhyKept("job "+id))
			}
			allowed = append(allowed, id)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	done, err := command.DoForJobs(ctx, s.cfg.Log, allowed, func(part []string) *command.Command {
		return p.Command(&command.DeleteJobs{Ids: part})
	})
	return allowed[:done], err
}

func (s *Service) mayChange(ctx context.Context, p auth.Principal, list, id string) error {
	j, err := s.Head(ctx, p, list, id)
	if err != nil {
		return auth.WithoutLapse(err)
	}
	return s.cfg.Guard.Allow(p, auth.ChangeJob, auth.Job(j))
}

// Updated has the warnings about the new values and inputs of a job, as Created has them.
type Updated struct {
	Retracted []string
	Doubts    []definition.Problem
}

// Update changes a job: parameters, inputs, resources and sites while it is PENDING, the run limit until a site has
// it, the priority until it ends, label and destruction time at any time. Values are checked as in Create.
func (s *Service) Update(ctx context.Context, p auth.Principal, list, id string, r Request) (*Updated, error) {
	defer s.updates.lock(id)() // so that at most one update for each node is repeated
	for {
		if updated, err := s.updateOnce(ctx, p, list, id, r); !errors.Is(err, command.ErrChanged) {
			return updated, err
		}
	}
}

// updateOnce merges the request with the job's values. It fails with ErrChanged if another node was faster.
func (s *Service) updateOnce(ctx context.Context, p auth.Principal, list, id string, r Request) (*Updated, error) {
	j, err := s.get(ctx, p, auth.ChangeJob, list, id)
	if err != nil {
		return nil, err
	}
	r.For, r.changed = id, j
	checked, err := s.check(ctx, p, j.Definition, r, false)
	if err != nil {
		return nil, err
	}
	if j.Definition.IsPrivate() && len(checked.parameters)+len(checked.namedInputs(r)) > 0 {
		return nil, errUnsigned
	}
	for _, set := range checked.parameters { // UpdateJob cannot remove a file, and the code would get it
		if slices.ContainsFunc(j.Spec.Inputs, func(in *command.Input) bool { return in.Name == set.Name }) {
			return nil, invalidInput(set.Name, "is a file, and cannot be changed to a text value; create a new job")
		}
	}
	retracted, err := s.checkRetracted(p, r, checked, checked.namedInputs(r))
	if err != nil {
		return nil, err
	}
	if err := s.holdFolders(ctx, p, checked.folders); err != nil {
		return nil, err
	}
	if err := s.holdUploadedAgain(ctx, p, r.Uploads); err != nil {
		return nil, err
	}
	body := &command.UpdateJob{Id: id, ReadVersion: j.Version, SetInputs: checked.namedInputs(r), Portals: s.PortalsOf(p)}
	if len(checked.parameters) > 0 {
		set, err := s.encryptSecrets(ctx, checked.parameters)
		if err != nil {
			return nil, err
		}
		if err := s.setParameters(ctx, j.Spec.Parameters, set, body); err != nil {
			return nil, err
		}
	}
	body.Resources = mergeResources(j.Spec.Resources, checked.resources, r)
	changeSettings(body, r.Values, j)
	if len(r.After) > 0 {
		body.After = &command.After{All: checked.after.GetAll()}
	}
	if r.Notify != nil && p.Owner() != j.Owner {
		return nil, fmt.Errorf("%w: only the owner of a job can ask for a notification", command.ErrInvalid)
	}
	_, err = command.Do(ctx, s.cfg.Log, p.Command(body))
	if err != nil {
		return nil, err
	}
	return &Updated{Retracted: retracted, Doubts: checked.doubts}, nil
}

// namedInputs returns the inputs that the request names, without those that come from defaults.
func (a *checked) namedInputs(r Request) []*command.Input {
	var inputs []*command.Input
	for _, in := range a.inputs {
		named := false
		for name := range r.Parameters {
			named = named || strings.EqualFold(name, in.Name)
		}
		for _, u := range r.Uploads {
			named = named || strings.EqualFold(u.Name, in.Name)
		}
		if named {
			inputs = append(inputs, in)
		}
	}
	return inputs
}

// mergeResources returns the resources of a job with those changed that r names; nil if it names none.
func mergeResources(old, requested *command.Resources, r Request) *command.Resources {
	merged, named := proto.CloneOf(old), false
	if merged == nil {
		merged = new(command.Resources)
	}
	for name := range r.Parameters {
		key, is := strings.CutPrefix(strings.ToLower(name), definition.ResourcePrefix)
		if !is {
			continue
		}
		named = true
		switch key {
		case "nodes":
			merged.Nodes = requested.Nodes
		case "tasks":
			merged.Tasks = requested.Tasks
		case "cores":
			merged.Cores = requested.Cores
		case "gpus":
			merged.Gpus = requested.Gpus
		case "memory":
			merged.MemoryBytes = requested.MemoryBytes
		case "scratch":
			merged.ScratchBytes = requested.ScratchBytes
		case "network":
			merged.Network = requested.Network
		}
	}
	if !named {
		return nil
	}
	return merged
}

// jobLocks locks jobs by their id. Two jobs can share a lock.
type jobLocks [64]sync.Mutex

// lock locks a job and returns the function that unlocks it.
func (s *jobLocks) lock(id string) (unlock func()) {
	h := fnv.New32a()
	_, _ = h.Write([]byte(id))
	m := &s[h.Sum32()%uint32(len(s))]
	m.Lock()
	return m.Unlock
}
