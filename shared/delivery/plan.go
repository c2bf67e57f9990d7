package delivery

import (
	"maps"
	"path"
	"slices"
)

// This file decides what a delivery does. It neither reads nor changes the disk.

// Given is what the caller knows about the past of a path. It is zero if the job has not received the path.
type Given struct {
	SHA256 string // of the content that the job has received
	IsDir  bool
	// Earlier has the SHA-256 of what the tasks of the same array have delivered there. These are no edits of the user.
	Earlier []string
	// IsRemovable means that the job has removed the file, and that the copy here may follow.
	IsRemovable bool
	// IsRoutine means that an earlier job has written the content, and that this job has completed.
	IsRoutine bool
}

// Role is what a result says about a path.
type Role int

// The roles.
const (
	IsFile Role = iota + 1
	IsDir
	IsFolder // a directory that is a unit
	IsMark   // like Stays, but its directory is a Store, as if the result had this metadata
	Stays    // the delivery leaves the path and all below it as it is, even in a unit that it replaces
)

// Result has the files of a job, and a File with only a Role for each other path.
type Result map[string]*File

func (r Result) role(p string) Role {
	if r[p] == nil {
		return 0
	}
	return r[p].Role
}

func (r Result) isFile(p string) bool { return r.role(p) == IsFile }

func (r Result) isDir(p string) bool { return r.role(p) == IsDir || r.role(p) == IsFolder }

// describes reports whether a path can decide the kind of its directory.
func (r Result) describes(p string) bool { return r.isFile(p) || r.role(p) == IsMark }

func (r Result) isOutput(p string) bool { return r.isFile(p) || r.isDir(p) }

func (r Result) stays(p string) bool {
	for r[p] == nil && p != "." {
		p = path.Dir(p)
	}
	return r.role(p) == Stays || r.role(p) == IsMark
}

// units groups the outputs and some other files. A directory that gets files is a dataset only if the result has its
// metadata. Otherwise these few files would replace it.
func (r Result) units(others []string) Units {
	files := slices.Clone(others)
	for p := range r {
		if r.describes(p) {
			files = append(files, p)
		}
	}

	units := FindUnits(files)
	for p := range r {
		if r.role(p) == IsFolder {
			units[p] = Folder
		} else if r.isDir(p) && units[p] != Single && !IsDataset(func(name string) bool { return r.describes(p + "/" + name) }) {
			delete(units, p)
		}
	}
	return units
}

// Local is what has a path on this machine.
type Local struct {
	SHA256      string // empty if the content cannot be the received one or the job's
	IsDir       bool
	IsProtected bool // a link, a special file, or read-only
	IsNewer     bool // than Delivery.Started
}

// Policy says what happens to a local unit that differs from the job's version.
type Policy int

// The policies.
const (
	Merge     Policy = iota // it is replaced, unless the user has edited or protected it
	Overwrite               // it is replaced
	Own                     // it is replaced, and all that is no output moves away too
	Avoid                   // it stays, and the job's version gets another name
	Refuse                  // it stays, and the delivery fails
)

// Action is the plan for one unit. Each of its paths is in one of the lists.
type Action struct {
	Unit
	Outcome Outcome

	Same, Changed, Missing []string // outputs, by how they compare with this machine
	Extra, Kept            []string // only on this machine; Kept has those with the role Stays
}

func (a Action) outputs() []string { return slices.Concat(a.Same, a.Changed, a.Missing) }

// trees are the arguments of Plan.
type trees struct {
	received map[string]Given
	result   Result
	local    map[string]Local
	policy   Policy
}

// Plan returns an action for each unit that the delivery deals with.
func Plan(received map[string]Given, result Result, local map[string]Local, policy Policy) []Action {
	t := trees{received, result, local, policy}
	paths := slices.Concat(slices.Collect(maps.Keys(result)), slices.Collect(maps.Keys(local)))
	slices.Sort(paths)
	paths = slices.Compact(paths)

	units := result.units(slices.DeleteFunc(slices.Collect(maps.Keys(local)), func(p string) bool { return local[p].IsDir }))
	byUnit := map[Unit]*Action{}
	var all []*Action
	for _, p := range paths {
		unit := units.Of(p)
		if byUnit[unit] == nil {
			byUnit[unit] = &Action{Unit: unit}
			all = append(all, byUnit[unit])
		}
		t.compare(p, byUnit[unit])
	}

	var plan []Action
	for _, a := range all {
		if a.Outcome = t.decide(a); a.Outcome != nothing {
			plan = append(plan, *a)
		}
	}
	return plan
}

func (t trees) exists(p string) bool {
	_, found := t.local[p]
	return found
}

// compare adds a path to a list of its unit. An ordinary directory is no output: apply creates it where it is needed.
func (t trees) compare(p string, a *Action) {
	isOutput := t.result.isFile(p) || t.result.isDir(p) && a.Kind.IsDir()
	isSame := t.result.isDir(p) && t.local[p].IsDir || t.result.isFile(p) && t.hasContent(p, t.result[p].SHA256)
	staysWithJournal := a.Kind == Database && p == a.Path && slices.ContainsFunc(withJournals(p), t.result.isFile)

	switch {
	case isOutput && !t.exists(p):
		a.Missing = append(a.Missing, p)
	case isOutput && isSame:
		a.Same = append(a.Same, p)
	case isOutput:
		a.Changed = append(a.Changed, p)
	case !t.exists(p), isSame:
	case t.policy != Own && (t.result.stays(p) || staysWithJournal):
		a.Kept = append(a.Kept, p)
	default:
		a.Extra = append(a.Extra, p)
	}
}

// decide has all the rules for a unit.
func (t trees) decide(a *Action) Outcome {
	different := slices.DeleteFunc(slices.Concat(a.Changed, a.Extra), isIncidental)
	if len(a.outputs()) == 0 {
		return t.decideWithoutOutput(a, different)
	}

	files := slices.DeleteFunc(a.outputs(), t.result.isDir)
	isRepeat := len(files) > 0 && all(files, func(p string) bool { return t.result[p].IsRepeat })
	isPartOfFolder := a.Kind == Folder && len(a.Same) > 0
	switch {
	case len(different) == 0 && len(a.Missing) == 0:
		return Identical
	case t.policy == Refuse && (len(different) > 0 || isPartOfFolder || t.isForOtherDatabase(a)):
		return Refused
	case isRepeat && len(different) > 0 && len(a.Missing) > 0:
		return KeptChanged
	case isRepeat && len(different) > 0:
		return nothing
	case t.policy == Merge && t.isProtected(a):
		return BesideProtected
	case t.isForOtherDatabase(a):
		return BesideEdited
	case len(different) == 0:
		return Written
	case t.policy == Avoid, t.policy == Merge && a.Kind == Single && t.isEdited(a.Path):
		return BesideEdited
	case len(a.Kept) == 0 && all(different, t.isRoutine) && all(a.Same, t.isOrdinary):
		return Superseded
	}
	return BackedUp
}

// isProtected reports whether the local unit is a link, is read-only, or is of another type. An ordinary directory with
// other files is of another type than a dataset. Otherwise a server could move any directory away by calling it one.
func (t trees) isProtected(a *Action) bool {
	root := t.local[a.Path]
	switch {
	case root.IsProtected:
		return true
	case root.IsDir != a.Kind.IsDir():
		return t.exists(a.Path)
	case root.IsDir && !IsDataset(func(name string) bool { return t.exists(a.Path + "/" + name) }):
		return !all(a.Extra, func(p string) bool { return isIncidental(p) || t.isRemovable(a, p) })
	}
	return false
}

// isRemovable reports whether a path of a unit is the very one that the job has removed. A newer file is from a later
// job, even with the same content.
func (t trees) isRemovable(a *Action, p string) bool {
	if t.local[p].IsDir {
		return a.Kind.IsDir()
	}
	return t.received[p].IsRemovable && t.isAsReceived(p) && !t.local[p].IsNewer
}

// decideWithoutOutput is for a unit that the job has not written. It moves as a whole, or not at all.
func (t trees) decideWithoutOutput(a *Action, different []string) Outcome {
	switch {
	case len(different) == 0:
		return nothing
	case t.policy == Own:
		return MovedAway
	case len(a.Kept) == 0 && all(different, func(p string) bool { return t.isRemovable(a, p) }):
		return Removed
	}
	return nothing
}

// isForOtherDatabase reports whether journals come without their database, while the database here is not the version
// that the job got. SQLite would apply them nevertheless, and so destroy the newer rows.
func (t trees) isForOtherDatabase(a *Action) bool {
	if a.Kind != Database || !slices.Contains(a.Kept, a.Path) || t.policy == Overwrite {
		return false
	}
	return !all(slices.Concat(a.Changed, a.Extra, a.Kept), t.isAsReceived)
}

func (t trees) hasContent(p, sha256 string) bool { return sha256 != "" && t.local[p].SHA256 == sha256 }

func (t trees) isAsReceived(p string) bool { return t.hasContent(p, t.received[p].SHA256) }

func (t trees) isEdited(p string) bool {
	if t.isAsReceived(p) || slices.Contains(t.received[p].Earlier, t.local[p].SHA256) {
		return false
	}
	return t.received[p].SHA256 != "" || t.local[p].IsNewer
}

func (t trees) isOrdinary(p string) bool { return !t.local[p].IsProtected }

// isRoutine counts the directories of a dataset as routine, because their files are looked at too.
func (t trees) isRoutine(p string) bool {
	if t.local[p].IsDir {
		return t.policy == Merge
	}
	return t.received[p].IsRoutine && t.isAsReceived(p)
}

func all[E any](list []E, holds func(E) bool) bool {
	return !slices.ContainsFunc(list, func(e E) bool { return !holds(e) })
}
