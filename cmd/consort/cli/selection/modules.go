package selection

import (
	"os"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// addModules adds the code that the script loads, if the job would not get it otherwise.
func (w *walk) addModules() error {
	for _, p := range w.Imported {
		if !w.IsInProject(p) || w.exclude(p) {
			continue
		}

		info, err := os.Stat(w.Local(p))
		switch {
		case err != nil, w.Has(p):
		case w.isPrivateModule(p):
			w.leave(p, PrivateModule)
			continue
		case w.OnlyNamed && project.LevelsUp(p) == 0:
			if err := w.addNamed(p, Named); err != nil {
				return err
			}
		case w.OnlyNamed, slices.ContainsFunc(w.PythonPath, func(dir string) bool { return contains(dir, p) }):
			w.addExtra(p, File{Info: info, Reason: Module})
		}
		if w.OnlyNamed || w.sent[p].Reason == Module {
			w.Modules = append(w.Modules, p)
		}
	}
	return w.addOwnPackages()
}

// isPrivateModule reports whether git ignores a file, or the file leads out of the project.
func (w *walk) isPrivateModule(p string) bool {
	target := w.Shown(delivery.WithoutLinks(w.Local(p)))
	return !w.IsInProject(target) || w.IsIgnored(w.ctx, target)
}

// addOwnPackages completes the installable packages from which a step imports, because they can have data files.
func (w *walk) addOwnPackages() error {
	if !w.OnlyNamed {
		return nil
	}
	for _, p := range w.Modules {
		dir, top := w.PackageOf(p)
		if top == "" || p != dir+"/__init__.py" {
			continue
		}
		if err := w.addByDefault(dir); err != nil {
			return err
		}
	}
	return nil
}

// contains is IsWithin for a directory that can be above the working directory.
func contains(dir, p string) bool {
	return project.IsWithin(p, dir) || project.IsAncestor(dir) && project.LevelsUp(p) <= project.LevelsUp(dir)
}
