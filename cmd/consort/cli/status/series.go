package status

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/lazyregexp"
)

// A simulation writes snap1.dat to snap9.dat. If a shorter run with other arguments follows, a plot of snap*.dat mixes
// both runs.

var numbers = lazyregexp.New(`\d+`)

// seriesOf is the same for the files of one directory whose names differ only in numbers.
func seriesOf(path string) string {
	dir, name := filepath.Split(path)
	return dir + numbers.ReplaceAllString(name, "0")
}

// restarterOf returns the run of another command with the same script that has overwritten the first file of an output's
// series, or nil. A run that continues from a snapshot leaves the first file alone.
func (p *Project) restarterOf(s *history.Step, output string) *history.Step {
	if p.byStep[s] == nil || s.Main == "" || s.Sweep != "" {
		return nil
	}
	if p.restarted[s] == nil {
		p.restarted[s] = p.findRestarters(s)
	}
	return p.restarted[s][seriesOf(output)]
}

func (p *Project) findRestarters(s *history.Step) map[string]*history.Step {
	byNumber := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	restarters := map[string]*history.Step{}
	for _, path := range slices.SortedFunc(maps.Keys(s.Outputs), byNumber) {
		series := seriesOf(path)
		if _, hasFirst := restarters[series]; hasFirst {
			continue
		}

		restarters[series] = nil
		made, _ := p.record.At(path)
		other := p.byStep[made.Step]
		if other != nil && other != p.byStep[s] && made.Step.Main == s.Main && made.SHA256 != "" && !made.Step.HasFailed {
			restarters[series] = made.Step
		}
	}
	return restarters
}

// hasSeriesOf reports whether the last run of a task has written other files of a path's series.
func (t *task) hasSeriesOf(path string) bool {
	series := seriesOf(path)
	return slices.ContainsFunc(t.files, func(other string) bool { return seriesOf(other) == series })
}

// judgeSeries doubts a task that has read the files of both runs.
func (p *Project) judgeSeries(t *task) {
	var old []string
	var earlier, later *history.Step
	for _, in := range t.inputs {
		made, _ := p.record.At(p.withoutLinks(in.path))
		restarter := p.restarterOf(made.Step, made.Path)
		isNeeded := func(n need) bool { return n.task == p.byStep[restarter] }
		if restarter == nil || !in.IsReadData() || made.SHA256 != in.SHA256 || !slices.ContainsFunc(t.needs, isNeeded) {
			continue
		}

		if !exists(in.path) {
			t.outdate(Outdated, p.shown(in.path)+" was deleted")
			continue
		}
		t.find(MaybeOutdated, p.shown(in.path)+" is left over from "+title(made.Step))
		old = append(old, in.path)
		earlier = made.Step
		later = restarter
	}

	if old != nil {
		p.notef("%s has read the outputs of %s together with these files of an earlier run: %s. Move these files away, "+
			`and check the status again. If the mixture is intended, run "consort status --forget %s".`,
			title(t.done), title(later), p.some(old), earlier.ID)
	}
}
