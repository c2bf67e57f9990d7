package history

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/script"
)

// A script that looks for data/*.dat succeeds without these files, and its result is wrong. Only an earlier run shows that.

// NoteLacking sets Inputs.Lacking of a new step. without has the patterns of the files that the user has excluded.
func (r *Record) NoteLacking(s *Step, without []string) {
	previous := r.previousRun(s)
	if previous == nil {
		return
	}

	dir := project.Dir{Here: s.Dir}
	dismissals := r.Dismissals()
	lacked := string(s.Lacked())
	s.Inputs.Lacking = map[string]string{}
	for path, with := range r.wantedBy(previous) {
		_, isReceived := s.Inputs.Files[path]
		isUnwanted := dir.Excludes(without, dir.Shown(path)) || dismissals.Has(delivery.WithoutLinks(path), lacked)
		if isReceived || isUnwanted {
			continue
		}
		if _, err := os.Stat(path); err == nil {
			s.Inputs.Lacking[dir.Shown(path)] = dir.Shown(with)
		}
	}
}

// MayRead returns a test for the files that a new step may read: those that it names, and those that its previous run has
// read. Without a run whose reads are known, these are all files.
func (r *Record) MayRead(s *Step) func(path string) bool {
	previous := r.previousRun(s)
	if previous == nil || r.LoadInputs(previous).IsBlind() || previous.Inputs.OnlyNode {
		return func(string) bool { return true }
	}

	named := slices.Collect(maps.Keys(s.Named()))
	return func(path string) bool {
		f, isListed := previous.Inputs.Files[path]
		_, isWritten := previous.Outputs[delivery.WithoutLinks(path)]
		isOnlyOverwritten := isWritten && f.Access != script.Read && !f.IsUpdated
		return isListed && !isOnlyOverwritten || slices.ContainsFunc(named, func(name string) bool { return IsWithin(path, name) })
	}
}

// previousRun returns the last successful run of a step's command, or else of its script with the same named files. Other
// files, such as another parameter file, can lead the script to other data.
func (r *Record) previousRun(s *Step) (ofScript *Step) {
	key := s.Key()
	for _, earlier := range slices.Backward(r.Steps()) {
		switch {
		case earlier.Kind != Run || !earlier.IsDelivered || earlier.HasFailed || earlier.IsForgotten:
		case earlier.Key() == key:
			return earlier
		case ofScript == nil && s.Main != "" && earlier.Main == s.Main:
			ofScript = earlier
		}
	}
	if ofScript == nil {
		return nil
	}

	named := s.Named()
	files := slices.Collect(maps.Keys(r.LoadInputs(ofScript).Files))
	for path := range ofScript.Named() {
		isInput := slices.ContainsFunc(files, func(file string) bool { return IsWithin(file, path) })
		if isInput && !named[path] {
			return nil
		}
	}
	return ofScript
}

// wantedBy returns the data that a run has read or lacked, each file with the path that would add it. The outputs of jobs
// have their own rules, see Produced.
func (r *Record) wantedBy(s *Step) map[string]string {
	in := r.LoadInputs(s)
	wanted := map[string]string{}
	for path, with := range in.Lacking {
		wanted[s.Local(path)] = s.Local(with)
	}

	added := s.Values("with")
	for path, f := range in.Files {
		if !f.IsReadData() || f.IsOfRow || r.last(path).Grant != nil {
			continue
		}
		wanted[path] = path
		if dir := filepath.Dir(path); !IsWithin(s.Dir, dir) {
			wanted[path] = dir
		}
		for _, with := range added {
			if IsWithin(path, s.Local(with)) {
				wanted[path] = s.Local(with)
			}
		}
	}
	return wanted
}

// Additions returns the values of --with that add the lacking files.
func (in *Inputs) Additions() []string { return slices.Compact(slices.Sorted(maps.Values(in.Lacking))) }
