package testenv

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// RepositoryPath returns the absolute path of a file of the repository.
func RepositoryPath(path string) string { return filepath.Join(repository, path) }

// RepositoryVariable names the repository for a test process that starts in another folder.
const RepositoryVariable = "CONSORT_TEST_REPOSITORY"

// repository is found before a test can change the working directory. The program has no paths of its sources.
var repository = func() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return cmp.Or(os.Getenv(RepositoryVariable), dir)
}()

// generatedFolders hold no sources, and change without an edit.
var generatedFolders = []string{".git", ".cache", "node_modules", "__pycache__"}

// dependencies holds the paths that DependOn has seen.
var dependencies sync.Map

// DependOn makes Go run the package's tests again when a file, or anything in a folder, has changed. It returns path.
//
// Go's test cache watches the files that the test process itself looks at. Call DependOn for the files that only another
// program reads, such as a script that sh runs.
func DependOn(path string) string {
	if _, seen := dependencies.LoadOrStore(path, true); seen {
		return path
	}

	// Go watches all entries of a folder that was opened. It also watches a missing path, so errors do not matter.
	_ = filepath.WalkDir(path, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains(generatedFolders, entry.Name()) {
			return filepath.SkipDir
		}
		return nil
	})
	return path
}

// dependOnPackages is DependOn for the files from which Go builds packages, including the packages that they import.
func dependOnPackages(packages ...string) error {
	const sourcesOfModule = `{{if and .Module .Module.Main}}
		{{- range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}
		{{- range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}
		{{- .Module.GoMod}}{{end}}`
	list := exec.Command("go", append([]string{"list", "-e", "-deps", "-f", sourcesOfModule}, packages...)...)
	list.Stderr = os.Stderr
	files, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the sources of %v: %w", packages, err)
	}

	for line := range strings.Lines(string(files)) {
		file := DependOn(strings.TrimSuffix(line, "\n"))
		if folder := filepath.Dir(file); folder != repository {
			_, _ = os.Stat(folder) // a new file changes the folder's modification time
		}
	}
	return nil
}
