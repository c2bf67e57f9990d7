package selection

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
)

// Directories without any tracked or produced file can be whole archives, so they are searched only this far.
const (
	maxEmptyDirs    = 1000 // in all
	minEmptyDirs    = 20   // that each group gets in any case
	maxOtherEntries = 100_000
)

// search finds the extras of a script.
type search struct {
	*walk

	tracked   map[string]bool // by gitName
	promises  map[string]bool // directories with tracked or produced files below, by gitName
	suppliers map[string]bool // see findSuppliers
	found     []foundExtra

	emptyDirs, otherEntries int
	emptyDirsOfGroup        map[string]int
}

type foundExtra struct {
	path   string
	file   File
	isLink bool
}

// searched is what a search has found at and below one path.
type searched struct {
	hasFiles bool     // that the job gets
	lacking  []string // data that it does not get
}

// gitName makes an absolute path comparable, because git on macOS composes accents and the file system need not.
func gitName(local string) string { return norm.NFC.String(local) }

// addExtras searches what the working directory has left out, and the rest of the project.
func (w *walk) addExtras() error {
	if w.OnlyNamed && len(w.skipped) == 0 {
		return nil
	}
	search := newSearch(w)

	var ancestors []fs.FileInfo
	for level := range w.Levels + 1 {
		info, err := os.Stat(w.Local(project.Up(level)))
		if err != nil {
			return err
		}
		ancestors = append(ancestors, info)
	}

	for _, p := range slices.Sorted(maps.Keys(w.skipped)) {
		resolved := delivery.WithoutLinks(w.Local(p))
		search.noteLacking(w.skipped[p], search.visit(p, resolved, ancestors))
	}
	for level := 1; level <= w.Levels && !w.OnlyNamed; level++ {
		search.noteLacking(Untracked, search.visitEntries(project.Up(level), w.Local(project.Up(level)), ancestors))
	}

	for _, e := range search.found {
		w.addExtra(e.path, e.file)
		if e.isLink {
			w.links = append(w.links, e.path)
		}
	}
	return w.ctx.Err()
}

// addExtra adds a path and its directories, unless the job gets them anyway.
func (w *walk) addExtra(p string, f File) {
	if !w.Has(p) {
		w.sent[p] = f
		w.addParents(p, Place)
	}
}

func newSearch(from *walk) *search {
	w := &search{walk: from, tracked: map[string]bool{}, promises: map[string]bool{}, emptyDirsOfGroup: map[string]int{}}
	w.suppliers = w.findSuppliers()
	for local := range w.Produced.Files {
		w.promise(local)
	}
	if w.Levels == 0 {
		return w
	}

	top := w.Local(project.Up(w.Levels))
	tracked, err := project.ListFiles(w.ctx, top, nil, "--cached", "--recurse-submodules")
	if err != nil {
		w.News.Notef("Warning: git could not list the files that it tracks (%v), so no files above the working "+
			"directory are uploaded.", err)
	}
	for _, p := range tracked {
		local := filepath.Join(top, p)
		w.tracked[gitName(local)] = true
		w.promise(local)
	}
	return w
}

func (w *search) promise(local string) {
	for dir := filepath.Dir(gitName(local)); !w.promises[dir]; dir = filepath.Dir(dir) {
		w.promises[dir] = true
	}
}

func (w *search) noteLacking(why Reason, result searched) {
	for _, p := range result.lacking {
		w.leave(p, why)
	}
}

// visit searches a file or a directory. resolved is its absolute path without links, and above has its parents.
func (w *search) visit(p, resolved string, above []fs.FileInfo) searched {
	if f := w.sent[p]; f.Reason.IsNamed() || w.Has(p) && !f.Info.IsDir() {
		return searched{hasFiles: true}
	}
	info, whyNot := w.inspect(resolved, false, above)
	switch {
	case w.ctx.Err() != nil:
		return searched{}
	case whyNot == Secret:
		w.leave(p, Secret)
		return searched{}
	case whyNot == Special && info != nil && !info.IsDir(): // a pipe or a device
		return searched{lacking: []string{p}}
	case whyNot != 0:
		w.leave(p, Unneeded)
		return searched{}
	case info.IsDir():
		return w.visitDir(p, resolved, append(above, info))
	}

	f := w.judge(resolved, info)
	if f.Reason.IsSent() {
		w.found = append(w.found, foundExtra{p, f, project.IsLink(w.Local(p))})
		return searched{hasFiles: true}
	}
	return searched{lacking: []string{p}}
}

// judge gives a file a reason if git tracks it, or one of the user's jobs has produced it as it is.
func (w *search) judge(resolved string, info fs.FileInfo) File {
	if w.tracked[gitName(resolved)] {
		if filelist.IsHiddenOutput(w.Shown(resolved)) { // behind a link
			return File{}
		}
		return File{Info: info, Reason: Tracked}
	}
	if database := delivery.DatabaseOf(resolved); delivery.IsLocalDatabase(database) { // a journal can have its newest rows
		its, err := os.Stat(database)
		if err == nil && w.judge(database, its).Reason.IsSent() {
			return File{Info: info, Reason: Companion}
		}
	}
	return w.judgeOutput(resolved, info)
}

// visitDir adds a directory even without files, because the script may write into it. above ends with the directory.
func (w *search) visitDir(p, resolved string, above []fs.FileInfo) searched {
	if w.isUnwantedRow(p) {
		w.leave(path.Dir(p), OtherRows)
		return searched{}
	}

	dir := File{Info: above[len(above)-1], Reason: Place}
	allLacking := searched{lacking: []string{p}}
	isDataset := w.isDataset(p)
	if !w.promises[gitName(resolved)] {
		if isDataset {
			return allLacking
		}
		if isPackageMetadata(p) {
			return searched{}
		}
		if !w.IsInProject(w.Shown(resolved)) { // the names behind such a link are not the project's
			w.found = append(w.found, foundExtra{path: p, file: dir})
			return allLacking
		}
		if w.isExhausted(p) {
			w.remark("Warning: there are too many ignored files and directories to search, so the job does not get "+
				"all subdirectories of", group(p))
			return allLacking
		}
	}

	before := len(w.found)
	result := w.visitEntries(p, resolved, above)
	if isDataset && result.lacking != nil { // with a part of it, a script would read wrong values
		w.found = w.found[:before]
		return allLacking
	}

	getsRows := w.Sweep != "" && w.Local(p) == w.Results
	if result.hasFiles || !getsRows {
		w.found = append(w.found, foundExtra{p, dir, result.hasFiles && project.IsLink(w.Local(p))})
	}
	if !result.hasFiles && result.lacking != nil {
		return allLacking
	}
	return result
}

// isUnwantedRow reports whether a directory is the row of an earlier sweep that the job gets only on request.
//
// A row that is named after a URL can have a key in its name, which would enter this job's record. And a sweep that does
// not mention the earlier one would copy all its rows for each own row, and would count their removal as an edit.
func (w *search) isUnwantedRow(p string) bool {
	const schemeEnd = "___" // "://" in the name of a row
	if delivery.ReadRowFolder(w.Local(p)).Sweep == "" {
		return false
	}
	if strings.Contains(path.Base(p), schemeEnd) {
		return true
	}
	return w.Sweep != "" && !project.HasWord(w.Code, path.Base(path.Dir(p)))
}

// isExhausted counts an empty directory, and reports whether it is beyond the limits. Each group gets a few, so that an
// archive does not take the directories for the figures away.
func (w *search) isExhausted(p string) bool {
	w.emptyDirs++
	w.emptyDirsOfGroup[group(p)]++

	isTooMuch := w.emptyDirs > maxEmptyDirs || w.otherEntries > maxOtherEntries
	return isTooMuch && w.emptyDirsOfGroup[group(p)] > minEmptyDirs
}

func (w *search) visitEntries(dir, resolved string, above []fs.FileInfo) (all searched) {
	entries, err := os.ReadDir(resolved)
	if err != nil {
		return searched{lacking: []string{dir}}
	}
	isPromising := w.promises[gitName(resolved)]
	if !isPromising {
		w.otherEntries += len(entries)
	}

	for _, e := range entries {
		p := path.Join(dir, e.Name())
		target := filepath.Join(resolved, e.Name())
		if !w.isCandidate(p, target, e) {
			continue
		}
		if !isPromising && e.Type().IsRegular() && !w.Has(p) { // saves looking at each file of an archive
			all.lacking = append(all.lacking, p)
			continue
		}

		if e.Type() == fs.ModeSymlink {
			target = delivery.WithoutLinks(target)
		}
		result := w.visit(p, target, above)
		all.hasFiles = all.hasFiles || result.hasFiles
		all.lacking = append(all.lacking, result.lacking...)
	}
	return all
}

// isCandidate applies the rules of the working directory, such as --without and the one for hidden files.
func (w *search) isCandidate(p, resolved string, e fs.DirEntry) bool {
	if project.IsWithin(filepath.ToSlash(w.Here), filepath.ToSlash(resolved)) {
		return false
	}
	why := w.whyLeftOut(p, e, false)
	if why == 0 && filelist.CheckPath(project.Stored(w.Directory, p)) != nil {
		why = BadName
	}
	if why == 0 || why == Ignored || why == OtherRows {
		return true
	}

	wouldBelong := w.tracked[gitName(resolved)] || w.promises[gitName(resolved)]
	if !wouldBelong && why != Excluded {
		why = Unneeded
	}
	w.leave(p, why)
	return false
}
