package packages

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
)

const (
	// LockFile is the name of the lock in a definition's folder.
	LockFile = "packages.lock"
	// LockFormat is the newest version of its format. Only a lock with a source archive has it.
	LockFormat = 2
	// MaxPackages is the most that one platform can have.
	MaxPackages = 1500

	maxSize = 1 << 40 // so that no sum overflows
)

// LocalChannel is the Channel of a package that its author has built, or has named by its file.
const LocalChannel = "local"

// The kinds of packages.
const (
	Conda     = "conda"
	Wheel     = "wheel"
	Image     = "image"
	Installer = "installer" // the conda package of micromamba, which is no part of the environment

	Archive    = "sdist"       // a source archive, which the site builds and installs
	BuildConda = "build-conda" // a part of the compilers, which the site removes after the builds
	BuildWheel = "build-wheel" // a build requirement of one archive, which the site removes too
)

// Unverified is the warning that is shown with a list of packages.
const Unverified = "Names, versions and channels are the author's statement. Sites check only the SHA-256 of each file."

// Lock names every file that a site installs. It has no URL.
type Lock struct {
	Format       int           `toml:"format"`
	Table        string        `toml:"table"` // Table.Fingerprint
	From         string        `toml:"from"`  // fingerprint of a list that has files, such as Table.From
	Environments []Environment `toml:"environment"`

	SHA256 string `toml:"-"` // of the file
}

// Environment has the packages for one platform.
type Environment struct {
	Platform string    `toml:"platform"`
	Glibc    string    `toml:"glibc"`           // the oldest that fits; empty for an image
	Bytes    int64     `toml:"installed_bytes"` // an estimate
	Files    int64     `toml:"installed_files"` // an estimate, with folders
	Packages []Package `toml:"packages"`        // in the order of their installation

	ID string `toml:"-"` // equal for all locks that install the same files under the same names
}

// Package is one file of a lock.
type Package struct {
	Kind    string `toml:"kind"`
	Name    string `toml:"name"`
	Version string `toml:"version"`
	Build   string `toml:"build"`
	Channel string `toml:"channel"`
	File    string `toml:"file"`
	Size    int64  `toml:"size"`
	SHA256  string `toml:"sha256"`
	Python  string `toml:"python"` // its name for pip, if that is another: astropy for astropy-base
	Source  string `toml:"source"` // fingerprint of the file, folder or URL that the list names
	For     string `toml:"for"`    // the Name of the archive that needs a BuildWheel

	Variables string `toml:"variables"` // for the build of an Archive, written as the query of a URL
}

// IsForBuild reports whether only the installation uses the package, and no job.
func (p Package) IsForBuild() bool { return p.Kind == BuildConda || p.Kind == BuildWheel }

// BuildVariables returns Variables by their names. ParseLock has checked them.
func (p Package) BuildVariables() map[string]string {
	query, _ := url.ParseQuery(p.Variables)
	values := map[string]string{}
	for name := range query {
		values[name] = query.Get(name)
	}
	return values
}

// IsFromConda reports whether a package is one of the conda packages that jobs get, or their installer.
func (p Package) IsFromConda() bool { return p.Kind == Conda || p.Kind == Installer }

// IsFromPip reports whether pip installs the package for jobs.
func (p Package) IsFromPip() bool { return p.Kind == Wheel || p.Kind == Archive }

// Label returns what distinguishes packages of one name, for people.
func (p Package) Label() string {
	label := strings.Join(strings.Fields(fmt.Sprintf("%s %s %s %.12s", p.Version, p.Build, p.Channel, p.SHA256)), " ")
	if p.IsForBuild() {
		label += ", to build " + cmp.Or(p.For, "source archives")
	}
	return label
}

// Is reports whether jobs have the package under a name, in conda or for pip.
func (p Package) Is(name string) bool {
	return name != "" && !p.IsForBuild() && (Normal(p.Name) == Normal(name) || p.Python == Normal(name))
}

// ParseLock reads and checks a lock. Its names are safe in paths, commands and terminals.
func ParseLock(text []byte) (*Lock, error) {
	l := &Lock{SHA256: fmt.Sprintf("%x", sha256.Sum256(text))}
	err := config.Decode(LockFile, text, l)
	switch {
	case l.Format > LockFormat:
		return nil, fmt.Errorf("%s has format %d, which needs a newer version of Consort", LockFile, l.Format)
	case err != nil:
		return nil, err
	case l.Format != l.format() || len(l.Environments) == 0 || !word.MatchString(l.Table+l.From):
		return nil, fmt.Errorf("%s has no environment (list of packages), or its first lines are malformed", LockFile)
	}
	sizes := map[string]int64{}
	for i := range l.Environments {
		e := &l.Environments[i]
		if Machines[e.Platform] == "" || l.For(e.Platform) != e {
			return nil, fmt.Errorf("%s: the platform %.40q is unknown or repeated", LockFile, e.Platform)
		}
		if err := e.check(sizes); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", LockFile, e.Platform, err)
		}
		e.ID = ID(e.Platform, e.Packages)
	}
	return l, nil
}

// ID returns the id of an environment with some packages.
func ID(platform string, all []Package) string {
	files := []string{platform}
	for _, p := range all {
		files = append(files, p.Kind, p.File, p.SHA256, p.Name, p.Version, p.Build, p.Channel, p.Python)
		if p.For != "" {
			files = append(files, p.For)
		}
		if p.Variables != "" {
			files = append(files, p.Variables)
		}
	}
	return Fingerprint(files)
}

var (
	word      = lazyregexp.New(`^(\w[\w.+!=/-]{0,199})?$`)
	condaFile = lazyregexp.New(`^[^/]+(\.conda|\.tar\.bz2)$`)
	variables = lazyregexp.New(`^([A-Za-z_]\w*=([\w.~+-]|%(0[1-9A-F]|[1-9A-F][0-9A-F]))*(&|$))+$`)
	wheelFile = lazyregexp.New(`^[^/]+\.whl$`)
	fileNames = map[string]*lazyregexp.Regexp{
		Conda: condaFile, Installer: condaFile, BuildConda: condaFile, Wheel: wheelFile, BuildWheel: wheelFile,
		Archive: lazyregexp.New(`^[^/]+\.(tar\.(gz|bz2|xz)|tgz|tar|zip)$`), Image: lazyregexp.New(`^[^/]+\.sif$`),
	}
)

// check also compares the sizes with those of earlier packages, by their SHA-256.
func (e *Environment) check(sizes map[string]int64) error {
	if len(e.Packages) > MaxPackages {
		return fmt.Errorf("the environment has %d packages; the limit is %d", len(e.Packages), MaxPackages)
	}
	kinds := map[string]int{}
	entries := map[[3]string]bool{}
	sums := map[string]string{} // jobs and builds can need the same file
	archives := map[string]bool{"": true}
	for _, p := range e.Packages {
		entry := [3]string{p.File, strconv.FormatBool(p.IsForBuild()), p.For}
		isRepeated := entries[entry] || cmp.Or(sums[p.File], p.SHA256) != p.SHA256
		if !p.isValid() || isRepeated || !archives[p.For] || cmp.Or(sizes[p.SHA256], p.Size) != p.Size {
			return fmt.Errorf("the entry for the package %.80q is malformed or repeated", p.Name)
		}
		entries[entry] = true
		sums[p.File] = p.SHA256
		sizes[p.SHA256] = p.Size
		if p.Kind == Archive {
			archives[p.Name] = true
		}
		kinds[p.Kind]++
	}
	switch {
	case min(e.Bytes, e.Files) < 0 || max(e.Bytes, e.Files) > maxSize:
		return errors.New("installed_bytes or installed_files is out of range")
	case (kinds[Archive] > 0) != (kinds[BuildConda] > 0):
		return errors.New("the environment needs both source archives and compilers, or neither")
	case e.IsImage() && e.Glibc == "":
	case kinds[Image] > 0 || kinds[Installer] != 1 || kinds[Conda] == 0 || !ValidGlibc(e.Glibc):
		return errors.New("the environment needs either one image and nothing else, or a glibc version, one " +
			"installer and conda packages")
	}
	return nil
}

func (p Package) isValid() bool {
	for _, text := range []string{p.Name, p.Version, p.Build, p.Channel, p.File, p.Python, p.Source, p.For} {
		if !word.MatchString(text) {
			return false
		}
	}
	if strings.Contains(p.Name+p.Version+p.Build, "/") || strings.Contains(p.Channel, "..") { // a solver would take a path
		return false
	}
	if (p.Kind == BuildWheel) != (p.For != "") {
		return false
	}
	if p.Variables != "" && (p.Kind != Archive || !variables.MatchString(p.Variables)) {
		return false
	}
	return p.Name != "" && fileNames[p.Kind] != nil && fileNames[p.Kind].MatchString(p.File) &&
		ids.ValidSHA256(p.SHA256) && p.Size > 0 && p.Size <= maxSize
}

// Text returns the file, with one line for each package, so that a diff is easy to read.
func (l *Lock) Text() []byte {
	text := fmt.Appendf(nil, "# Written by \"consort definition lock\". Keep it with the code, and do not edit it.\n"+
		"format = %d\ntable = %q\nfrom = %q\n", l.format(), l.Table, l.From)
	for _, e := range l.Environments {
		text = fmt.Appendf(text, "\n[[environment]]\nplatform = %q\nglibc = %q\ninstalled_bytes = %d\n"+
			"installed_files = %d\npackages = [\n", e.Platform, e.Glibc, e.Bytes, e.Files)
		for _, p := range e.Packages {
			text = append(text, "  { "...)
			for _, field := range [][2]string{
				{"name", p.Name}, {"version", p.Version}, {"build", p.Build}, {"kind", p.Kind}, {"channel", p.Channel},
				{"for", p.For}, {"variables", p.Variables}, {"python", p.Python}, {"source", p.Source},
				{"file", p.File}, {"sha256", p.SHA256},
			} {
				if field[1] != "" {
					text = fmt.Appendf(text, "%s = %q, ", field[0], field[1])
				}
			}
			text = fmt.Appendf(text, "size = %d },\n", p.Size)
		}
		text = append(text, "]\n"...)
	}
	return text
}

// format is the oldest that can describe the lock, because digests cover its text.
func (l *Lock) format() int {
	if l.Archives() != nil {
		return LockFormat
	}
	return 1
}

// Archives returns the names of the packages that sites build. l may be nil.
func (l *Lock) Archives() (names []string) {
	for i := 0; l != nil && i < len(l.Environments); i++ {
		for _, p := range l.Environments[i].Archives() {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// HasBuildVariables reports whether any archive has Variables. l may be nil.
func (l *Lock) HasBuildVariables() bool {
	return slices.ContainsFunc(l.All(), func(p Package) bool { return p.Variables != "" })
}

// Archives returns the packages that a site builds.
func (e *Environment) Archives() (archives []Package) {
	for _, p := range e.Packages {
		if p.Kind == Archive {
			archives = append(archives, p)
		}
	}
	return archives
}

// For returns the environment of a platform, or nil. l may be nil.
func (l *Lock) For(platform string) *Environment {
	return l.find(func(e Environment) bool { return e.Platform == platform })
}

// WithID returns the environment with an id, or nil. l may be nil.
func (l *Lock) WithID(id string) *Environment {
	return l.find(func(e Environment) bool { return e.ID == id })
}

func (l *Lock) find(match func(Environment) bool) *Environment {
	for i := 0; l != nil && i < len(l.Environments); i++ {
		if match(l.Environments[i]) {
			return &l.Environments[i]
		}
	}
	return nil
}

// All returns the packages of all platforms, each content once. l may be nil.
func (l *Lock) All() (all []Package) {
	seen := map[string]bool{}
	for i := 0; l != nil && i < len(l.Environments); i++ {
		for _, p := range l.Environments[i].Packages {
			if !seen[p.SHA256] {
				all, seen[p.SHA256] = append(all, p), true
			}
		}
	}
	return all
}

// IsImage reports whether the environment is an image of Apptainer.
func (e *Environment) IsImage() bool { return len(e.Packages) == 1 && e.Packages[0].Kind == Image }
