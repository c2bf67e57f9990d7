package solve

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// ownPylock is a pylock.toml of the user's project. Any tool may have written it, so it can use all of PEP 751.
type ownPylock struct {
	Version      string   `toml:"lock-version"`
	Python       string   `toml:"requires-python"`
	Groups       []string `toml:"default-groups"`
	Environments []string
	Packages     []pylockEntry
}

func readOwnPylock(file string) (*ownPylock, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	lock := new(ownPylock)
	if err := toml.Unmarshal([]byte(wanted.Text(text)), lock); err != nil {
		return nil, fmt.Errorf("the file is not valid: %w", err)
	}
	if !strings.HasPrefix(lock.Version, "1.") {
		return nil, fmt.Errorf("lock-version is %q, and Consort reads only version 1", lock.Version)
	}

	for i := range lock.Packages {
		e := &lock.Packages[i]
		e.Name = packages.Normal(e.Name)
		e.Marker = lock.withDefaultGroups(e.Marker)
		if err := e.checkSupported(); err != nil {
			return nil, err
		}
		if e.Directory.Path != "" {
			e.Directory.Path = path.Join(e.Directory.Path, e.Directory.Subdirectory)
		}
	}
	return lock, nil
}

func (e *pylockEntry) checkSupported() error {
	if e.VCS.Path != "" && e.VCS.URL == "" {
		return fmt.Errorf("%s comes from a repository without a URL; lock its directory instead", e.Name)
	}
	for _, f := range e.files() {
		if f != &e.Directory && f.URL+f.Path != "" && f.Hashes.SHA256 == "" {
			return fmt.Errorf("%s has no sha256 among its hashes; write the lock file again with that hash", f.name())
		}
	}
	return nil
}

// selection matches the markers that only lock files have.
var selection = lazyregexp.New(`["']([^"']*)["']\s*(not\s+)?in\s+(extras|dependency_groups)`)

// withDefaultGroups decides a marker's tests for extras and groups as an installer does without options.
func (l *ownPylock) withDefaultGroups(marker string) string {
	return selection.ReplaceAllStringFunc(marker, func(test string) string {
		m := selection.FindStringSubmatch(test)
		isNamed := func(group string) bool { return packages.Normal(group) == packages.Normal(m[1]) }
		isSelected := m[3] == "dependency_groups" && slices.ContainsFunc(l.Groups, isNamed)
		if isSelected == (m[2] == "") {
			return "python_version >= '3'"
		}
		return "python_version < '3'"
	})
}

// PylockEntries returns the packages of a pylock.toml as lines of a requirements.txt, and its requires-python.
func PylockEntries(file string) (lines []string, python string, _ error) {
	lock, err := readOwnPylock(file)
	if err != nil {
		return nil, "", err
	}
	for _, e := range lock.Packages {
		line := strings.TrimSuffix(e.Name+"=="+e.Version, "==")
		if local := cmp.Or(e.Directory.Path, e.Archive.Path); path.IsAbs(local) {
			line = local
		} else if local != "" {
			line = "./" + local
		}
		if e.Directory.Editable {
			line = "-e " + line
		}
		lines = append(lines, strings.TrimSuffix(line+" ; "+e.Marker, " ; "))
	}
	return lines, lock.Python, nil
}

// ownEntries returns the packages of p.list.UV, with absolute paths, and notes the platforms that it is for.
func (p *Project) ownEntries() ([]pylockEntry, error) {
	file := p.path(p.list.UV.Lock)
	lock, err := readOwnPylock(file)
	if err != nil {
		return nil, err
	}
	p.environments = lock.Environments
	for i := range lock.Packages {
		lock.Packages[i].resolvePaths(filepath.Dir(file))
	}
	return lock.Packages, nil
}
