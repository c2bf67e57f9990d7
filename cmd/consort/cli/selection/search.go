package selection

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// Directories without any produced file can be whole archives, so they are searched only this far.
const (
	maxEmptyDirs    = 1000 // in all
	minEmptyDirs    = 20   // that each ignored path gets in any case
	maxOtherEntries = 100_000
)

// search looks into the ignored paths that are not sent. The job gets the outputs of earlier jobs from them, and their
// directories.
type search struct {
	*walk

	promises    map[string]bool // directories with produced files below
	hasKeptBack bool            // outputs of other commands, at the current path
	found       []foundPath

	emptyDirs, otherEntries int
	emptyDirsOfPath         int
}

type foundPath struct {
	path   string
	file   File
	isLink bool
}

// searched is what a search has found at and below one path.
type searched struct {
	hasFiles  bool     // that the job gets
	keepsBack bool     // outputs that it does not get
	lacking   []string // other files that it does not get
}

func newSearch(from *walk) *search {
	w := &search{walk: from, promises: map[string]bool{}}
	for local := range w.Produced.Files {
		for dir := filepath.Dir(local); !w.promises[dir]; dir = filepath.Dir(dir) {
			w.promises[dir] = true
		}
	}
	return w
}

// run searches one path, and returns what needs the user's decision.
func (w *search) run(s *skippedPath) (lacking []string) {
	w.hasKeptBack = false
	w.found = nil
	w.emptyDirsOfPath = 0
	lacking = w.visit(s.path, delivery.WithoutLinks(w.Local(s.path)), s.above).lacking

	for _, p := range lacking {
		w.leave(p, Ignored)
	}
	for _, e := range w.found {
		w.addExtra(e.path, e.file)
		if e.isLink {
			w.links = append(w.links, e.path)
		}
	}
	return lacking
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
	case whyNot != 0:
		w.leave(p, Unneeded)
		return searched{}
	case info.IsDir():
		return w.visitDir(p, resolved, append(above, info))
	}
	if why := w.whyKeptBack(resolved); why != 0 {
		w.leave(p, why)
		w.hasKeptBack = w.hasKeptBack || why == KeptBack
		return searched{keepsBack: true}
	}

	f := w.judge(resolved, info)
	if f.Reason.IsSent() {
		w.found = append(w.found, foundPath{p, f, project.IsLink(w.Local(p))})
		return searched{hasFiles: true}
	}
	return searched{lacking: []string{p}}
}

// visitDir adds a directory even without files, because the script may write into it. above ends with the directory.
func (w *search) visitDir(p, resolved string, above []fs.FileInfo) searched {
	if w.isUnwantedRow(p) {
		w.leave(p, OtherRows)
		return searched{}
	}

	dir := File{Info: above[len(above)-1], Reason: Place}
	allLacking := searched{lacking: []string{p}}
	isDataset := w.isDataset(p)
	if !w.promises[resolved] {
		if isDataset || w.isExhausted() {
			return allLacking
		}
		if !w.IsInProject(w.Shown(resolved)) { // the names behind such a link are not the project's
			w.found = append(w.found, foundPath{path: p, file: dir})
			return allLacking
		}
	}

	before := len(w.found)
	result := w.visitEntries(p, resolved, above)
	switch {
	case isDataset && (result.lacking != nil || result.keepsBack): // with a part of it, a script would read wrong values
		w.found = w.found[:before]
		result.hasFiles = false
	case result.hasFiles || !w.isInResults(p) && !isPackageMetadata(p):
		w.found = append(w.found, foundPath{p, dir, result.hasFiles && project.IsLink(w.Local(p))})
	default:
		w.found = w.found[:before]
	}
	if !result.hasFiles && result.lacking != nil {
		result.lacking = allLacking.lacking
	}
	return result
}

// isExhausted counts an empty directory, and reports whether it is beyond the limits. Each ignored path gets a few, so
// that an archive does not take the directories for the figures away.
func (w *search) isExhausted() bool {
	w.emptyDirs++
	w.emptyDirsOfPath++

	isTooMuch := w.emptyDirs > maxEmptyDirs || w.otherEntries > maxOtherEntries
	return isTooMuch && w.emptyDirsOfPath > minEmptyDirs
}

func (w *search) visitEntries(dir, resolved string, above []fs.FileInfo) (all searched) {
	entries, err := os.ReadDir(resolved)
	if err != nil {
		return searched{lacking: []string{dir}}
	}
	isPromising := w.promises[resolved]
	if !isPromising {
		w.otherEntries += len(entries)
	}

	for _, e := range entries {
		p := path.Join(dir, e.Name())
		if why := w.whyLeftOut(p, e, false); why != 0 {
			w.leave(p, why)
			continue
		}
		isInArchive := !isPromising && all.lacking != nil
		if isInArchive && e.Type().IsRegular() && !w.Has(p) { // saves looking at each file
			all.lacking = append(all.lacking, p)
			continue
		}

		target := filepath.Join(resolved, e.Name())
		if e.Type() == fs.ModeSymlink {
			target = delivery.WithoutLinks(target)
		}
		result := w.visit(p, target, above)
		all.hasFiles = all.hasFiles || result.hasFiles
		all.keepsBack = all.keepsBack || result.keepsBack
		all.lacking = append(all.lacking, result.lacking...)
	}
	return all
}
