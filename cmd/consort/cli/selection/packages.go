package selection

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
)

// privateReasons keep a file also out of a package. Other reasons, such as the size, concern only the job's directory.
var privateReasons = []Reason{Ignored, Hidden, Secret, PrivateModule}

// settingsOfBuilds are the files that a build reads in the directories above its package.
var settingsOfBuilds = []string{"pyproject.toml", "uv.toml"}

// WithheldFromPackage returns a test for the files that the build of the Python package in a directory must not see. It
// takes absolute paths, and holds for a directory if it holds for all its files.
//
// A dependency list can name a directory that the job does not receive. Its files are chosen as if it were the working
// directory.
func (l *List) WithheldFromPackage(ctx context.Context, local string) (func(file string) bool, error) {
	own := newWalk(ctx, Request{Dir: project.Dir{Here: local}, Results: local, Own: l.Own, Secret: l.Secret})
	if err := own.addByDefault("."); err != nil {
		return nil, err
	}
	if own.Doubt != "" && !l.IsConfirmed {
		return nil, errors.New(own.Doubt)
	}

	dir := l.Shown(local)
	without := slices.DeleteFunc(slices.Clone(l.Without), func(pattern string) bool { return l.Excludes([]string{pattern}, dir) })
	reasons := privateReasons
	if slices.ContainsFunc(project.PackageManifests, func(name string) bool { return l.Has(l.Shown(filepath.Join(local, name))) }) {
		reasons = append([]Reason{Untracked}, reasons...)
	}

	isSent, isOwn := l.filesAndParents(), own.filesAndParents()
	return func(file string) bool {
		if p := l.Shown(file); isSent[p] || project.IsAncestor(p) {
			return false
		}
		inPackage := own.Shown(file)
		if project.LevelsUp(inPackage) > 0 {
			isSetting := project.IsAncestor(path.Dir(inPackage)) && slices.Contains(settingsOfBuilds, path.Base(inPackage))
			return !isSetting && !project.IsAncestor(inPackage)
		}

		for below := range project.WithFolders(inPackage) {
			if p := l.Shown(own.Local(below)); slices.Contains(reasons, l.leftOut[p]) || l.Excludes(without, p) {
				return true
			}
		}
		return inPackage != "." && !isOwn[inPackage]
	}, nil
}

func (l *List) filesAndParents() map[string]bool {
	all := map[string]bool{}
	for p, f := range l.sent {
		if f.Reason.IsSent() && !f.Info.IsDir() {
			for above := range project.WithFolders(p) {
				all[above] = true
			}
		}
	}
	return all
}
