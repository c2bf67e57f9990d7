package project

import (
	"os"
	"path/filepath"

	"consort/shared/delivery"
)

// OptionsFile is at the top of a project, and has its defaults for "consort run".
const OptionsFile = "consort.toml"

// Around returns the working directory for an absolute directory without links.
func Around(here string) Dir {
	dir := Dir{Here: here}
	dir.Levels = LevelsUp(dir.Shown(Of(here)))
	return dir
}

// RepositoryOf returns the top of the git repository that has a directory, or "".
func RepositoryOf(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
		return dir
	}
	if dir == filepath.Dir(dir) {
		return ""
	}
	return RepositoryOf(filepath.Dir(dir))
}

// Of returns the top of the project around an absolute directory without links. A repository that has the home directory
// is no project.
func Of(dir string) string {
	top := RepositoryOf(dir)
	home, err := os.UserHomeDir()
	if top == "" || err != nil {
		return dir
	}
	if below, err := filepath.Rel(top, delivery.WithoutLinks(home)); err == nil && filepath.IsLocal(below) {
		return dir
	}
	return top
}
