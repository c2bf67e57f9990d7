package ownscript

import (
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/definition/starter"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// importedFiles returns the modules that the script imports, directly or through other modules. With OnlyNamed, it also
// returns the files that a shell script sources.
func (s *Script) importedFiles() (paths []string) {
	roots := slices.Concat([]string{path.Dir(s.main)}, s.pythonPath)
	texts := []string{s.codeOf(s.main)}
	if s.runsNotebook {
		texts[0] = string(s.notebookCode)
	}
	if i := slices.Index(s.Words, "-m"); i > 0 && i+1 < len(s.Words) {
		texts = append(texts, "import "+s.Words[i+1]+".__main__")
	}

	for _, p := range s.otherScripts() {
		roots = append(roots, path.Dir(p))
		texts = append(texts, s.codeOf(p))
	}
	if s.OnlyNamed { // the usual places that scripts add to sys.path
		roots = append(roots, ".", path.Join(roots[0], ".."), s.Origin.Top(), path.Join(s.Origin.Top(), "src"))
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

// sourcedIn returns the arguments of "source" and "." in a shell script, without their quotes.
func sourcedIn(text string) (arguments []string) {
	for _, m := range sourceLine.FindAllStringSubmatch(text, -1) {
		arguments = append(arguments, strings.NewReplacer(`"`, "", "'", "").Replace(m[1]))
	}
	return arguments
}

// sourcedBy returns the files that a shell script sources. A directory that the script computes can be any of roots.
func (s *Script) sourcedBy(text string, roots []string) (paths []string) {
	for _, typed := range sourcedIn(text) {
		if path.IsAbs(typed) || !strings.ContainsAny(typed, "$./") && !s.isFile(typed) {
			continue
		}

		before := len(paths)
		for _, root := range roots {
			p := s.relative(path.Join(root, computedDir.ReplaceAllString(typed, "")))
			if s.isFile(p) && !s.isHiddenUnasked(p) {
				paths = append(paths, p)
			}
		}
		if len(paths) == before {
			s.notes.Add(unknownSource, typed)
		}
	}
	return paths
}

var unknownSource = news.Urgent("Warning: if the script sources these files from the project, add them with --with")

// isHiddenUnasked reports whether a path has a hidden name that the command does not spell out.
func (s *Script) isHiddenUnasked(p string) bool {
	for part := range project.WithFolders(p) {
		if s.isNamed[part] {
			return false
		}
		if filelist.IsHidden(path.Base(part)) {
			return true
		}
	}
	return false
}

func (s *Script) codeOf(p string) string {
	text, _ := project.ReadStart(s.local(p), MaxSource) // the job reports a module that it lacks
	return usertext.Decode(text)
}
