package solve

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// pylockEntry is a package in the format of PEP 751.
type pylockEntry struct {
	Name, Version, Marker     string
	Wheels                    []pylockFile
	Archive, Sdist, Directory pylockFile
	VCS                       struct {
		Type, URL, Path, Subdirectory string
		Commit                        string `toml:"commit-id"`
	}
}

type pylockFile struct {
	Name, URL, Path, Subdirectory string
	Editable                      bool
	Hashes                        struct{ SHA256 string }
}

func (f pylockFile) name() string { return cmp.Or(f.Name, fileName(cmp.Or(f.URL, f.Path))) }

func parsePylock(text []byte) ([]pylockEntry, error) {
	var doc struct{ Packages []pylockEntry }
	if err := toml.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("read the output of uv: %w", err)
	}
	return doc.Packages, nil
}

// files returns all files and folders of the entry.
func (e *pylockEntry) files() []*pylockFile {
	all := []*pylockFile{&e.Archive, &e.Sdist, &e.Directory}
	for i := range e.Wheels {
		all = append(all, &e.Wheels[i])
	}
	return all
}

// resolvePaths gives all local files an absolute path, given the folder of the lock file.
func (e *pylockEntry) resolvePaths(dir string) {
	for _, f := range e.files() {
		if strings.HasPrefix(f.URL, "file:") {
			f.Path = filepath.FromSlash(wanted.LocalPath(f.URL))
			f.URL = ""
		}
		if f.Path != "" && !filepath.IsAbs(f.Path) {
			f.Path = filepath.Join(dir, f.Path)
		}
	}
}

// bestFor returns the wheel that pip would take, or else the archive. The result is empty if there is neither.
func (e *pylockEntry) bestFor(target python) pylockFile {
	best := cmp.Or(e.Archive, e.Sdist)
	for _, f := range e.Wheels {
		if target.rank(f.name()) > target.rank(best.name()) {
			best = f
		}
	}
	return best
}

func (p *Project) choicesIn(entries []pylockEntry, target python) (all []choice, _ error) {
	for _, entry := range entries {
		c, err := p.choiceOf(entry, target)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

func (p *Project) choiceOf(e pylockEntry, target python) (choice, error) {
	if vcs := e.VCS; vcs.URL != "" {
		address := fmt.Sprintf("%s+%s@%s#subdirectory=%s", vcs.Type, vcs.URL, vcs.Commit, vcs.Subdirectory)
		return choice{Package: packages.Package{Name: e.Name}, url: strings.TrimSuffix(address, "#subdirectory=")}, nil
	}

	best := e.bestFor(target)
	if best.URL+best.Path == "" {
		return choice{}, &conflict{fmt.Sprintf("%s %s has no wheel for %s; %s", e.Name, e.Version, target, p.compiledAdvice())}
	}
	c := choice{url: cmp.Or(best.URL, fileURL(p.path(best.Path))), subdirectory: best.Subdirectory, isOfIndex: best == e.Sdist}
	c.Package = packages.Package{
		Kind: packages.Wheel, Name: e.Name, Version: e.Version, Channel: fromIndex, File: best.name(),
		SHA256: best.Hashes.SHA256,
	}
	return c, nil
}
