package solve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// exported returns the packages of p.list.UV for all platforms, with absolute paths. It must be called after openSolver.
func (p *Project) exported(ctx context.Context) (_ []pylockEntry, err error) {
	if p.pylock != nil {
		return p.pylock, nil
	}

	if p.list.UV.IsPylock {
		return p.ownEntries()
	}
	p.pylock, err = withFittingPython(ctx, p, func() ([]pylockEntry, error) { return p.exportCopy(ctx) })
	return p.pylock, err
}

// exportCopy lets uv work in a copy of the project.
func (p *Project) exportCopy(ctx context.Context) ([]pylockEntry, error) {
	root, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(root)
	root = p.realPath(root)
	if err := p.copyForUV(ctx, root); err != nil {
		return nil, fmt.Errorf("copy the project for uv: %w", err)
	}

	project := p.list.UV
	switch {
	case project.Lock == "":
		return p.exportUnlocked(ctx, root)
	case slices.Contains(project.Options, "--frozen"), slices.Contains(project.Options, "--locked"):
		return p.export(ctx, root)
	}
	return p.exportCurrent(ctx, root)
}

// exportCurrent needs no network for a lock file that is up to date, be it for uv's indexes or for those of pip.
func (p *Project) exportCurrent(ctx context.Context, root string) ([]pylockEntry, error) {
	for _, indexes := range [][]string{nil, p.tools.options} {
		if entries, err := p.export(ctx, root, append([]string{"--locked", "--offline"}, indexes...)...); err == nil {
			return entries, nil
		}
	}
	return p.exportUpdated(ctx, root)
}

// uvPaths returns the absolute paths of the project's file and of its lock file, whether that exists or not.
func (p *Project) uvPaths() (file, lock string) {
	inRealDir := func(name string) string { return filepath.Join(p.realPath(filepath.Dir(name)), filepath.Base(name)) }
	project := p.list.UV
	return inRealDir(project.File), inRealDir(cmp.Or(project.Lock, project.File+".lock"))
}

// export runs "uv export" in the copy below root.
func (p *Project) export(ctx context.Context, root string, options ...string) ([]pylockEntry, error) {
	file, lock := p.uvPaths()
	dir := below(root, filepath.Dir(lock))
	args := []string{"export", "--format=pylock.toml", "--no-header", "--directory", dir}
	if p.list.UV.IsScript {
		args = append(args, "--script", below(root, file))
	} else {
		args = append(args, "--project", below(root, filepath.Dir(file)))
	}
	out, err := p.runUsersUV(ctx, slices.Concat(args, p.list.UV.Options, options))
	if err != nil {
		return nil, err
	}

	entries, err := parsePylock(out)
	for i := range entries {
		entries[i].resolvePaths(dir)
		for _, f := range entries[i].files() {
			if rest, isInCopy := strings.CutPrefix(f.Path, root); isInCopy && root != "" {
				f.Path = filepath.VolumeName(file) + rest
			}
		}
	}
	return entries, err
}

// runUsersUV prefers the uv that has written the lock file, unless that version is too old for the arguments.
func (p *Project) runUsersUV(ctx context.Context, args []string) ([]byte, error) {
	dir, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	settings := filepath.Join(dir, "setup.cfg") // or setuptools writes into the project
	if err := os.WriteFile(settings, []byte("[egg_info]\negg_base = "+strings.ReplaceAll(dir, "%", "%%")), 0o600); err != nil {
		return nil, err
	}
	env := []string{"DIST_EXTRA_CONFIG=" + settings, "UV_FROZEN=0", "UV_LOCKED=0"}

	program, _ := exec.LookPath("uv")
	out, err := p.runUV(ctx, env, cmp.Or(program, p.tools.uv), args...)
	if err != nil && program != "" && strings.Contains(err.Error(), "try '--help'") {
		out, err = p.runUV(ctx, env, p.tools.uv, args...)
	}
	return out, err
}

// copyForUV gives uv a place where it can update the lock file, and ask build backends for metadata.
func (p *Project) copyForUV(ctx context.Context, root string) error {
	file, lock := p.uvPaths()
	var dirs []string
	for _, r := range p.list.Pip {
		if info, err := os.Stat(p.path(r.Source)); r.IsLocal() && err == nil && info.IsDir() {
			dirs = append(dirs, p.realPath(r.Source))
		}
	}
	if err := os.MkdirAll(below(root, filepath.Dir(file)), 0o700); err != nil {
		return err
	}
	if err := p.copyFolders(ctx, workCopy{root: root, maxCopied: copiedForWheel}, dirs...); err != nil {
		return err
	}
	return mirror(root, filepath.Dir(file), "uv.lock", filepath.Base(file), filepath.Base(lock))
}

// exportUpdated lets uv update the lock file of the copy.
func (p *Project) exportUpdated(ctx context.Context, root string) ([]pylockEntry, error) {
	if err := p.checkMayLock(ctx); err != nil {
		return nil, err
	}
	_, lock := p.uvPaths()
	entries, err := p.export(ctx, root)
	if err != nil && isOfNetwork(err) && p.tools.options != nil { // only pip's settings may name the user's mirror
		entries, err = p.export(ctx, root, p.tools.options...)
	}
	before, _ := os.ReadFile(lock) // uv has read it
	var changed []string
	for _, e := range entries {
		isKnown := func(f *pylockFile) bool {
			return f.URL+f.Path != "" && strings.Contains(string(before), f.name())
		}
		isOfIndex := len(e.Wheels) > 0 || e.Sdist.URL != ""
		if isOfIndex && !slices.ContainsFunc(e.files(), isKnown) {
			changed = append(changed, e.Name+" "+e.Version)
		}
	}
	if changed != nil {
		command := "uv lock"
		if p.list.UV.IsScript {
			command += " --script " + p.list.UV.File
		}
		p.warnf("Warning: %s is outdated, so uv has updated a copy, which has %s. Update the file itself with: %s",
			p.list.UV.Lock, strings.Join(changed, ", "), command)
	}
	return entries, err
}

// exportUnlocked keeps uv's lock file of a script in the cache, so that the other versions stay after an edit.
func (p *Project) exportUnlocked(ctx context.Context, root string) ([]pylockEntry, error) {
	if err := p.checkMayLock(ctx); err != nil {
		return nil, err
	}
	file, lock := p.uvPaths()
	kept := p.cachedLock(file) + ".uv"
	if exists(kept) {
		if err := copyFile(below(root, lock), kept); err != nil {
			return nil, err
		}
	}

	args := []string{"lock", "--script", below(root, file)}
	if p.update != nil && len(p.update.Names) == 0 {
		args = append(args, "--upgrade")
	}
	for _, name := range cmp.Or(p.update, new(Update)).Names {
		args = append(args, "--upgrade-package="+name)
	}
	if _, err := p.runUsersUV(ctx, slices.Concat(args, p.tools.options)); err != nil {
		return nil, err
	}

	text, err := os.ReadFile(below(root, lock))
	if err != nil {
		return nil, err
	}
	if err := writeInCache(kept, string(text)); err != nil {
		return nil, err
	}
	return p.export(ctx, root, append([]string{"--frozen"}, p.tools.options...)...) // it may download files, for their hashes
}

// below returns the place of an absolute path in a mirror. With an empty root, that is the path itself.
func below(root, path string) string {
	if root == "" {
		return path
	}
	return filepath.Join(root, strings.TrimPrefix(path, filepath.VolumeName(path)))
}

// mirror repeats a folder and all its parents below root, so that relative paths stay valid. Files with the given names
// are copies, and the other entries are symbolic links.
func mirror(root, dir string, copied ...string) error {
	if err := os.MkdirAll(below(root, dir), 0o700); err != nil {
		return err
	}
	for {
		entries, _ := os.ReadDir(dir) // a parent may be closed to this user
		for _, entry := range entries {
			from := filepath.Join(dir, entry.Name())
			var err error
			if slices.Contains(copied, entry.Name()) && !entry.IsDir() {
				_ = os.Remove(below(root, from)) // it may be a link to the original
				err = copyFile(below(root, from), from)
			} else {
				err = os.Symlink(from, below(root, from))
			}
			if err != nil && !errors.Is(err, os.ErrExist) {
				return err
			}
		}
		if dir == filepath.Dir(dir) {
			return nil
		}
		dir = filepath.Dir(dir)
	}
}
