package solve

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/filelock"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// LockInCache is Lock for a Bundle that is only in memory. The cache keeps the lock by its list, so that an edit of a
// script solves nothing, and all steps of a project get the same versions.
func (p *Project) LockInCache(ctx context.Context, update *Update) (err error) {
	if p.list, err = p.readList(); !errors.Is(err, wanted.ErrOutdated) {
		return err
	}
	if err := p.chooseCache(); err != nil {
		return err
	}
	p.update = update
	p.paths = map[string]string{}
	p.findEditables()

	path := p.pathWithUV(p.sharedPath())
	turn, err := p.waitForTurn(ctx, path)
	if err != nil {
		return err
	}
	defer turn.Close()

	if p.useEarlier(ctx) {
		return p.setImportPaths(ctx)
	}

	if p.CUDA != "" {
		path = strings.TrimSuffix(path, ".lock") + cudaEnding
	}
	if err := p.useShared(ctx, path); err != nil {
		return err
	}
	if err := p.checkStated(); err != nil {
		return err
	}
	if err := p.noteUse(path); err != nil {
		return err
	}
	p.warnIfNoCUDA()
	if err := p.addExtra(ctx); err != nil {
		return err
	}
	return p.setImportPaths(ctx)
}

// cudaEnding marks the locks that were solved for CUDA. Jobs with GPUs use no other.
const cudaEnding = "-cuda.lock"

func (p *Project) cachedLock(key any) string {
	return filepath.Join(p.Cache, "locks", packages.Fingerprint(key)+".lock")
}

// realPath is the same for all ways to a file.
func (p *Project) realPath(name string) string {
	resolved, _ := filepath.EvalSymlinks(p.path(name)) // a missing file is reported when it is read
	return cmp.Or(resolved, p.path(name))
}

// sharedPath does not depend on the working directory.
func (p *Project) sharedPath() string {
	table := *p.Bundle.Definition.Packages
	table.From = ""
	if table.Image != "" {
		table.Image = p.realPath(table.Image)
	}
	list := p.list.WithPaths(p.realPath)
	return p.cachedLock([]any{
		table.Fingerprint(), list.From, list.Options, list.OnlyWheels, p.Python, len(p.editables),
	})
}

// releasedPaths returns where earlier releases kept the locks of the list: first for this working directory, then for
// the list's folder and those above it in the project.
func (p *Project) releasedPaths() []string {
	table := *p.Bundle.Definition.Packages
	pathFor := func(dir string, list *wanted.List) string {
		key := append([]string{table.Fingerprint(), list.From}, list.Options...)
		if slices.ContainsFunc(list.Pip, wanted.Requirement.IsLocal) {
			key = append(key, dir)
		}
		return p.cachedLock(key)
	}

	paths := []string{pathFor(p.path("."), p.list)}
	file := p.path(table.From)
	for dir := filepath.Dir(file); ; dir = filepath.Dir(dir) {
		table.From = relative(dir, file)
		list := p.list.WithPaths(func(name string) string { return relative(dir, p.path(name)) })
		paths = append(paths, pathFor(dir, list))
		if !strings.HasPrefix(dir, p.path(p.Root)+string(filepath.Separator)) {
			return paths
		}
	}
}

// relative returns the way from a folder to a file, with slashes.
func relative(dir, file string) string {
	way, _ := filepath.Rel(dir, file) // there is none to another drive
	return filepath.ToSlash(cmp.Or(way, file))
}

// waitForTurn lets one command at a time work on a lock. Closing the file ends the turn.
func (p *Project) waitForTurn(ctx context.Context, path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path+".turn", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	long := time.After(2 * time.Second)
	for !filelock.Try(f) {
		select {
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), f.Close())
		case <-long:
			p.progressf("Waiting for another command that is resolving the same dependencies.")
		case <-time.After(50 * time.Millisecond):
		}
	}
	return f, nil
}

// useEarlier takes the lock of a stored sweep, and reports whether it still fits.
func (p *Project) useEarlier(ctx context.Context) bool {
	if p.Earlier == nil || p.update != nil {
		return false
	}
	lock := p.Earlier.Definition.Lock
	if lock == nil || lock.Table != p.Bundle.Definition.Packages.Fingerprint() || lock.From != p.list.From {
		return false
	}
	if p.CUDA != "" && withoutCUDA(lock) != nil { // it fits only if the solver finds nothing better
		return false
	}
	if !p.isOwn(lock) || !p.useUnchanged(ctx, lock) {
		return false
	}

	if !hasPython(lock, p.Python) {
		p.notef("The sweep keeps its lock file, although that lock file does not use the project's Python %s. To "+
			"update it, add --update-packages.",
			p.Python)
	}
	return true
}

// isOwn reports whether the lock of Earlier was made here. It comes from a server, and the user will sign it.
func (p *Project) isOwn(lock *packages.Lock) bool {
	if p.IsEarlierOwn {
		return true
	}
	return slices.ContainsFunc([]string{p.releasedPaths()[0], p.sharedPath()}, func(path string) bool {
		cached := readLock(path) // useShared finds the other locks
		if cached == nil {
			return false
		}
		cached.Table = lock.Table
		cached.From = lock.From
		return bytes.Equal(cached.Text(), lock.Text())
	})
}

// supersededMark ends the name of an empty file next to a released lock that only stored sweeps still use.
const supersededMark = ".superseded"

func readReleased(path string) *packages.Lock {
	if exists(path + supersededMark) {
		return nil
	}
	return readLock(path)
}

// useUnchanged takes a lock under the rules with which it was made. It reports false if the lock is outdated.
func (p *Project) useUnchanged(ctx context.Context, lock *packages.Lock) bool {
	trial := *p
	if !slices.ContainsFunc(lock.All(), packages.Package.IsStub) {
		trial.editables = nil
	}
	if trial.useLock(lock) != nil {
		return false
	}
	if isCurrent, _ := trial.isCurrent(ctx); !isCurrent { // making a new lock reports the error
		return false
	}

	if len(trial.editables) < len(p.editables) {
		p.Note("The existing lock file is kept, so the project's own package is installed normally, not in " +
			"editable mode.")
	}
	*p = trial
	return true
}

// useShared takes the lock at path, and makes or renews it if necessary.
func (p *Project) useShared(ctx context.Context, path string) error {
	released := p.releasedPaths()
	shared := readLock(path)
	if strings.HasSuffix(path, cudaEnding) {
		return p.useOrRenew(ctx, shared, path)
	}
	if p.keepsOwnVersions(ctx, readReleased(released[0]), shared) {
		p.Note("This command keeps its earlier lock file, which differs from the lock file of the project's other " +
			"steps. To give all steps the same package versions, add --update-packages once.")
		return nil
	}
	if shared == nil && p.update == nil {
		for _, file := range released {
			if lock := readReleased(file); lock != nil {
				return p.adopt(ctx, lock, path)
			}
		}
	}

	if err := p.useOrRenew(ctx, shared, path); err != nil || p.update == nil {
		return err
	}
	for _, file := range released {
		if !exists(file) {
			continue
		}
		if err := os.WriteFile(file+supersededMark, nil, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// useOrRenew takes the lock that is at path. If that lock is nil or outdated, it makes one with the same versions.
func (p *Project) useOrRenew(ctx context.Context, lock *packages.Lock, path string) error {
	if lock == nil {
		if err := p.useLock(p.previousLock()); err != nil {
			return err
		}
		return p.renew(ctx, path)
	}

	if err := p.useLock(lock); err != nil {
		return err
	}
	if p.update == nil && !p.hasUnreadParts() && hasPython(lock, p.wantedPython()) {
		if isCurrent, err := p.isCurrent(ctx); err != nil || isCurrent {
			return err
		}
	}
	return p.renew(ctx, path)
}

// keepsOwnVersions is for a list that an earlier release has locked twice, with different results.
func (p *Project) keepsOwnVersions(ctx context.Context, own, shared *packages.Lock) bool {
	if own == nil || shared == nil || slices.Equal(own.All(), shared.All()) {
		return false
	}
	asksForChange := p.update != nil || p.statesMore()
	return !asksForChange && p.useUnchanged(ctx, own)
}

// statesMore reports whether the project states something that earlier releases have not put into their locks.
func (p *Project) statesMore() bool {
	return p.wantedPython() != "" || len(p.editables) > 0 || p.list.UV != nil
}

// adopt makes the shared lock from a lock of an earlier release.
func (p *Project) adopt(ctx context.Context, lock *packages.Lock, path string) error {
	if !p.statesMore() && p.useUnchanged(ctx, lock) {
		return atomicfile.Write(path, lock.Text(), 0o644)
	}
	if err := p.useLock(lock); err != nil {
		return err
	}
	return p.renew(ctx, path)
}

// readLock returns nil for a missing or damaged lock, which is then made again.
func readLock(path string) *packages.Lock {
	text, _ := os.ReadFile(path)
	lock, _ := packages.ParseLock(text)
	return lock
}

// useLock puts a lock into the Bundle, unless it is nil. Its first lines depend on the path by which the list is reached.
func (p *Project) useLock(lock *packages.Lock) error {
	if lock == nil {
		return nil
	}
	own := *lock
	own.Table = p.Bundle.Definition.Packages.Fingerprint()
	own.From = p.list.From

	files := p.Bundle.Contents()
	files[packages.LockFile] = own.Text()
	locked, err := definition.FromFiles(files)
	p.Bundle = cmp.Or(locked, p.Bundle)
	return err
}

// renew writes a new lock into the cache, and uses it.
func (p *Project) renew(ctx context.Context, path string) error {
	lock, err := p.writeLock(ctx, path)
	if err != nil {
		return err
	}
	p.keepsOnlyVersions = false
	return p.useLock(lock)
}
