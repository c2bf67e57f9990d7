package history

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// An edit of a dependency list keeps the versions of the other packages. So a further package changes no result.

// Dependencies describes a list with one package on each line, such as requirements.txt or environment.yml.
type Dependencies struct {
	Lines     []string          `json:"lines"`    // see lineKey; the text may have passwords
	Installed map[string]string `json:"versions"` // the versions of all packages of the job, by name
}

// ReadDependencies returns nil for another kind of list, or if there is no lock.
func ReadDependencies(path string, lock *packages.Lock) *Dependencies {
	lines := listLines(path)
	if lines == nil || lock == nil {
		return nil
	}

	d := &Dependencies{Installed: map[string]string{}}
	for _, line := range lines {
		d.Lines = append(d.Lines, lineKey(line))
	}
	for _, e := range lock.Environments {
		for _, p := range e.Packages {
			if !p.IsForBuild() {
				d.Installed[cmp.Or(p.Python, packages.Normal(p.Name))] = cmp.Or(p.Version, p.SHA256)
				d.Installed[packages.Normal(p.Name)] = cmp.Or(p.Version, p.SHA256)
			}
		}
	}
	return d
}

var (
	listComment = lazyregexp.New(`(^|\s)#.*`)
	packageLine = lazyregexp.New(`^\s*(?:- +)?(\w[\w.-]*)(?:\[[\w, -]*\])?\s*([=<>~!][\w.*,=<>~! ]*)?$`)
)

// listLines returns the lines of a list without comments, or nil.
func listLines(path string) (lines []string) {
	if !slices.Contains([]string{".txt", ".in", ".yml", ".yaml"}, filepath.Ext(path)) {
		return nil
	}
	data, _ := os.ReadFile(path) // an unreadable list has no lines
	for line := range strings.Lines(string(data)) {
		line = strings.TrimRight(listComment.ReplaceAllString(line, ""), " \t\r\n")
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

func lineKey(line string) string { return filelist.Hash([]byte(line))[:12] }

// HasOtherVersions reports whether two jobs had different versions of a package. Both can be nil.
func (d *Dependencies) HasOtherVersions(other *Dependencies) bool {
	if d == nil || other == nil {
		return false
	}
	for name, version := range d.Installed {
		if its := other.Installed[name]; its != "" && its != version {
			return true
		}
	}
	return false
}

// hasOnlyGrown reports whether a list still has all its lines, and no new line changes a package that the job had.
func (d *Dependencies) hasOnlyGrown(path string) bool {
	if d == nil {
		return false
	}
	isKept := map[string]bool{}
	for _, line := range listLines(path) {
		if key := lineKey(line); slices.Contains(d.Lines, key) {
			isKept[key] = true
			continue
		}
		match := packageLine.FindStringSubmatch(line)
		if match == nil {
			return false
		}
		hasVersion := match[2] != ""
		if hasVersion && d.Installed[packages.Normal(match[1])] != "" {
			return false
		}
	}
	return !slices.ContainsFunc(d.Lines, func(key string) bool { return !isKept[key] })
}
