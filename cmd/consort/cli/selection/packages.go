package selection

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// privateReasons keep a file also out of a package. Other reasons concern only the job's directory.
// What git ignores is decided inside the package, because git may ignore all of it.
var privateReasons = []Reason{Hidden, Secret, PrivateModule}

// settingsOfBuilds are the files that a build reads in the directories above its package.
var settingsOfBuilds = []string{"pyproject.toml", "uv.toml"}

// WithheldFromPackage returns a test for the files that the build of the Python package in a directory must not see. It
// takes absolute paths, and holds for a directory if it holds for all its files.
//
// A dependency list can name a directory that the job does not receive. Its files are chosen as if it were the working
// directory.
func (l *List) WithheldFromPackage(ctx context.Context, local string) (func(file string) bool, error) {
	own, err := l.walkPackage(ctx, local)
	if err != nil {
		return nil, err
	}

	dir := l.Shown(local)
	without := l.withoutInside(dir)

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
			if p := l.Shown(own.Local(below)); slices.Contains(privateReasons, l.leftOut[p]) || l.Excludes(without, p) {
				return true
			}
		}
		return inPackage != "." && !isOwn[inPackage]
	}, nil
}

func (l *List) walkPackage(ctx context.Context, local string) (*walk, error) {
	own := newWalk(ctx, Request{Dir: project.Dir{Here: local}, Results: local, Own: l.Own, Secret: l.Secret})
	own.IsConfirmed = l.IsConfirmed
	own.Decisions = l.Decisions
	l.addOuterPatterns(own)
	if err := own.addByDefault("."); err != nil {
		return nil, err
	}
	return own, own.checkGit()
}

// withoutInside returns the patterns of --without that do not exclude the whole directory of a package.
func (l *List) withoutInside(dir string) []string {
	return slices.DeleteFunc(slices.Clone(l.Without), func(pattern string) bool { return l.Excludes([]string{pattern}, dir) })
}

// addOuterPatterns applies the project's ignore patterns inside a package, even if git ignores its whole directory.
func (l *List) addOuterPatterns(own *walk) {
	top := project.RepositoryOf(own.Here)
	if top == "" && l.Exists(".gitignore") {
		top = l.Here
	}
	dir, err := filepath.Rel(top, own.Here)
	if top == "" || err != nil || dir == "." || !filepath.IsLocal(dir) {
		return
	}

	dir = filepath.ToSlash(dir)
	listed, err := project.ListIgnoredInside(own.ctx, top, dir)
	var inside []string
	for _, p := range listed {
		if below, isInside := strings.CutPrefix(p, dir+"/"); isInside && below != "" {
			inside = append(inside, below)
		}
	}
	own.noteIgnored(".", gitDir{}, inside, err)
}

// CodeMissingFromPackage returns the manifests, modules and data files that the build of the package in a directory does not see,
// although the user has not decided on them.
func (l *List) CodeMissingFromPackage(ctx context.Context, local string) (paths []string, _ error) {
	isWithheld, err := l.WithheldFromPackage(ctx, local)
	if err != nil {
		return nil, err
	}
	without := l.withoutInside(l.Shown(local))
	own := project.Dir{Here: local}

	err = fs.WalkDir(os.DirFS(local), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil || p == "." || !isWithheld(own.Local(p)) {
			return err
		}
		shown := l.Shown(own.Local(p))
		isDecided := l.Excludes(without, shown) || l.declined[shown] || l.Decisions.LeavesOthers
		if isCode(own, p) && !filelist.IsHidden(p) && !isDecided {
			paths = append(paths, shown)
		}
		if e.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return paths, err
}

// buildProduct matches what Python, compilers, Cython and editors leave in a package.
var buildProduct = lazyregexp.New(`(^|/)__pycache__$|\.(egg-info|dist-info|pyc|pyd|so|dylib|o|a|mod|c|cpp)$|~$`)

// isCode reports whether a path is a manifest, or is inside an importable package and is no product of a build.
func isCode(d project.Dir, p string) bool {
	if slices.Contains(project.PackageManifests, p) {
		return true
	}
	if buildProduct.MatchString(p) {
		return false
	}
	for dir := range project.WithFolders(path.Dir(p)) {
		if dir == "src" || d.IsFile(dir+"/__init__.py") {
			return true
		}
	}
	return false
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
