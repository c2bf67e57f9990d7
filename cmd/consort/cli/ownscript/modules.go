package ownscript

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition/starter"
	"consort/shared/delivery"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// addModules adds the code that the script loads, if the job would not get it otherwise.
func (s *Script) addModules(ctx context.Context) error {
	roots := slices.Concat([]string{path.Dir(s.main)}, s.pythonPath)
	for _, p := range s.otherScripts() {
		roots = append(roots, path.Dir(p))
	}
	if s.OnlyNamed { // the usual places that scripts add to sys.path
		roots = append(roots, ".", path.Join(roots[0], ".."), s.Origin.Top(), path.Join(s.Origin.Top(), "src"))
	}

	for _, p := range s.loadedFiles(roots) {
		if !s.isWithinProject(p) || s.isExcluded(p) {
			continue
		}

		info, err := os.Stat(s.local(p))
		switch {
		case err != nil, s.files[p] != nil:
		case s.isPrivateModule(ctx, p):
			s.note(privateModule, p)
			continue
		case s.OnlyNamed && project.LevelsUp(p) == 0:
			if err := s.addNamed(ctx, p); err != nil {
				return err
			}
		case s.OnlyNamed, slices.ContainsFunc(s.pythonPath, func(dir string) bool { return s.contains(dir, p) }):
			s.addExtra(p, &file{info: info})
		}
		if s.OnlyNamed || s.extras[p] != nil {
			s.loaded = append(s.loaded, p)
		}
	}
	return s.addOwnPackages(ctx)
}

// isPrivateModule reports whether git ignores a file, or the file leads out of the project.
func (s *Script) isPrivateModule(ctx context.Context, p string) bool {
	target := s.Origin.Shown(delivery.WithoutLinks(s.local(p)))
	return !s.isWithinProject(target) || s.isIgnoredByGit(ctx, target)
}

// addOwnPackages completes the installable packages from which a step imports, because they can have data files.
func (s *Script) addOwnPackages(ctx context.Context) error {
	if !s.OnlyNamed {
		return nil
	}
	for _, p := range s.loaded {
		dir, top := s.packageOf(p)
		switch {
		case top == "" || p != dir+"/__init__.py":
		case project.LevelsUp(dir) > 0:
			s.skipped[dir] = ofUntracked // findExtras takes the tracked files
		default:
			s.askGit(ctx, dir)
			if err := s.add(ctx, dir, false, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// packageOf returns the top-level package of a module, and the directory whose manifest installs it, or "".
func (s *Script) packageOf(module string) (dir, top string) {
	for dir := range project.WithFolders(path.Dir(module)) {
		top := path.Dir(dir)
		if path.Base(top) == "src" {
			top = path.Dir(top)
		}
		hasManifest := slices.ContainsFunc(packageManifests, func(name string) bool { return s.isFile(top + "/" + name) })
		if hasManifest && s.isFile(dir+"/__init__.py") {
			return dir, top
		}
	}
	return "", ""
}

// contains is isWithin for a directory that can be above the working directory.
func (s *Script) contains(dir, p string) bool {
	return project.IsWithin(p, dir) || project.IsAncestor(dir) && project.LevelsUp(p) <= project.LevelsUp(dir)
}

// loadedFiles returns the modules that the script imports from some directories, directly or through other modules.
// With OnlyNamed, it also returns the files that a shell script sources.
func (s *Script) loadedFiles(roots []string) (paths []string) {
	texts := []string{s.codeOf(s.main)}
	if s.runsNotebook {
		texts[0] = string(s.notebookCode)
	}
	if i := slices.Index(s.Words, "-m"); i > 0 && i+1 < len(s.Words) {
		texts = append(texts, "import "+s.Words[i+1]+".__main__")
	}

	for _, p := range s.otherScripts() {
		texts = append(texts, s.codeOf(p))
	}

	isFound := map[string]bool{s.main: true}
	for len(texts) > 0 {
		text := strings.Join(texts, "\n")
		texts = nil
		for _, p := range s.loadedBy(text, roots) {
			if !isFound[p] && s.isFile(p) {
				isFound[p] = true
				paths = append(paths, p)
				texts = append(texts, s.codeOf(p))
			}
		}
	}
	return paths
}

// otherScripts returns the further scripts that a step of a pipeline names.
func (s *Script) otherScripts() (paths []string) {
	for _, p := range s.Origin.Named {
		if s.OnlyNamed && p != s.main && project.Interpreters[project.Ending(p)] != "" {
			paths = append(paths, p)
		}
	}
	return paths
}

func (s *Script) loadedBy(text string, roots []string) (paths []string) {
	for _, root := range roots {
		for _, p := range starter.OwnModules(os.DirFS(s.local(root)), text) {
			paths = append(paths, s.relative(path.Join(root, p)))
		}
	}
	if s.OnlyNamed {
		paths = append(paths, s.sourcedBy(text, roots)...)
	}
	return paths
}

var (
	// sourceLine matches the argument of a shell's "source" or ".", with its expansions.
	sourceLine = lazyregexp.New(`(?m)(?:^|[;&|{(]|\b(?:then|do|else)\s)\s*(?:source|\.) +((?:\$\(.*\)|[^\s;&|)=])+)`)
	// computedDir matches the beginning of such an argument, as in "$(dirname "$0")/".
	computedDir = lazyregexp.New(`^.*(\$\w+|[)}])/`)
)

// sourcedBy returns the files that a shell script sources. A directory that the script computes can be any of roots.
func (s *Script) sourcedBy(text string, roots []string) (paths []string) {
	for _, m := range sourceLine.FindAllStringSubmatch(text, -1) {
		typed := strings.NewReplacer(`"`, "", "'", "").Replace(m[1])
		if path.IsAbs(typed) || !strings.ContainsAny(typed, "$./") && !s.isFile(typed) {
			continue
		}

		before := len(paths)
		for _, root := range roots {
			p := s.relative(path.Join(root, computedDir.ReplaceAllString(typed, "")))
			if s.isFile(p) && (!project.IsHidden(p) || s.files[p] != nil) {
				paths = append(paths, p)
			}
		}
		if len(paths) == before {
			s.note(unknownSource, typed)
		}
	}
	return paths
}

func (s *Script) codeOf(p string) string {
	text, _ := project.ReadStart(s.local(p), MaxSource) // the job reports a module that it lacks
	return usertext.Decode(text)
}
