package history

import (
	"os"
	"slices"
	"time"

	"consort/shared/delivery"
)

// Prune removes the steps of a directory whose files have all been replaced. The newest ones stay, because the user may
// have copied their files, and so do the runs from which a current file descends, and those whose withheld files
// can still be fetched.
func (r *Record) Prune(dir string) {
	const mostSteps, mostFiles = 100, 20_000
	var steps, files int
	unwanted := map[*Step]bool{}
	isRepeated := map[string]bool{}
	for _, s := range slices.Backward(r.Steps()) {
		if s.Dir != dir || !s.IsDelivered {
			continue
		}
		key := s.Key()
		isLastRun := !isRepeated[key] && (s.AtSite != "" || s.Sweep != "" || s.Produced.FirstRuns != nil || s.Produced.Outdated != nil || r.isRewritten(s))
		isRepeated[key] = isRepeated[key] || !s.HasFailed
		if isLastRun || s.NeededUntil.After(r.opened) || len(r.Current(s)) > 0 {
			continue
		}

		steps++
		files += len(s.Outputs)
		if steps > mostSteps || files > mostFiles {
			unwanted[s] = true
		}
	}

	r.spareOrigins(unwanted)
	r.sparePrinters(unwanted)
	for s := range unwanted {
		r.Remove(s)
	}

	if r.stateDir != "" && r.Damage == nil {
		r.removeAbandoned()
		r.removeUnusedPieces()
	}
}

// removeAbandoned removes old steps whose project has been missing for months. It may only have been renamed, or be on a
// disk that is not mounted. An empty file says since when.
func (r *Record) removeAbandoned() {
	const life, grace = 400 * 24 * time.Hour, 180 * 24 * time.Hour
	for file, e := range r.entries {
		if time.Since(e.saved) < life {
			continue
		}
		mark := r.path(file + ".missing")
		switch missing, err := os.Stat(mark); {
		case e.Kind != InPlace && !e.isLost && !delivery.IsGone(e.Root):
			_ = os.Remove(mark)
		case err != nil || missing.ModTime().Before(e.saved):
			_ = os.WriteFile(mark, nil, 0o600)
		case time.Since(missing.ModTime()) > grace:
			r.removeFile(file)
			_ = os.Remove(mark)
		}
	}
}

// isRewritten reports whether another script has replaced an output of a run, and so may depend on that run.
func (r *Record) isRewritten(s *Step) bool {
	for path := range s.Outputs {
		if s.Kind == Run && (s.Main == "" || r.last(path).Step.Main != s.Main) {
			return true
		}
	}
	return false
}

// spareOrigins takes the runs out of a set from which the current files descend.
func (r *Record) spareOrigins(unwanted map[*Step]bool) {
	queue := slices.DeleteFunc(r.Steps(), func(s *Step) bool { return len(r.Current(s)) == 0 })
	seen := map[*Step]bool{}
	for i := 0; i < len(queue) && len(unwanted) > 0; i++ {
		for path, in := range r.LoadInputs(queue[i]).Files {
			if origin := r.Origin(queue[i], delivery.WithoutLinks(path), in).Step; origin != nil && !seen[origin] {
				seen[origin] = true
				delete(unwanted, origin)
				queue = append(queue, origin)
			}
		}
	}
}
