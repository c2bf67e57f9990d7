package history

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"consort/shared/delivery"
	"consort/shared/ids"
	"consort/shared/setting"
)

// Submission is what "consort run --attach" needs to take the files of a job.
type Submission struct {
	Origin json.RawMessage `json:"origin"` // see package receive
	Sent   List            `json:"sent"`   // see SentList
}

// SentList returns the list for the SHA-256 of files by path.
func SentList(sums map[string]string) (l List) {
	for _, p := range slices.Sorted(maps.Keys(sums)) {
		l.Names = append(l.Names, sums[p]+" "+p)
	}
	return l
}

// Sent reverses SentList.
func (r *Record) Sent(l List) map[string]string {
	sums := map[string]string{}
	for _, line := range r.Expand(l) {
		sum, p, _ := strings.Cut(line, " ")
		sums[p] = sum
	}
	return sums
}

// NewStep returns the step for a command that begins in a directory of a project.
func (r *Record) NewStep(dir, top string, started time.Time) *Step {
	return &Step{
		Name: ids.NewKey(), Kind: Run, Dir: dir, Place: r.PlaceOf(dir, top), First: started, Started: started,
		Rows: map[string]bool{}, OtherRows: map[string]bool{}, Outputs: map[string]Output{}, Inputs: new(Inputs),
	}
}

// matching returns the steps of some entries, from all projects. The oldest is first.
func (r *Record) matching(isWanted func(*entry) bool) (steps []*Step) {
	for file, e := range r.entries {
		if !isWanted(e) {
			continue
		}
		if s, _ := r.read(file, e); s != nil { // Include reports damage
			steps = append(steps, s)
		}
	}
	slices.SortFunc(steps, compareSteps)
	return steps
}

// Submitted returns the last step that has submitted a job or a sweep and still has its Submission, or nil. The steps of
// the project at top come first.
func (r *Record) Submitted(id, top string) (found *Step) {
	if !r.locate(func(e *entry) bool { return e.ID == id && e.Kind != Download }) {
		return r.releasedSubmission(id)
	}
	for _, s := range r.matching(func(e *entry) bool { return e.ID == id && !e.isLost }) {
		if r.LoadInputs(s); s.Submission != nil && (found == nil || found.Project != top || s.Project == top) {
			found = s
		}
	}
	return found
}

// locate looks for the projects of some entries, which may have been renamed. It reports whether there are any.
func (r *Record) locate(isWanted func(*entry) bool) (found bool) {
	for file, e := range r.entries {
		if isWanted(e) {
			found = true
			r.search(e.Project, e.Identities)
			_ = r.follow(file, e) // Include reports damage
		}
	}
	return found
}

func (r *Record) runsOfSweep(name string) []*Step {
	isRun := func(e *entry) bool { return e.Kind == Run && e.Sweep == name }
	r.locate(isRun)
	return r.matching(isRun)
}

func (r *Record) isOf(s *Step, top string) bool { return s.Project == top && !r.entries[s.file].isLost }

// OtherSubmitter returns the last step that has submitted a sweep, if it belongs to another project than top.
func (r *Record) OtherSubmitter(name, id, top string) *Step {
	steps := slices.DeleteFunc(r.runsOfSweep(name), func(s *Step) bool { return s.ID != id })
	if len(steps) == 0 || r.isOf(steps[len(steps)-1], top) {
		return nil
	}
	return steps[len(steps)-1]
}

// HasSweep reports whether any project has submitted a sweep with a name.
func (r *Record) HasSweep(name string) bool { return r.runsOfSweep(name) != nil }

// Replacer returns the step of another project that has replaced the rows of a sweep since the project at top last
// submitted that name, or nil. The sweep may have been deleted and created again.
func (r *Record) Replacer(name, id, top string) (replacer *Step) {
	own := map[string]*Step{} // by federation
	for _, s := range r.runsOfSweep(name) {
		switch last := own[s.Federation]; {
		case r.isOf(s, top):
			own[s.Federation] = s
			if s.ID == id {
				replacer = nil
			}
		case s.ID == id && last != nil && (s.HasReplaced || s.ID != last.ID || s.Version != last.Version):
			replacer = s
		}
	}
	return replacer
}

// FirstWithKey returns the step of the job that the --key of a new step has created in its project, or nil. A key
// expires, so the latest such job counts.
func (r *Record) FirstWithKey(s *Step) *Step {
	for _, earlier := range slices.Backward(r.stepsOf(s.Project)) {
		if earlier.Keyed.Key != s.Keyed.Key || earlier.Federation != s.Federation {
			continue
		}
		if r.LoadInputs(earlier); earlier.Submission == nil {
			return nil
		}
		return earlier
	}
	return nil
}

// Awaited returns the runs for whose end some values of --after wait, also through the --after of these runs. hasUnknown
// reports whether the record lacks one.
func (r *Record) Awaited(after []string) (steps []*Step, hasUnknown bool) {
	queue := slices.Clone(after)
	for i := 0; i < len(queue); i++ {
		for _, awaited := range setting.ParseAfter(queue[i]) {
			switch s := r.runOf(awaited.Target); {
			case awaited.Kind == setting.AfterStart || slices.Contains(steps, s):
			case s == nil:
				hasUnknown = true
			default:
				steps = append(steps, s)
				queue = append(queue, s.Values("after")...)
			}
		}
	}
	return steps, hasUnknown
}

// runOf returns the last run that a target of --after names, or nil.
func (r *Record) runOf(target string) *Step {
	for _, s := range slices.Backward(r.Steps()) {
		isSweep := s.Sweep != "" && (target == s.Sweep || strings.HasPrefix(target, s.Sweep+"_"))
		if s.Kind == Run && (isSweep || strings.HasPrefix(s.ID, target)) {
			return s
		}
	}
	return nil
}

// IsOldOutput reports whether a file comes from another run of a step's script or command.
func (r *Record) IsOldOutput(path string, s *Step) bool {
	made, _ := r.At(delivery.WithoutLinks(path))
	if made.Step == nil || made.Step == s || made.Step.Kind != Run || made.SHA256 == "" {
		return false
	}
	return made.key == s.Key() || s.Main != "" && made.Step.Main == s.Main
}
