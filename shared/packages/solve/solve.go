// Package solve makes the lock of a definition on its author's machine, and finds the files that a lock names. It has no
// solver: micromamba chooses conda packages and uv chooses wheels, with the author's channels, mirrors and logins.
//
//   - solve.go: when a lock is renewed; keep.go: which versions stay
//   - shared.go: the locks of scripts, in the cache; previous.go: their versions after an edit
//   - machine.go: their C library and CUDA; extra.go: packages on top of such a lock
//   - stated.go: whether such a lock has what the project states; buildsettings.go: uv's settings for builds
//   - environment.go: which Python; resolve.go: which wheels
//   - editable.go, layout.go, setupfiles.go: packages whose modules come from the job's copy
//   - solutions.go, carried.go, carrieduv.go: the answers of conda that the cache and the release have
//   - conda.go, wheels.go, compile.go: the two solvers; inspect.go: what a package contains; network.go: unreachable servers
//   - uvlock.go, uvexport.go, pylock.go, ownpylock.go: the files that a project has locked
//   - indexes.go: their order and logins; pipsettings.go: those that pip knows
//   - sources.go, build.go: packages from a file, folder or URL; image.go: a SIF file
//   - cache.go: files by their SHA-256; fetch.go: those of a lock that was made elsewhere; tools.go, borrowed.go,
//     micromamba.go: the programs
//   - workcopy.go: where builds run; settings.go: what else a lock depends on; installed.go: the active environment
//   - archive.go: the source archives that sites build; toolchain.go: their compilers and build requirements
package solve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// Project is the folder of a definition. It is not safe for concurrent use.
type Project struct {
	Dir    string
	Bundle *definition.Bundle // Lock replaces it
	Cache  string             // a folder that all projects share; empty: Lock chooses one in the user's cache
	Note   func(text string)  // gets sentences for the author
	// Progress gets what the solvers are doing, and Warn what the user must hear. If one is nil, Note gets its sentences.
	Progress, Warn func(text string)

	// For LockInCache. All may be empty.
	Root       string                // the top of the project that contains Dir
	Python     string                // the version or specifier that the project states, such as "3.12" or ">=3.10"
	Allowed    string                // the project's requires-python, if Python comes from another place
	Lists      map[string][]byte     // lists that are only in memory, by their paths from Dir
	Glibc      string                // the oldest C library of the sites; a new lock states only what its files need
	CUDA       string                // of the drivers, if the job has GPUs
	Extra      []string              // packages to add to the list's lock, by names that conda and pip share
	Earlier    *definition.Bundle    // its lock is used as it is while it fits the list
	IsEditable func(dir string) bool // reports whether jobs receive a folder, given by its absolute path
	Installed  string                // the active environment, for a list that stands for it
	// WithheldFrom returns a test for the files that would not be uploaded, and that the package in a folder must
	// therefore lack. All paths are absolute. The test holds for a folder without other files. May be nil.
	WithheldFrom func(ctx context.Context, dir string) (func(file string) bool, error)
	// CheckFolder may refuse to install the package in a folder from a wheel or source archive. May be nil.
	CheckFolder func(ctx context.Context, dir string) error
	// HashImage lets the caller remember the hash of a SIF file. It may be nil.
	HashImage func(path string) (sha256 string, size int64, err error)

	// IsEarlierOwn means that this machine has signed Earlier. Otherwise its lock is used only if the cache has the same.
	IsEarlierOwn bool

	// ImportPaths is set by LockInCache. It lists the folders from which jobs import the editable packages, relative to Dir.
	ImportPaths []string

	editables         map[string]*editable // by Requirement.Source; an entry is nil until its first use
	list              *wanted.List
	update            *Update
	paths             map[string]string // of files outside the cache, by SHA-256
	tools             *tools
	glibcOf           map[string]int // what conda packages need, by their file names
	keepsOnlyVersions bool           // of the locked packages, and not their builds
	lastDownloadNote  time.Time
	pylock            []pylockEntry // of list.UV, once uv has exported it
	environments      []string      // markers of the platforms that a pylock.toml is for
}

// Update lets packages leave their locked versions.
type Update struct {
	Names []string // empty: all
}

func (u *Update) frees(p packages.Package) bool {
	return u != nil && (len(u.Names) == 0 || slices.ContainsFunc(u.Names, p.Is))
}

func (p *Project) notef(format string, args ...any) { p.Note(fmt.Sprintf(format, args...)) }

func (p *Project) progressf(format string, args ...any) { p.tell(p.Progress, format, args...) }

func (p *Project) warnf(format string, args ...any) { p.tell(p.Warn, format, args...) }

func (p *Project) tell(to func(string), format string, args ...any) {
	if to == nil {
		to = p.Note
	}
	to(fmt.Sprintf(format, args...))
}

// advice returns the words for the author of a definition, or for the user of a script, who never sees the definition.
func (p *Project) advice(forAuthor, forScript string) string {
	if p.Bundle.Definition.Script != nil {
		return forScript
	}
	return forAuthor
}

// path returns the absolute form of a path of the list.
func (p *Project) path(name string) string {
	if name = config.ExpandHome(filepath.FromSlash(name)); !filepath.IsAbs(name) {
		name, _ = filepath.Abs(filepath.Join(p.Dir, name)) // the definition was read by this path
	}
	return name
}

// Lint returns warnings and mistakes of the list. It starts no program.
func (p *Project) Lint() (warnings []string, err error) {
	d := p.Bundle.Definition
	if d.Packages == nil {
		return nil, nil
	}
	list, err := p.readList()
	if errors.Is(err, wanted.ErrOutdated) {
		warnings = append(list.Notes, "packages: "+err.Error()+`; "consort definition lock", "try" and `+
			`"publish" create it`)
	} else if err != nil {
		return nil, err
	}
	for _, name := range []string{"openmpi", "mpich", "mvapich", "impi_rt", "mpi4py"} {
		isIt := func(pkg packages.Package) bool { return pkg.Kind == packages.Conda && pkg.Name == name }
		if isNamed(list.Conda, name) || slices.ContainsFunc(d.Lock.All(), isIt) {
			return append(warnings, "packages: "+name+" installs an MPI library from conda, which may not "+
				"work with a site's launcher and network; the tasks may then run independently of each other. List "+
				"the site's MPI under software instead"), nil
		}
	}
	return warnings, nil
}

func (p *Project) readList() (*wanted.List, error) {
	list, err := wanted.Read(p.Bundle, func(name string) ([]byte, error) {
		if text, isInMemory := p.Lists[name]; isInMemory {
			return text, nil
		}
		return readLimited(p.path(name))
	})
	if list != nil {
		p.leaveHeaderToUV(list)
	}
	return list, err
}

func readLimited(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, config.MaxFile+1))
}

// Lock writes the lock if it is missing, if its list or a local package has changed, or if update is not nil. It must be
// called before Fetch.
func (p *Project) Lock(ctx context.Context, update *Update) (err error) {
	if p.Bundle.Definition.Packages == nil {
		return nil
	}
	if err := p.chooseCache(); err != nil {
		return err
	}
	old := p.Bundle.Definition.Lock
	p.update, p.paths = update, map[string]string{}
	for _, name := range cmp.Or(update, new(Update)).Names {
		if !slices.ContainsFunc(old.All(), func(pkg packages.Package) bool { return pkg.Is(name) }) {
			return fmt.Errorf("%s has no package %q", packages.LockFile, name)
		}
	}
	if isCurrent, err := p.isCurrent(ctx); err != nil || isCurrent && update == nil {
		return err
	}
	if p.list.Missing != nil {
		return p.list.Missing
	}

	if _, err := p.writeLock(ctx, filepath.Join(p.Dir, packages.LockFile)); err != nil {
		return err
	}
	p.Bundle, err = definition.Load(os.DirFS(p.Dir), ".")
	return err
}

// writeLock makes a new lock, and reports how it differs from the present one.
func (p *Project) writeLock(ctx context.Context, path string) (*packages.Lock, error) {
	lock, err := p.newLock(ctx)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	text := lock.Text()
	if _, err := packages.ParseLock(text); err != nil {
		return nil, err
	}
	if err := atomicfile.ReplaceWith(path, text); err != nil {
		return nil, err
	}

	p.reportLock(path, lock)
	return lock, nil
}

func (p *Project) reportLock(path string, lock *packages.Lock) {
	old := p.Bundle.Definition.Lock
	if p.Bundle.Definition.Script == nil {
		for _, e := range lock.Environments {
			p.notef("Wrote %s for %s.", path, e.Summary())
		}
		if old != nil {
			for _, line := range packages.Changes(old, lock) {
				p.Note("  " + line)
			}
		}
		return
	}

	p.progressf("Locked the packages for %s.", lock.Environments[0].Summary())
	switch changed := changedVersions(old, lock, p.update != nil); {
	case changed == nil:
	case p.update != nil:
		p.progressf("Updated: %s.", strings.Join(changed, ", "))
	default:
		p.warnf("These versions had to change: %s.", strings.Join(changed, ", "))
	}
}

// isCurrent reads the list, and reports whether the lock fits it.
func (p *Project) isCurrent(ctx context.Context) (_ bool, err error) {
	if p.list, err = p.readList(); errors.Is(err, wanted.ErrOutdated) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	d := p.Bundle.Definition
	if p.list.Missing != nil {
		p.noteMissing(d.Packages.From)
	}
	if d.Packages.Image != "" {
		e, err := p.image()
		if errors.Is(err, fs.ErrNotExist) {
			p.noteMissing(d.Packages.Image)
			return true, nil
		}
		return err == nil && e.Packages[0].SHA256 == d.Lock.All()[0].SHA256, err
	}
	return p.areSourcesLocked(ctx)
}

func (p *Project) noteMissing(name string) {
	p.notef("Note: %s is not on this machine, so Consort cannot check whether it still matches %s.", name, packages.LockFile)
}

func (p *Project) newLock(ctx context.Context) (*packages.Lock, error) {
	table := p.Bundle.Definition.Packages
	lock := &packages.Lock{Table: table.Fingerprint(), From: p.list.From}
	if table.Image != "" {
		e, err := p.image()
		lock.Environments = append(lock.Environments, e)
		return lock, err
	}
	for _, note := range p.list.Notes {
		p.notef("Note: %s.", note)
	}
	platforms := table.Platforms
	if len(platforms) == 0 {
		platforms = []string{packages.X86}
	}
	for _, platform := range platforms {
		p.progressf("Choosing the packages for %s.", platform)
		e := packages.Environment{Platform: platform, Glibc: cmp.Or(table.Glibc, p.Glibc, packages.DefaultGlibc)}
		d, err := p.fill(ctx, e)
		if err != nil {
			return nil, err
		}
		for _, note := range d.notes {
			p.Note(note)
		}
		if p.Bundle.Definition.Script != nil {
			d.Glibc = p.neededGlibc(&d.Environment)
		}
		lock.Environments = append(lock.Environments, d.Environment)
	}
	return lock, nil
}

// locked returns the packages that are to keep their versions. A new platform gets the versions of the first one.
func (p *Project) locked(platform string) []packages.Package {
	lock := p.Bundle.Definition.Lock
	if lock == nil {
		return nil
	}
	e := cmp.Or(lock.For(platform), &lock.Environments[0])
	all := slices.DeleteFunc(slices.Clone(e.Packages), p.update.frees)
	if e.Platform == platform && !p.keepsOnlyVersions {
		return all
	}
	all = slices.DeleteFunc(all, func(pkg packages.Package) bool {
		return !pkg.IsFromPip() && pkg.Name != "python" && !isNamed(p.list.Conda, pkg.Name)
	})
	for i := range all {
		all[i].Build = ""
	}
	return all
}

func isNamed(list []wanted.Requirement, name string) bool {
	return slices.ContainsFunc(list, func(r wanted.Requirement) bool { return packages.NameIn(r.Text) == name })
}
