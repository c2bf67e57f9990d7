package workspace

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"

	"consort/agent/attempt/job"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file has the limits on the outputs of a job.

func (o *OnDisk) maxFiles() int {
	return min(definition.MaxOutputFiles, cmp.Or(o.Lease.MaxFiles, math.MaxInt))
}

// CheckOutputLimits returns a Failure if the outputs exceed a limit of the user, the definition or the site.
func (o *OnDisk) CheckOutputLimits(all []job.Output) error {
	var bytes int64
	count := 0
	for _, f := range all {
		if !filelist.IsFolder(f.Path) {
			bytes += f.Size
			count++
		}
	}

	if count > o.maxFiles() {
		return job.Failf(definition.ClassQuota, "the job produced %d files; the limit is %d", count, o.maxFiles())
	}
	if most := o.Lease.MaxBytes; most > 0 && bytes > most {
		return job.Failf(definition.ClassQuota, "the job's outputs have %d bytes; the limit is %d", bytes, most)
	}
	if most := o.MaxOutput; most > 0 && bytes > most {
		return o.PolicyFailure(policy.TooLarge(o.Rule, bytes, most))
	}
	return nil
}

// unit is a file, an empty folder, a dataset or a database. It is delivered whole, or not at all.
type unit struct {
	path   string
	files  int
	bytes  int64
	isMain bool
	share  float64 // of the limit to which it comes closest
}

// WithinLimits returns the outputs that a failed job delivers: those of the main output first, and then the small files
// and those with few neighbours. It notes the others.
func (e *Ended) WithinLimits(d *definition.Definition, all []job.Output) []job.Output {
	if e.CheckOutputLimits(all) == nil && len(all) <= e.maxFiles() {
		return all
	}

	files := e.maxFiles()
	bytes := min(cmp.Or(e.Lease.MaxBytes, math.MaxInt64), cmp.Or(e.MaxOutput, math.MaxInt64))
	unitOf := unitsOf(d, all)
	isKept := map[string]bool{} // the units, and the folders above them
	leftOut := map[string][]string{}
	for _, u := range byPreference(unitOf, files, bytes) {
		if u.files > files || u.bytes > bytes {
			leftOut[path.Dir(u.path)] = append(leftOut[path.Dir(u.path)], u.path)
			continue
		}
		files -= u.files
		bytes -= u.bytes
		for p := u.path; p != "." && !isKept[p]; p = path.Dir(p) {
			isKept[p] = true
		}
	}
	e.noteOverLimit(d, leftOut)

	return slices.DeleteFunc(slices.Clone(all), func(f job.Output) bool {
		if u := unitOf[f.Path]; u != nil {
			return !isKept[u.path]
		}
		return !isKept[path.Clean(f.Path)]
	})
}

// unitsOf returns the units by the paths of the outputs. A folder with content has none.
func unitsOf(d *definition.Definition, all []job.Output) map[string]*unit {
	var paths []string
	hasContent := map[string]bool{}
	for _, f := range all {
		paths = append(paths, f.Path)
		for dir := path.Dir(path.Clean(f.Path)); !hasContent[dir+"/"]; dir = path.Dir(dir) {
			hasContent[dir+"/"] = true
		}
	}

	datasets := delivery.FindUnits(paths)
	units := map[string]*unit{}
	unitOf := map[string]*unit{}
	for _, f := range all {
		if hasContent[f.Path] {
			continue
		}
		name := path.Clean(datasets.Of(path.Clean(f.Path)).Path)
		if units[name] == nil {
			units[name] = &unit{path: name, isMain: f.Output == d.Main().Name}
		}
		units[name].files++
		units[name].bytes += f.Size
		unitOf[f.Path] = units[name]
	}
	return unitOf
}

func byPreference(unitOf map[string]*unit, maxFiles int, maxBytes int64) (units []*unit) {
	inFolder := map[string]int{}
	isListed := map[*unit]bool{}
	for _, u := range unitOf {
		inFolder[path.Dir(u.path)]++
		if !isListed[u] {
			isListed[u] = true
			units = append(units, u)
		}
	}
	for _, u := range units {
		u.share = max(float64(u.bytes)/float64(maxBytes), float64(inFolder[path.Dir(u.path)])/float64(maxFiles))
	}
	slices.SortFunc(units, func(a, b *unit) int {
		if a.isMain && !b.isMain {
			return -1
		}
		if b.isMain && !a.isMain {
			return 1
		}
		return cmp.Or(cmp.Compare(a.share, b.share), cmp.Compare(a.path, b.path))
	})
	return units
}

// noteOverLimit takes the paths by their folders.
func (e *Ended) noteOverLimit(d *definition.Definition, leftOut map[string][]string) {
	shown := func(p string) string {
		if d.Script != nil {
			p = script.ResultPath(d.Script.Directory, p)
		}
		return strconv.Quote(p)
	}
	var names []string
	for _, dir := range slices.Sorted(maps.Keys(leftOut)) {
		name := shown(leftOut[dir][0])
		if more := len(leftOut[dir]) - 1; more > 0 {
			name += fmt.Sprintf(" and %d more next to it", more)
		}
		names = append(names, name)
		e.LeftBehind = true
	}
	e.Notes.List(siteapi.LeftOutNotePrefix+"the outputs exceed a limit", names, "")
}
