package solve

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/packages"
)

// A script's lock is found by the content of its list. So that an edit of the list keeps the other versions, the cache
// also notes which lock each file with a list has used last.

func (p *Project) lastUsePath(cuda bool) string {
	key := []any{p.realPath(p.Bundle.Definition.Packages.From), p.Bundle.Definition.Packages.Platforms, cuda}
	if strategy := os.Getenv("UV_RESOLUTION") + os.Getenv("UV_PRERELEASE"); strategy != "" {
		key = append(key, strategy) // uv does not keep the versions of another strategy either
	}
	return filepath.Join(p.Cache, "locks", packages.Fingerprint(key)+".last")
}

// noteUse remembers the lock at a path for the next edit of the list.
func (p *Project) noteUse(path string) error {
	note := p.lastUsePath(p.CUDA != "")
	if last, _ := os.ReadFile(note); string(last) == filepath.Base(path) || !exists(path) {
		return nil
	}
	return atomicfile.Write(note, []byte(filepath.Base(path)), 0o600)
}

func (p *Project) lastUsed(cuda bool) *packages.Lock {
	name, _ := os.ReadFile(p.lastUsePath(cuda))               // there is none for a new list
	if cuda && !strings.HasSuffix(string(name), cudaEnding) { // its builds must not be kept
		return nil
	}
	return readLock(filepath.Join(p.Cache, "locks", filepath.Base(string(name))))
}

// previousLock returns the lock whose versions a new lock keeps, or nil. A lock for GPUs starts from the versions
// without GPUs, and the other way round.
func (p *Project) previousLock() *packages.Lock {
	if p.Bundle.Definition.Packages.Image != "" {
		return nil
	}
	if lock := p.lastUsed(p.CUDA != ""); lock != nil {
		return lock
	}
	other := cmp.Or(p.lastUsed(p.CUDA == ""), readLock(p.sharedPath()), readReleased(p.releasedPaths()[0]))
	p.keepsOnlyVersions = other != nil
	return other
}

// changedVersions describes the packages that two locks have in different versions. old may be nil. Without an update,
// a package that the list names by its path or URL has the version that the user has given it.
func changedVersions(old, next *packages.Lock, isUpdate bool) (changed []string) {
	for _, pkg := range next.Environments[0].ByName() {
		if pkg.Source != "" && !isUpdate {
			continue
		}
		before := old.For(next.Environments[0].Platform).ByName()
		isSame := func(b packages.Package) bool { return b.Kind == pkg.Kind && b.Name == pkg.Name }
		i := slices.IndexFunc(before, isSame)
		if i < 0 && pkg.IsFromPip() { // conda may have had the package, but its tzdata is not the one of pip
			i = slices.IndexFunc(before, func(b packages.Package) bool {
				return !b.IsForBuild() && b.Is(pkg.Name) && !slices.Contains(next.Environments[0].Packages, b)
			})
		}
		if i >= 0 && before[i].Version != pkg.Version && pkg.Kind != packages.Installer && !pkg.IsForBuild() {
			changed = append(changed, pkg.Name+" "+before[i].Version+" to "+pkg.Version)
		}
	}
	return changed
}
