package lists

import (
	"path"
	"slices"
	"strings"
)

// The files of projects.
const (
	pyprojectFile = "pyproject.toml"
	uvLock        = "uv.lock"
	pylockFile    = "pylock.toml"
	pixiFile      = "pixi.toml"
	pixiLock      = "pixi.lock"
	setupScript   = "setup.py"
	setupConfig   = "setup.cfg"
	versionFile   = ".python-version"
	pipFile       = "requirements.txt"
)

// patterns match the lists of a directory in lower case, in the order of preference. ".yml" also stands for ".yaml".
var patterns = slices.Concat(
	[]string{"environment.yml", pipFile, pixiFile, pyprojectFile, setupScript, setupConfig},
	[]string{"env.yml", "conda.yml", `environment[\-_.]*.yml`, `*[\-_.]environment.yml`, `env[\-_]*.yml`, `*[\-_]env.yml`},
	[]string{`conda[\-_]*.yml`, "requirements.yml", "requirements.in", "requirement.txt", `requirements[\-_.]*.txt`},
	[]string{`*[\-_]requirements.txt`, "requirements/base.txt", "requirements/main.txt"},
	below(places, "environment.yml", pipFile),
	below([]string{"env", "envs", "environment", "environments", "conda", "requirements"}, "*.yml"),
	[]string{"requirements/*.txt", "requirements/*.in"},
)

// places are the subdirectories in which projects keep their lists.
var places = []string{"binder", ".binder", "env", "envs", "environment", "environments", "conda", "requirements"}

// companions have no rank. They win over a list next to them, belong to one, or are of a tool that is not supported.
var companions = []string{uvLock, pixiLock, versionFile, "poetry.lock", "pdm.lock", "pipfile", "conda-lock.yml", pylockFile}

func below(dirs []string, names ...string) (paths []string) {
	for _, dir := range dirs {
		for _, name := range names {
			paths = append(paths, dir+"/"+name)
		}
	}
	return paths
}

// rank returns the position in patterns of a path from a searched directory, len(patterns) for a companion, or else -1.
func rank(p string) int {
	p = strings.Replace(strings.ToLower(p), ".yaml", ".yml", 1)
	if slices.Contains(companions, p) {
		return len(patterns)
	}
	return slices.IndexFunc(patterns, func(pattern string) bool {
		if !strings.HasSuffix(p, path.Ext(pattern)) { // each uploaded file is tested
			return false
		}
		isMatch, _ := path.Match(pattern, p) // the patterns are valid
		return isMatch
	})
}

// FoundFrom returns the directories whose search would read a path, whether it exists or not.
func FoundFrom(p string) (dirs []string) {
	dir := path.Dir(p)
	name := path.Base(p)
	if rank(name) >= 0 || strings.EqualFold(name, "uv.toml") {
		dirs = append(dirs, dir)
	}

	place := strings.ToLower(path.Base(dir))
	if slices.Contains(places, place) && rank(place+"/"+name) >= 0 {
		dirs = append(dirs, path.Dir(dir))
	}
	return dirs
}
