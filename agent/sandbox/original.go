package sandbox

import (
	"os"
	"path/filepath"
	"slices"

	"consort/agent/batch"
)

// canHide reports whether a project is visible to jobs, and they can do without it. The working directory of a command
// is its project even if that is the home folder or /opt, which have the machine's software.
func (s *Sandbox) canHide(project string) bool {
	needed := slices.Concat(systemFolders, ownFolders, []string{"/usr/local", s.home})
	isNeeded := slices.ContainsFunc(needed, func(dir string) bool { return within(project, dir) })
	return filepath.IsAbs(project) && !isNeeded && !s.Hides(project)
}

// hideOriginal empties the project of which the job has a copy, apart from the shown paths and the site's own folders.
// It must precede the hiding of the agent's files, which a shown path can contain.
func (s *Sandbox) hideOriginal(v *view, spec batch.Spec) {
	project := spec.Original.Dir
	if spec.Isolate || !s.canHide(project) {
		return
	}
	isInProject := func(path string) bool { return within(project, path) && !covers(s.hidden, path) }
	shown := slices.DeleteFunc(realPaths(spec.Original.Shown), func(path string) bool { return !isInProject(path) })
	shown = outermost(shown)
	if slices.Contains(shown, project) {
		return
	}

	v.call("cover", project)
	_, fixed := s.pins(spec)
	protected := slices.Concat(fixed, s.hidden)
	for _, path := range shown {
		overlaps := func(dir string) bool { return within(dir, path) || within(path, dir) }
		how := "--dev-bind"
		if spec.Sandbox == batch.Inside || slices.ContainsFunc(protected, overlaps) {
			how = "--ro-bind"
		}
		v.call("show", how, path)
	}
	v.showData(slices.DeleteFunc(realPaths(spec.DataFolders), func(dir string) bool { return !isInProject(dir) }))

	for _, link := range linksOn(slices.Concat(spec.Original.Shown, spec.DataFolders, []string{spec.WorkDir})) {
		isThere := covers(shown, link) || covers(realPaths(spec.DataFolders), link)
		if target, err := realPath(link); err == nil && isInProject(link) && !isThere {
			v.call("add", "--symlink", target, link)
		}
	}
}

// linksOn returns the symbolic links among some paths and their parents, each in a folder without links.
func linksOn(paths []string) (links []string) {
	for _, path := range paths {
		for ; filepath.IsAbs(path) && path != "/"; path = filepath.Dir(path) {
			if _, err := os.Readlink(path); err != nil {
				continue
			}
			if dir, err := realPath(filepath.Dir(path)); err == nil {
				links = append(links, filepath.Join(dir, filepath.Base(path)))
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(links)))
}
