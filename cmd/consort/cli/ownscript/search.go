package ownscript

import (
	"context"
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

const ofUntracked = ", because it is above the working directory and not in git; if the job needs it, add it with " +
	"--with"

// search finds the extras of a script; see extras.go.
type search struct {
	*Script
	ctx context.Context

	tracked   map[string]bool // by gitName
	promises  map[string]bool // directories with tracked or produced files below, by gitName
	code      []byte          // the command, the script and its modules
	suppliers map[string]bool // see findSuppliers
	found     []foundExtra

	emptyDirs, otherEntries int
	emptyDirsOfGroup        map[string]int
}

type foundExtra struct {
	path   string
	file   *file
	isLink bool
}

// searched is what a search has found at and below one path.
type searched struct {
	hasFiles bool     // that the job gets
	lacking  []string // data that it does not get
}

// gitName makes an absolute path comparable, because git on macOS composes accents and the file system need not.
func gitName(local string) string { return norm.NFC.String(local) }

// findExtras searches what the working directory has left out, and the rest of the project.
func (s *Script) findExtras(ctx context.Context) error {
	if s.OnlyNamed && len(s.skipped) == 0 {
		return nil
	}
	w := s.newSearch(ctx)

	var ancestors []fs.FileInfo
	for level := range s.Origin.ProjectLevels + 1 {
		info, err := os.Stat(s.local(project.Up(level)))
		if err != nil {
			return err
		}
		ancestors = append(ancestors, info)
	}

	for _, p := range slices.Sorted(maps.Keys(s.skipped)) {
		resolved := delivery.WithoutLinks(s.local(p))
		w.noteLacking(s.skipped[p], w.visit(p, resolved, ancestors))
	}
	for level := 1; level <= s.Origin.ProjectLevels && !s.OnlyNamed; level++ {
		w.noteLacking(ofUntracked, w.visitEntries(project.Up(level), s.local(project.Up(level)), ancestors))
	}

	for _, e := range w.found {
		s.addExtra(e.path, e.file)
		if e.isLink {
			s.links = append(s.links, e.path)
		}
	}
	return ctx.Err()
}

func (s *Script) newSearch(ctx context.Context) *search {
	w := &search{Script: s, ctx: ctx, tracked: map[string]bool{}, promises: map[string]bool{}}
	w.emptyDirsOfGroup = map[string]int{}
	w.suppliers = s.findSuppliers()
	w.code = []byte(s.Line())
	for _, p := range append(s.modules([]byte(s.codeOf(s.main))), s.main) {
		w.code = append(w.code, "\n"+s.codeOf(p)...)
	}

	for local := range s.Origin.Products.Files {
		w.promise(local)
	}
	if s.Origin.ProjectLevels == 0 {
		return w
	}

	top := s.local(s.Origin.Top())
	tracked, err := listFiles(ctx, top, nil, "--cached", "--recurse-submodules")
	if err != nil {
		s.Notef("Warning: git could not list the files that it tracks (%v), so no files above the working "+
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

func (w *search) noteLacking(why string, result searched) {
	for _, p := range result.lacking {
		w.note(notSent+why, p)
	}
}

// visit searches a file or a directory. resolved is its absolute path without links, and above has its parents.
func (w *search) visit(p, resolved string, above []fs.FileInfo) searched {
	if f := w.files[p]; f != nil && (f.isNamed || !f.info.IsDir()) {
		return searched{hasFiles: true}
	}
	info, err := os.Stat(resolved)
	if err != nil || w.ctx.Err() != nil {
		return searched{}
	}

	isIt := func(other fs.FileInfo) bool { return os.SameFile(info, other) }
	switch {
	case slices.ContainsFunc(above, isIt), slices.ContainsFunc(w.Own, isIt):
		return searched{}
	case slices.ContainsFunc(w.Secret, isIt):
		w.note(notSent+ofSecret, p)
		return searched{}
	case info.IsDir():
		return w.visitDir(p, resolved, append(above, info))
	}

	f := &file{info: info}
	if isSpecial(info) || !w.belongs(f, resolved) {
		return searched{lacking: []string{p}}
	}
	w.found = append(w.found, foundExtra{p, f, project.IsLink(w.local(p))})
	return searched{hasFiles: true}
}

// belongs reports whether git tracks a file, or one of the user's jobs has produced it as it is.
func (w *search) belongs(f *file, resolved string) bool {
	if w.tracked[gitName(resolved)] {
		return !project.IsHiddenOutput(w.Origin.Shown(resolved)) // behind a link
	}
	if database := delivery.DatabaseOf(resolved); delivery.IsLocalDatabase(database) { // a journal can have its newest rows
		info, err := os.Stat(database)
		if err == nil && w.belongs(&file{info: info}, database) {
			return true
		}
	}

	made, isKnown := w.Origin.Products.Files[resolved]
	switch {
	case !isKnown:
		return false
	case w.isKeptBack(made):
		w.keptBack = append(w.keptBack, w.Origin.Shown(resolved))
		return false
	case filepath.Base(resolved) == delivery.TableLock:
		return true
	}
	f.isProduct = made.Size == f.info.Size() && w.hash(w.ctx, f, resolved) == nil && f.SHA256 == made.SHA256
	if !f.isProduct {
		w.note(editedProduct, w.Origin.Shown(resolved))
	}
	return f.isProduct
}

// visitDir adds a directory even without files, because the script may write into it. above ends with the directory.
func (w *search) visitDir(p, resolved string, above []fs.FileInfo) searched {
	if w.isUnwantedRow(p) {
		w.note(notSent+ofOtherRows, path.Dir(p))
		return searched{}
	}

	allLacking := searched{lacking: []string{p}}
	isDataset := delivery.IsDataset(func(name string) bool { return w.exists(p + "/" + name) })
	if !w.promises[gitName(resolved)] {
		if isDataset {
			return allLacking
		}
		if isPackageMetadata(p) {
			return searched{}
		}
		if !w.isWithinProject(w.Origin.Shown(resolved)) { // the names behind such a link are not the project's
			w.found = append(w.found, foundExtra{path: p, file: &file{info: above[len(above)-1]}})
			return allLacking
		}
		if w.isExhausted(p) {
			w.note("Warning: there are too many ignored files and directories to search, so the job does not get "+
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

	getsRows := w.Sweep != "" && w.local(p) == w.Origin.Results
	if result.hasFiles || !getsRows {
		w.found = append(w.found, foundExtra{p, &file{info: above[len(above)-1]}, result.hasFiles && project.IsLink(w.local(p))})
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
	if delivery.ReadRowFolder(w.local(p)).Sweep == "" {
		return false
	}
	if strings.Contains(path.Base(p), schemeEnd) {
		return true
	}
	return w.Sweep != "" && !hasWord(w.code, path.Base(path.Dir(p)))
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
		if !isPromising && e.Type().IsRegular() && w.files[p] == nil { // saves looking at each file of an archive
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
	if project.IsWithin(filepath.ToSlash(w.Origin.Here), filepath.ToSlash(resolved)) {
		return false
	}
	why := w.whyLeftOut(p, e, false)
	if why == "" && filelist.CheckPath(w.stored(p)) != nil {
		why = ofBadName
	}
	if why == "" || why == ofGit || why == ofOtherRows {
		return true
	}

	if w.isInDataset(path.Dir(p)) {
		w.Origin.LeftOut = append(w.Origin.LeftOut, p)
	}
	wouldBelong := w.tracked[gitName(resolved)] || w.promises[gitName(resolved)]
	if wouldBelong && why != noContent && why != ofOwnRows {
		w.note(notSent+why, p)
	}
	return false
}
