package history

import (
	"context"
	"maps"
	"slices"

	"consort/shared/script"
)

// WithoutUndone returns the record without the runs whose outputs below a directory are again those of an earlier run, as
// after "git checkout". The stored record stays as it is.
func (r *Record) WithoutUndone(ctx context.Context, disk *Disk, dir string) *Record {
	kept := New()
	kept.stateDir = r.stateDir
	onDisk := map[string]Product{}
	var later []*Step
	for _, s := range slices.Backward(r.Steps()) {
		if s.Kind != Run || !r.isUndone(ctx, disk, dir, s, onDisk) || r.isReadBy(later, s) {
			later = append(later, s)
		}
	}
	for _, s := range slices.Backward(later) {
		kept.Add(s)
	}
	return kept
}

// isReadBy reports whether one of some steps has read an output of a run. Their results need that run as their origin.
func (r *Record) isReadBy(steps []*Step, run *Step) bool {
	for _, s := range steps {
		for path, in := range r.LoadInputs(s).Files {
			if in.Access == script.Read && in.Job != "" && in.Job == run.Outputs[path].Job {
				return true
			}
		}
	}
	return false
}

// isUndone reports whether an earlier output has taken the place of one of a step's outputs, and all others are gone or
// are no different from earlier ones. onDisk remembers the results of lastOnDisk.
func (r *Record) isUndone(ctx context.Context, disk *Disk, dir string, s *Step, onDisk map[string]Product) (isUndone bool) {
	for _, path := range slices.Sorted(maps.Keys(s.Outputs)) {
		if !IsWithin(path, dir) {
			return false
		}
		if _, isKnown := onDisk[path]; !isKnown {
			onDisk[path] = r.lastOnDisk(ctx, disk, path)
		}

		own := &Product{Output: s.Outputs[path], Step: s}
		isEarlier := func(made *Product) bool { return made.Step != nil && compareDeliveries(made, own) < 0 }
		isEqual := func(made *Product) bool { return made.SHA256 == own.SHA256 && isEarlier(made) }
		switch here := onDisk[path]; {
		case isEarlier(&here):
			isUndone = true
		case here.Step == s && !slices.ContainsFunc(r.writes[path], isEqual):
			return false
		}
	}
	return isUndone
}

// lastOnDisk returns the last delivery to a path with the content that the file has now, or the zero value.
func (r *Record) lastOnDisk(ctx context.Context, disk *Disk, path string) (last Product) {
	if disk.Compare(ctx, path, r.last(path).Content) == Same {
		return r.last(path)
	}
	now := disk.Content(ctx, path).SHA256
	for _, made := range r.writes[path] {
		if made.SHA256 == now && now != "" {
			last = *made
		}
	}
	return last
}
