package delivery

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file merges the results of the tasks of an array into one result. It neither reads nor changes the disk.

// Task is the result of one task. Its paths are those of a Delivery.
type Task struct {
	Job      string // its id
	Files    []*File
	Received Stores // as the task got them
	// IsMergedAgain means that its stores are no repeats, even if all their files are.
	IsMergedAgain bool
}

// Stores has the SHA-256 of the files in Zarr stores, by the path of the store and then by that of the file.
type Stores map[string]map[string]string

// HasWritten compares contents if the agent has not said what the task has done. f may be nil.
func (t *Task) HasWritten(f *File) bool {
	if f == nil || f.Change != "" {
		return f != nil && f.Change == siteapi.Written
	}
	dir := f.Path
	for t.Received[dir] == nil && dir != "." {
		dir = path.Dir(dir)
	}
	return f.SHA256 != t.Received[dir][f.Path]
}

// Conflict is a way in which tasks disagree about a path.
type Conflict int

// The conflicts.
const (
	Contested Conflict = iota // they have written different versions, or one has removed what another has written
	Layout                    // chunks were written for another version of this metadata
	Doubt                     // one has changed the path, and the stored results do not say whether another one has too
)

// Combined is the result of all tasks together.
type Combined struct {
	// Files can have some without a Source. These belong to a store, but no task has returned them.
	Files []*File
	// Displaced are the versions that have lost a conflict, with the paths at which they are kept.
	Displaced []*File
	Conflicts map[Conflict][]string
}

// version is what one task has returned of a unit.
type version struct {
	task  *Task
	files map[string]*File
}

// Combine merges tasks that have written different paths. In a conflict, the task that is later in the list wins.
// newest has the stores that the user has submitted last, as with --only-failed.
func Combine(tasks []Task, newest Stores) Combined {
	var files []*File
	for _, t := range tasks {
		files = append(files, t.Files...)
	}
	units := UnitsOf(files)

	versions := map[Unit][]version{}
	for i := range tasks {
		own := map[Unit]map[string]*File{}
		for _, f := range tasks[i].Files {
			unit := units.Of(f.Path)
			if own[unit] == nil {
				own[unit] = map[string]*File{}
				versions[unit] = append(versions[unit], version{&tasks[i], own[unit]})
			}
			own[unit][f.Path] = f
		}
	}

	c := Combined{Conflicts: map[Conflict][]string{}}
	for unit, all := range versions {
		if unit.Kind == Store {
			c.mergeStore(unit, all, newest[unit.Path])
		} else {
			c.choose(unit, all)
		}
	}
	slices.SortFunc(c.Files, func(a, b *File) int { return strings.Compare(a.Path, b.Path) })
	for conflict, paths := range c.Conflicts {
		slices.Sort(paths)
		c.Conflicts[conflict] = slices.Compact(paths)
	}
	return c
}

// choose takes one version of a unit that only one program at a time can change.
func (c *Combined) choose(unit Unit, versions []version) {
	changed := slices.DeleteFunc(slices.Clone(versions), func(v version) bool { return v.isOfReader(unit) })
	if len(changed) == 0 {
		changed = versions[len(versions)-1:]
	}
	winner := changed[len(changed)-1]
	c.Files = slices.AppendSeq(c.Files, maps.Values(winner.files))

	for _, v := range changed {
		if maps.EqualFunc(v.files, winner.files, func(a, b *File) bool { return a.SHA256 == b.SHA256 }) {
			continue
		}
		c.Conflicts[Contested] = append(c.Conflicts[Contested], unit.Path)
		for p, f := range v.files {
			c.displace(f, numbered(unit.Path, "."+v.task.Job, 1)+p[len(unit.Path):])
		}
	}
}

// isOfReader reports whether a version has only the files that a reader of a table or a database leaves.
func (v version) isOfReader(unit Unit) bool {
	for p, f := range v.files {
		isEmptyJournal := unit.Kind == Database && p != unit.Path && (f.Size == 0 || strings.HasSuffix(p, "-shm"))
		if !isEmptyJournal && !isIncidental(p) {
			return false
		}
	}
	return true
}

// displace keeps a version that does not get its path.
func (c *Combined) displace(f *File, to string) {
	other := *f
	other.Path, other.IsRepeat = to, false
	c.Displaced = append(c.Displaced, &other)
}

// mergeStore applies the changes of all tasks to the store that was submitted last. Only metadata that the user has
// submitted later, as after a resize, wins over a task's change.
func (c *Combined) mergeStore(unit Unit, versions []version, submitted map[string]string) {
	base := baseOf(unit, versions, submitted)
	isOutdated := func(v version, p string) bool {
		return submitted != nil && submitted[p] != v.task.Received[unit.Path][p]
	}
	merged := maps.Clone(base)
	isWritten := map[string]bool{}
	for _, v := range versions {
		for p, f := range v.files {
			isMetadata := IsStoreMark(path.Base(p)) || filelist.IsMetadata(path.Base(p))
			if v.task.HasWritten(f) && !(isMetadata && isOutdated(v, p)) {
				merged[p] = f.SHA256
				isWritten[p] = true
			}
		}
	}

	for _, v := range versions {
		for p := range v.removed(unit, base) {
			if !isWritten[p] {
				delete(merged, p)
			}
			hasCreatedStore := v.task.HasWritten(v.layoutOf(p))
			if isWritten[p] && !hasCreatedStore || base[p] != "" && isOutdated(v, p) {
				c.Conflicts[Contested] = append(c.Conflicts[Contested], p)
			}
		}
	}
	for _, v := range versions {
		for p, f := range v.files {
			if v.task.HasWritten(f) || !isOutdated(v, p) {
				c.checkFile(v, f, merged)
			}
			if v.task.HasWritten(f) && isOutdated(v, p) && base[p] != "" && base[p] != f.SHA256 {
				c.Conflicts[Contested] = append(c.Conflicts[Contested], p)
			}
		}
	}
	c.addStore(merged, isWritten, versions)
}

// baseOf returns the store without the tasks' changes. Tasks can also get a store from another job.
func baseOf(unit Unit, versions []version, submitted map[string]string) map[string]string {
	if submitted != nil {
		return withMarks(unit, submitted, versions)
	}
	base := map[string]string{}
	for _, v := range versions {
		maps.Copy(base, v.task.Received[unit.Path])
		for p, f := range v.files {
			if !v.task.HasWritten(f) {
				base[p] = f.SHA256
			}
		}
	}
	return base
}

// withMarks adds the metadata of the last task that has any, if the user has submitted only chunks.
func withMarks(unit Unit, submitted map[string]string, versions []version) map[string]string {
	store := maps.Clone(submitted)
	for _, v := range slices.Backward(versions) {
		if IsDataset(func(name string) bool { return store[unit.Path+"/"+name] != "" }) {
			break
		}
		for _, name := range storeMarks {
			if f := v.files[unit.Path+"/"+name]; f != nil {
				store[f.Path] = f.SHA256
			}
		}
	}
	return store
}

// checkFile compares a file that a task has returned with the merged store.
func (c *Combined) checkFile(v version, f *File, merged map[string]string) {
	isWritten := v.task.HasWritten(f)
	if layout := v.layoutOf(f.Path); isWritten && layout != nil && merged[layout.Path] != layout.SHA256 {
		c.Conflicts[Layout] = append(c.Conflicts[Layout], layout.Path)
	}

	switch {
	case merged[f.Path] == f.SHA256:
	case isWritten: // next to the store, the file would look like another store
		below := strings.ReplaceAll("/"+f.Path, "/..", "/"+script.OutsideDir)
		c.displace(f, path.Join(ReplacedDir, v.task.Job+"-own", below))
		c.Conflicts[Contested] = append(c.Conflicts[Contested], f.Path)
	case f.Change == "":
		c.Conflicts[Doubt] = append(c.Conflicts[Doubt], f.Path)
	}
}

// addStore finds a task's file for each path of a merged store. The store is a repeat only if all its versions are.
func (c *Combined) addStore(merged map[string]string, isWritten map[string]bool, versions []version) {
	sources := map[string]*File{}
	isRepeat := true
	for _, v := range versions {
		for p, f := range v.files {
			isRepeat = isRepeat && f.IsRepeat && !v.task.IsMergedAgain
			if f.SHA256 == merged[p] && (sources[p] == nil || v.task.HasWritten(f)) {
				sources[p] = f
			}
		}
	}

	for p, sum := range merged {
		f := *cmp.Or(sources[p], &File{Path: p, SHA256: sum})
		f.IsRepeat = isRepeat
		if !isWritten[p] { // stored results can lack this mark
			f.Change = siteapi.PassedOn
		}
		c.Files = append(c.Files, &f)
	}
}

// removed returns the files that a task has received in a store, and that its complete copy of the store lacks.
func (v version) removed(unit Unit, base map[string]string) map[string]string {
	removed := maps.Clone(v.task.Received[unit.Path])
	if removed == nil && !v.task.HasWritten(v.layoutOf(unit.Path+"/")) { // it has got the store from another job
		removed = maps.Clone(base)
	}
	maps.DeleteFunc(removed, func(p, _ string) bool { return v.files[p] != nil || v.layoutOf(unit.Path+"/") == nil })
	return removed
}

// layoutOf returns the nearest metadata file above a path in the task's copy of a store, or nil.
func (v version) layoutOf(p string) *File {
	for dir := path.Dir(p); dir != "."; dir = path.Dir(dir) {
		for _, name := range storeMarks {
			if f := v.files[dir+"/"+name]; f != nil {
				return f
			}
		}
	}
	return nil
}
