package lists

import (
	"os"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

var (
	hasDependencies = lazyregexp.New(`(?m)^\s*dependencies\s*:`)
	// forOtherUse matches the names of lists that are not meant for running the project on Linux.
	forOtherUse = lazyregexp.New(`(?i)(^|[-_.])(dev|develop|development|docs?|rtd|tests?|testing|lint|ci|build|optional|` +
		`extras?|constraints|mac|macos|osx|win|windows)[-_.]`)
)

// namesIn returns the paths from a directory that have the names of lists, the preferred one first.
func (p *Project) namesIn(dir string) (names []string) {
	for _, place := range append([]string{"."}, places...) {
		entries, _ := os.ReadDir(p.local(path.Join(dir, place))) // most places do not exist
		for _, e := range entries {
			name := path.Join(place, e.Name())
			if !e.IsDir() && rank(name) >= 0 && p.isAboutDependencies(path.Join(dir, name)) {
				names = append(names, name)
			}
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return rank(a) - rank(b) })
	return names
}

// isAboutDependencies is false for a file that has the name of a list, but only the settings of some tool.
func (p *Project) isAboutDependencies(file string) bool {
	switch {
	case path.Base(file) == pyprojectFile:
		project, err := p.readManifest(file)
		return err != nil || project.isProject()
	case path.Base(file) == setupConfig:
		return strings.Contains(p.text(file), "install_requires") && !p.exists(nextTo(file, setupScript))
	case path.Base(file) == setupScript:
		return callsSetuptools.MatchString(p.text(file))
	case isYAML(file):
		return hasDependencies.MatchString(p.text(file))
	}
	return true
}

func isYAML(file string) bool { return path.Ext(file) == ".yml" || path.Ext(file) == ".yaml" }

// All returns every list in the searched directories.
func (p *Project) All() (files []string) {
	for _, dir := range p.Searched {
		for _, name := range p.namesIn(dir) {
			if file := path.Join(dir, name); !slices.Contains(files, file) {
				files = append(files, file)
			}
		}
	}
	return files
}

// Search returns the sources of the nearest list, or nil. It does not guess among lists with equally good names.
func (p *Project) Search() (sources []Source) {
	for _, dir := range p.Searched {
		names := slices.DeleteFunc(p.namesIn(dir), func(name string) bool {
			return rank(name) == len(patterns) || forOtherUse.MatchString(path.Base(name)) || p.isEmpty(path.Join(dir, name))
		})
		isTie := len(names) > 1 && rank(names[0]) == rank(names[1])
		if len(names) > 0 && !isTie {
			return append(sources, p.Completed(path.Join(dir, names[0]))...)
		}

		if lock := path.Join(dir, pylockFile); p.exists(lock) {
			sources = append(sources, p.Sources(lock)...)
		}
		if isTie {
			break
		}
	}
	return sources
}

// isEmpty is false for a list with mistakes, so that they are reported.
func (p *Project) isEmpty(file string) bool {
	switch path.Base(file) {
	case pixiFile, setupConfig:
		return false
	case setupScript: // many leave their dependencies to the README, and a job with only the package would fail
		text := p.text(file) + p.text(nextTo(file, setupConfig))
		return !strings.Contains(text, "install_requires") && !strings.Contains(text, "package_dir")
	case pyprojectFile:
		project, err := p.readManifest(file)
		return err == nil && project.isEmpty()
	}
	list, err := wanted.OfFile(file, p.readFile)
	return err == nil && len(list.Conda)+len(list.Pip) == 0
}

// Adjacent returns the PEP 723 script itself, or else the environment.yml or requirements.txt next to the script or in
// the working directory. It returns "" if there is none.
func (p *Project) Adjacent(script string) string {
	for _, dir := range []string{path.Dir(script), "."} {
		name, list, err := wanted.OfScript(path.Base(script), func(name string) ([]byte, error) {
			return p.readFile(path.Join(dir, name))
		})
		if err != nil || len(list.Conda)+len(list.Pip) > 0 {
			return path.Join(dir, name)
		}
	}
	return ""
}

// Completed is Sources for a file that the user has not named. A lock file next to a list for pip wins over that list.
// An environment.yml that only provides Python is completed by the lock file or the requirements.txt next to it.
func (p *Project) Completed(file string) []Source {
	sources := p.Sources(file)
	if !isYAML(file) {
		if sources[0].kind == plainKind || sources[0].kind == projectKind {
			return append(p.lockNextTo(file), sources...)
		}
		return sources
	}

	list, err := wanted.OfFile(file, p.readFile)
	hasMore := slices.ContainsFunc(list.Conda, func(r wanted.Requirement) bool {
		return !slices.Contains([]string{"python", "pip", "setuptools", "wheel"}, packages.NameIn(r.Text))
	})
	if err != nil || hasMore || len(list.Pip) > 0 {
		return sources
	}

	completing := p.lockNextTo(file)
	if requirements := nextTo(file, pipFile); p.exists(requirements) && !p.isEmpty(requirements) {
		completing = append(completing, Plain(requirements))
	}
	for i := range completing {
		completing[i].conda = file
	}
	return append(completing, sources...)
}

// lockNextTo returns the source of the preferred lock file in the directory of a file, or nil.
func (p *Project) lockNextTo(file string) []Source {
	for _, name := range []string{pixiFile, pyprojectFile} {
		manifest := nextTo(file, name)
		if !p.exists(manifest) || p.isEmpty(manifest) { // "uv init" and "uv run" leave a lock file without packages
			continue
		}
		if best := p.Sources(manifest)[0]; best.File != manifest && path.Dir(best.File) == path.Dir(file) {
			return []Source{best}
		}
	}
	if lock := nextTo(file, pylockFile); p.exists(lock) {
		return p.Sources(lock)
	}
	return nil
}

// Sources returns the ways to read a file. A project's lock file comes before its manifest, which only a stored sweep
// uses in its place.
func (p *Project) Sources(file string) []Source {
	switch name := path.Base(file); {
	case name == uvLock:
		return []Source{{File: file, kind: uvKind, manifest: nextTo(file, pyprojectFile)}}
	case pylockName.MatchString(name):
		return []Source{{File: file, kind: pylockKind}}
	case name == pixiLock && p.exists(nextTo(file, pixiFile)):
		return []Source{{File: file, kind: pixiKind, manifest: nextTo(file, pixiFile)}}
	case name == pixiLock:
		return []Source{{File: file, kind: pixiKind, manifest: nextTo(file, pyprojectFile)}}
	case p.isOfPixi(file) && p.Launcher.Tool != uvTool, name == pixiFile:
		return p.withLock(nextTo(file, pixiLock), pixiKind, Source{File: file, kind: pixiKind, manifest: file})
	case name == pyprojectFile:
		return p.withLock(p.uvLockOf(file), uvKind, Source{File: file, kind: projectKind, manifest: file})
	case name == setupScript || name == setupConfig:
		return []Source{{File: file, kind: projectKind, manifest: file}}
	}
	return []Source{Plain(file)}
}

func (p *Project) withLock(lock string, k kind, unlocked Source) []Source {
	if !p.exists(lock) {
		return []Source{unlocked}
	}
	return []Source{{File: lock, kind: k, manifest: unlocked.File}, unlocked}
}

// References returns a list and the paths that it refers to, whether they exist or not. It starts no program.
func (p *Project) References(file string) []string {
	paths := []string{file}
	var projects []string
	switch path.Ext(file) {
	case ".toml", ".lock", ".cfg":
		projects = append(projects, path.Dir(file))
		for _, m := range quotedList.FindAllStringSubmatch(p.text(file), -1) {
			paths = append(paths, nextTo(file, m[1]))
		}
	default:
		list, _ := wanted.OfFile(file, func(included string) ([]byte, error) { // mistakes matter only if the list is used
			paths = append(paths, included)
			return p.readFile(included)
		})
		projects = LocalPackages(list)
	}

	for _, dir := range projects {
		paths = append(paths, dir)
		for _, name := range []string{pyprojectFile, setupConfig, uvLock, pylockFile, pixiFile, pixiLock, "uv.toml"} {
			paths = append(paths, path.Join(dir, name))
		}
	}
	return paths
}

// quotedList matches a file from which a build backend takes metadata, as in dependencies = { file = ["deps.txt"] }.
var quotedList = lazyregexp.New(`\bfiles?\s*[=:][\s\["']*([\w./-]+\.(?:txt|in))`)

// LocalPackages returns the paths of the packages that are files or directories.
func LocalPackages(list *wanted.List) (paths []string) {
	for _, r := range list.Pip {
		if r.IsLocal() {
			paths = append(paths, r.Source)
		}
	}
	return paths
}
