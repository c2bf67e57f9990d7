package selection

import (
	"io/fs"
	"iter"
	"maps"
	"path"
	"slices"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
	"consort/shared/script"
)

// File is a file or a directory that is sent.
type File struct {
	hashindex.Content
	Info   fs.FileInfo
	Reason Reason
}

// List has the paths that are sent, and those that are left out. It does not have what is below the latter. A directory
// can be both: the job gets it, but not its files.
type List struct {
	Request
	Modules []string // those of Imported that belong to the script's source

	sent    map[string]File
	leftOut map[string]Reason
	remarks news.Notes // about paths that are sent

	declined      map[string]bool // ignored paths on whose pattern the user has decided
	emptyMetadata map[string]File // ignored directories for which isPackageMetadata holds; stored sweeps can have them
}

// Has reports whether a path is sent.
func (l *List) Has(p string) bool { return l.sent[p].Reason.IsSent() }

// File returns the zero value for a path that is not sent.
func (l *List) File(p string) File { return l.sent[p] }

// Len counts the paths that are sent.
func (l *List) Len() int { return len(l.sent) }

// All yields the paths that are sent, in no order.
func (l *List) All() iter.Seq2[string, File] { return maps.All(l.sent) }

// Paths returns some of the paths that are sent, sorted.
func (l *List) Paths(isWanted func(string, File) bool) (paths []string) {
	for p, f := range l.sent {
		if isWanted(p, f) {
			paths = append(paths, p)
		}
	}
	slices.Sort(paths)
	return paths
}

// LeftOutOfDatasets returns the parts of datasets that the job does not get.
func (l *List) LeftOutOfDatasets() (paths []string) {
	byDir := map[string][]string{}
	for p := range l.leftOut {
		if f := l.sent[p]; !l.Has(p) || f.Info.IsDir() && !f.Reason.IsNamed() {
			byDir[path.Dir(p)] = append(byDir[path.Dir(p)], p)
		}
	}
	for dir, parts := range byDir {
		if l.isInDataset(dir) {
			paths = append(paths, parts...)
		}
	}
	slices.Sort(paths)
	return paths
}

func (l *List) clone() *List {
	next := *l
	next.sent = maps.Clone(l.sent)
	next.leftOut = maps.Clone(l.leftOut)
	return &next
}

// Drop returns a list that leaves out some more paths.
func (l *List) Drop(why Reason, paths []string) *List {
	if len(paths) == 0 {
		return l
	}
	next := l.clone()
	for _, p := range paths {
		delete(next.sent, p)
		next.leftOut[p] = why
	}
	return next
}

// ForSweep returns the list for the further rows of a stored sweep. It lacks the extras that the sweep does not have;
// aside has those that are files.
func (l *List) ForSweep(folder script.Folder) (_ *List, aside []string) {
	had := map[string]bool{}
	for _, f := range folder {
		had[f.Path] = true
	}
	isStored := func(p string, f File) bool { return had[l.Entry(p, f).Path] }

	next := l.clone()
	for p, f := range l.emptyMetadata {
		if isStored(p, f) {
			next.sent[p] = f
		}
	}
	for p, f := range l.sent {
		switch {
		case f.Reason == OfRow && isStored(p, f):
			f.Reason = OfStoredRow
			next.sent[p] = f
		case f.Reason.IsExtra() && !isStored(p, f):
			delete(next.sent, p)
			next.leftOut[p] = NotInSweep
			if !f.Info.IsDir() {
				aside = append(aside, p)
			}
		}
	}
	slices.Sort(aside)
	return next, aside
}

// Entry describes a file by its stored path.
func (l *List) Entry(p string, f File) filelist.Entry {
	stored := project.Stored(l.Directory, p)
	if f.Info.IsDir() {
		return filelist.Entry{Path: stored + "/"}
	}
	return filelist.Entry{Path: stored, SHA256: f.SHA256, Size: f.Info.Size()}
}
