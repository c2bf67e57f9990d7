package ownscript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/packages/wanted"
)

// follow returns the definition for one plan. If the cause of a failure is the list, the error is a *listError.
func (s *Script) follow(ctx context.Context, p plan, update *solve.Update) (*solve.Project, error) {
	list, err := s.readList(ctx, p)
	if err != nil {
		return nil, &listError{file: p.File, cause: err}
	}

	written := s.argv
	defer func() { s.argv = written }()
	if s.argv, err = s.withoutLauncher(ctx, p, list); err != nil {
		return nil, &listError{file: p.File, cause: err}
	}

	if s.listedVariables, err = s.variablesOf(ctx, list); err != nil {
		return nil, err
	}
	if err := s.checkUnmet(list); err != nil {
		return nil, &listError{file: p.File, cause: err}
	}

	s.editablePaths = nil
	own := s.newProject(p, list)
	own.HashImage = func(local string) (string, int64, error) { return s.hashImage(ctx, local) }
	if own.Bundle, err = s.bundle(s.packagesTable(p), nil); err != nil {
		return nil, err
	}
	if own.Bundle.Definition.Packages != nil {
		err = s.lock(ctx, p, own, update)
	}
	if undecided, is := errors.AsType[undecidedFiles](err); is { // --packages none is no remedy
		return nil, undecided
	}
	if err != nil && p.File != "" {
		return nil, &listError{file: p.File, cause: err}
	} else if err != nil {
		return nil, err
	}

	s.dependencies.used = p
	s.reportLists(list)
	return own, nil
}

func (s *Script) readList(ctx context.Context, p plan) (*lists.List, error) {
	if p.File == "" {
		return &lists.List{List: new(wanted.List)}, nil
	}

	project := &s.dependencies.project
	list, err := project.Read(ctx, p.Source)
	if err != nil {
		return nil, err
	}
	for _, dir := range lists.LocalPackages(list.List) {
		s.recordList(dir + "/pyproject.toml")
	}
	if p.isLiteral {
		return list, nil
	}
	return list, project.AddPython(p.Source, list)
}

// checkUnmet refuses a list that states something which neither Consort nor the command gives to the job. A stored
// sweep continues as it was created.
func (s *Script) checkUnmet(list *lists.List) error {
	if s.Earlier != nil {
		return nil
	}
	var problems []error
	for _, unmet := range list.Unmet {
		isProvided := unmet.Name != "" && (s.givesVariable(unmet.Name) || project.HasWord([]byte(s.Line()), unmet.Name))
		if !isProvided {
			problems = append(problems, errors.New(unmet.Problem))
		}
	}
	return errors.Join(problems...)
}

// withoutLauncher returns the command without "uv run" or "pixi run", unless the list itself provides that tool.
func (s *Script) withoutLauncher(ctx context.Context, p plan, list *lists.List) ([]string, error) {
	project := &s.dependencies.project
	launcher := project.Launcher
	hasTool := p.Source == lists.Plain(p.File) && slices.ContainsFunc(slices.Concat(list.Conda, list.Pip),
		func(r wanted.Requirement) bool { return packages.NameIn(r.Text) == launcher.Tool })
	if launcher.Tool == "" || p.isLiteral || hasTool {
		return s.argv, nil
	}

	word := s.argv[launcher.Length]
	start, err := project.Start(ctx, p.Source, word)
	for i := range start {
		if start[i] != word {
			start[i] = escape(start[i])
		}
	}
	return slices.Concat(start, s.argv[launcher.Length+1:]), err
}

func (s *Script) packagesTable(p plan) table {
	switch {
	case s.Image != "":
		return table{"image": s.Image}
	case p.File != "":
		return table{"from": p.File, "platforms": []string{s.dependencies.project.Platform}}
	}
	return nil
}

func (s *Script) newProject(p plan, list *lists.List) *solve.Project {
	own := &solve.Project{
		Dir:      s.Origin.Here,
		Root:     s.local(strings.Repeat("../", s.Origin.ProjectLevels)),
		Note:     func(text string) { s.Say(news.Aside(text)) },
		Progress: func(text string) { s.Progressf("%s", text) },
		Warn:     func(text string) { s.Say(news.Topic{Text: text, IsUrgent: true, IsAside: true}) },
		Glibc:    s.oldestGlibc(),
		CUDA:     s.cuda(),
		Python:   list.Python,
		Allowed:  list.AllowedPython,
		Lists:    list.Exports,
		Earlier:  s.Earlier,

		Installed:    lists.ActivePrefix(),
		WithheldFrom: s.files.WithheldFromPackage,
		CheckFolder:  s.checkPackage,
		IsEarlierOwn: s.IsEarlierOwn,
		IsEditable:   s.hasSources,
	}
	if !p.isLiteral {
		own.Extra = slices.Clone(s.dependencies.project.Launcher.With)
	}
	if p.File != "" && s.runsNotebook {
		own.Extra = append(own.Extra, "nbclient", "ipykernel")
	}
	return own
}

// oldestGlibc is "" if no site reports its C library.
func (s *Script) oldestGlibc() (oldest string) {
	for _, site := range s.AllSites {
		fits := site.State != "revoked" && site.Platform == s.dependencies.project.Platform
		if fits && packages.ValidGlibc(site.Glibc) {
			oldest = min(cmp.Or(oldest, site.Glibc), site.Glibc)
		}
	}
	return oldest
}

// IsLockedForNewerSites reports whether a lock needs a newer C library than one of the sites has. lock may be nil.
func (s *Script) IsLockedForNewerSites(lock *packages.Lock) bool {
	e := lock.For(s.dependencies.project.Platform)
	return e != nil && s.oldestGlibc() != "" && s.oldestGlibc() < e.Glibc
}

// cuda returns the version of CUDA for a job with GPUs, and otherwise "".
func (s *Script) cuda() string {
	gpus, _ := strconv.Atoi(s.Resources["gpus"])
	if gpus == 0 && !s.Rows.Varies(definition.ResourcePrefix+"gpus") {
		return ""
	}
	return cmp.Or(os.Getenv("CONDA_OVERRIDE_CUDA"), "12")
}

// hasSources reports whether the job receives the Python project in a local directory.
func (s *Script) hasSources(dir string) bool {
	if s.OnlyNamed {
		return slices.ContainsFunc(s.files.Modules, func(p string) bool {
			_, top := s.dir().PackageOf(p)
			return s.files.Has(p) && top == s.Origin.Shown(dir)
		})
	}
	return slices.ContainsFunc(project.PackageManifests, func(name string) bool {
		return s.files.Has(s.Origin.Shown(filepath.Join(dir, name)))
	})
}

// undecidedFiles are paths without which a package could silently behave differently.
type undecidedFiles []string

func (paths undecidedFiles) Error() string {
	return fmt.Sprintf("your package would be built without these files, because git ignores "+
		"them: %s\nAdd each one with --with PATH, or build the package without it with --without PATH.", project.Some(paths))
}

// checkPackage refuses a package that would lack code, because an import can be optional.
func (s *Script) checkPackage(ctx context.Context, dir string) error {
	paths, err := s.files.CodeMissingFromPackage(ctx, dir)
	if err != nil {
		return err
	}
	paths = slices.DeleteFunc(paths, solve.IsVersionFile)
	if len(paths) > 0 {
		return undecidedFiles(paths)
	}
	return nil
}

// lock writes the definition a second time, because only the lock shows where the project's own packages are.
func (s *Script) lock(ctx context.Context, p plan, own *solve.Project, update *solve.Update) error {
	if err := own.LockInCache(ctx, update); err != nil {
		return err
	}

	var err error
	s.editablePaths = own.ImportPaths
	lock := own.Bundle.Contents()[packages.LockFile]
	s.dependencies.lock, _ = packages.ParseLock(lock) // without one, every edit of the list counts
	own.Bundle, err = s.bundle(s.packagesTable(p), lock)
	return err
}
