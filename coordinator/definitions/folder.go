package definitions

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"consort/shared/config"
	"consort/shared/definition"
)

// Folder has definitions to publish: either one, with definition.toml in the folder itself, or several, each in a
// folder below.
type Folder struct {
	Name string // for errors; usually its path
	FS   fs.FS
	// BuiltIn is set if the definitions come with the program. Their new versions come unasked, so these wait
	// until no site loses a code by them.
	BuiltIn bool
	// Packages are those of the definitions. Without them, earlier versions must have all that a lock names.
	Packages PackageFiles
}

// PublishAll publishes all definitions in the folders. It skips those with errors, and LoadErrors returns these errors.
// Those that need a higher feature level, and new versions in a BuiltIn folder, are left to PublishWaiting.
// An error of PublishAll itself is one of the cluster, for example that there is no leader.
func (s *Service) PublishAll(ctx context.Context, folders ...Folder) error {
	var loadErrors, warnings []string
	var waiting []waitingDefinition
	for _, f := range folders {
		dirs, err := f.DefinitionDirs()
		if err != nil {
			loadErrors = append(loadErrors, f.errorLines(".", err)...)
		}
		for _, dir := range dirs {
			bundle, err := definition.LoadLeniently(f.FS, dir)
			if err != nil {
				loadErrors = append(loadErrors, f.errorLines(dir, err)...)
				continue
			}
			for _, warning := range bundle.Definition.Ignored.Warnings() {
				warnings = append(warnings, f.Name+"/"+warning)
			}
			w := waitingDefinition{folder: f, dir: dir, bundle: bundle}
			if s.replacedBy(w) != nil {
				waiting = append(waiting, w)
				continue
			}
			switch err := s.Publish(ctx, bundle, f.Packages); {
			case errors.Is(err, errLevel):
				waiting = append(waiting, w)
			case errors.Is(err, ErrRefused):
				loadErrors = append(loadErrors, f.errorLines(dir, err)...)
			case err != nil:
				return fmt.Errorf("publish %s: %w", path.Join(f.Name, dir), err)
			}
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.loadErrors, s.loadWarnings, s.waiting = loadErrors, warnings, waiting
	return nil
}

// LoadWarnings returns the unknown tables in the definitions that the last PublishAll has accepted all the same.
func (s *Service) LoadWarnings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loadWarnings
}

// DefinitionDirs returns the folders of the definitions, relative to f. It is "." if f itself is a definition.
func (f Folder) DefinitionDirs() ([]string, error) {
	entries, err := fs.ReadDir(f.FS, ".")
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	var dirs []string
	for _, e := range entries {
		if e.Name() == definition.MainFile {
			return []string{"."}, nil
		}
		if e.Type().IsRegular() {
			continue
		}
		if _, err := fs.Stat(f.FS, path.Join(e.Name(), definition.MainFile)); err == nil || errors.Is(err, fs.ErrPermission) {
			dirs = append(dirs, e.Name()) // an unreadable one is reported when it is loaded
		}
	}
	if len(dirs) == 0 {
		return nil, fmt.Errorf("has no job definition: neither %[1]s nor NAME/%[1]s", definition.MainFile)
	}
	return dirs, nil
}

// errorLines returns the errors of the definition in dir, one in each line. They have the path of the file on this
// machine.
func (f Folder) errorLines(dir string, err error) []string {
	var lines []string
	for _, e := range config.List(err) {
		here := *e
		here.File = path.Join(f.Name, e.File)
		lines = append(lines, here.Error())
	}
	if lines == nil {
		lines = []string{path.Join(f.Name, dir) + ": " + err.Error()}
	}
	return lines
}
