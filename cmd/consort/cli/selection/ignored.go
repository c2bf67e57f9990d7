package selection

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/shellword"
)

// This file applies the user's decisions to the files that git ignores.

// Undecided is a pattern of git on which the user has not decided, although it keeps files from the job.
type Undecided struct {
	Pattern string
	Paths   []string // of files and directories
	Amount           // below these paths; the count stops after filelist.MaxFiles files
}

// skippedPath is an ignored path that the walk has met.
type skippedPath struct {
	path    string
	entry   fs.DirEntry
	above   []fs.FileInfo // its directories
	as      ignoredPath
	pattern string
}

// skip keeps an ignored path for addIgnored. A directory is sent in any case, because the script may write into it.
func (w *walk) skip(s *skippedPath) {
	w.pending = append(w.pending, s)

	info, whyNot := w.inspect(w.Local(s.path), false, s.above)
	switch {
	case whyNot != 0 || !info.IsDir() || w.Has(s.path) || w.isInResults(s.path):
	case isPackageMetadata(s.path):
		w.emptyMetadata[s.path] = File{Info: info, Reason: Parent}
	case project.LevelsUp(s.path) > 0:
		w.sent[s.path] = File{Info: info, Reason: Place}
	default:
		w.sent[s.path] = File{Info: info, Reason: Parent}
	}
}

// addIgnored adds the ignored paths that the user wants, and searches the others for the outputs of earlier jobs.
func (w *walk) addIgnored() error {
	others := w.pending
	if !w.OnlyNamed {
		var err error
		if others, err = w.addAdmitted(); err != nil {
			return err
		}
	}

	if others == nil {
		return nil
	}

	search := newSearch(w)
	undecided := map[string][]string{}
	lacksWorkingDir := false
	for _, s := range others {
		lacking := search.run(s)
		_, isDecided := w.Decisions.IsSent[s.pattern]
		w.declined[s.path] = isDecided
		if search.hasKeptBack && !isDecided && !w.Decisions.LeavesOthers && !w.OnlyNamed {
			w.keptBack[s.pattern] = true
		}
		switch {
		case lacking == nil || w.OnlyNamed:
		case !isDecided && !w.Decisions.LeavesOthers:
			undecided[s.pattern] = append(undecided[s.pattern], lacking...)
		case project.LevelsUp(s.path) == 0 && w.ignoredAround(w.Here) != ignoredPath{}:
			lacksWorkingDir = true
		}
	}
	if lacksWorkingDir {
		return errors.New(`git ignores the working directory, so the job would not get its files; add "--with ." to ` +
			"upload them, or --only-named if the job needs none")
	}

	for _, pattern := range slices.Sorted(maps.Keys(undecided)) {
		w.undecided = append(w.undecided, Undecided{pattern, undecided[pattern], w.measure(undecided[pattern])})
	}
	return w.ctx.Err()
}

// addAdmitted adds the paths whose pattern is to be sent, and returns the others.
func (w *walk) addAdmitted() (others []*skippedPath, _ error) {
	for len(w.pending) > 0 { // an admitted directory can have a repository of its own
		next := w.pending
		w.pending = nil
		if err := w.namePatterns(next); err != nil {
			return nil, err
		}

		for _, s := range next {
			w.patterns[s.pattern] = true
			if !w.Decisions.IsSent[s.pattern] {
				others = append(others, s)
			} else if err := w.addEntry(s.path, s.entry, Admitted, s.above); err != nil {
				return nil, err
			}
		}
	}

	return others, nil
}

// warnOfKeptBack speaks in each command until the user decides, because only the user knows whether a script resumes
// from its earlier outputs or needs them.
func (w *walk) warnOfKeptBack() {
	for _, pattern := range slices.Sorted(maps.Keys(w.keptBack)) {
		w.News.Insistf("Warning: the job does not get the ignored outputs of this script's other runs, or of later steps. "+
			"If it reads them, add --with-ignored %s, and otherwise --without-ignored %[1]s", shellword.Quote(pattern))
	}
}

// checkWanted refuses a mistyped pattern. An undecided directory can have a repository with further patterns.
func (w *walk) checkWanted() error {
	for _, pattern := range w.Wanted {
		if !w.patterns[pattern] && !w.OnlyNamed && w.undecided == nil {
			return fmt.Errorf("--with-ignored %s: git ignores no file of the project by this pattern; --dry-run lists "+
				"the patterns, and --with uploads a path", shellword.Quote(pattern))
		}
	}
	return nil
}

// declinedPatterns returns those whose files the user wants to keep here.
func (w *walk) declinedPatterns() (patterns []string) {
	for pattern, isSent := range w.Decisions.IsSent {
		if !isSent {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// checkArguments looks at the ignored files that arguments bring along as directories or patterns. Such an argument can
// be a mere word, as in "--mode train".
func (w *walk) checkArguments() error {
	met := slices.DeleteFunc(w.inArguments, func(s *skippedPath) bool { return !w.Has(s.path) || w.isNamedItself(s.path) })
	if err := w.namePatterns(met); err != nil {
		return err
	}
	for _, s := range met {
		w.patterns[s.pattern] = true
		switch isSent, isDecided := w.Decisions.IsSent[s.pattern]; {
		case !isDecided:
			w.remarks.Add(news.Urgent("Warning: git ignores these files, but they are uploaded because an argument "+
				"matches them or their directory"), s.path)
		case !isSent:
			return errContradiction(s.path, "an argument matches it or its directory", s.pattern)
		}
	}
	return nil
}

// checkLinkedDirs applies the declined patterns behind links that leave the project, where git does not look.
func (w *walk) checkLinkedDirs() error {
	declined := w.declinedPatterns()
	isOutward := map[string]bool{}
	for _, p := range w.links {
		if declined != nil && !w.IsInProject(w.Shown(delivery.WithoutLinks(w.Local(p)))) {
			isOutward[p] = true
		}
	}
	if len(isOutward) == 0 {
		return nil
	}

	for _, p := range w.files() {
		if !hasAny(isOutward, slices.Collect(project.WithFolders(path.Dir(p)))) || w.isNamedItself(p) {
			continue
		}
		for _, pattern := range declined {
			if isMatch, _ := path.Match(pattern, path.Base(p)); isMatch {
				return errContradiction(p, "a symbolic link leads to it", pattern)
			}
		}
	}
	return nil
}

// isNamedItself reports whether the command spells a path out, or --with covers it.
func (w *walk) isNamedItself(p string) bool {
	return w.names[Name{p, Named}] || w.names[Name{p, OfRow}] || w.isNamedByWith(p)
}

func errContradiction(p, why, pattern string) error {
	with := path.Dir(p)
	if project.IsAncestor(with) {
		with = p
	}
	return fmt.Errorf("the job would get %s, because %s, but you have decided to leave out %s; add --with %s or --without %s",
		p, why, pattern, shellword.Quote(with), shellword.Quote(path.Base(pattern)))
}

// measure helps the user to decide, so it passes over what it cannot read.
func (w *walk) measure(paths []string) (sum Amount) {
	for _, p := range paths {
		_ = filepath.WalkDir(delivery.WithoutLinks(w.Local(p)), func(_ string, e fs.DirEntry, err error) error {
			if sum.Files > filelist.MaxFiles || w.ctx.Err() != nil {
				return fs.SkipAll
			}
			if err == nil && e.IsDir() && e.Name() == ".git" {
				return fs.SkipDir
			}
			if err != nil || e.IsDir() {
				return nil
			}
			if info, err := e.Info(); err == nil {
				sum = sum.Plus(Amount{info.Size(), 1})
			}
			return nil
		})
	}
	return sum
}
