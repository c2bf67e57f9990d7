package reproduce

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/project"
	"consort/shared/rocrate"
	"consort/shared/script"
)

// An author knows a result by the path to which it was downloaded, as with "consort run -d". The records have that path
// only for the results that a later job has read, and the others are next to these. As a fallback, a pattern also matches
// the results that have the name and the content of a matching file on this machine.

// landmark is a result whose path in the project is known.
type landmark struct{ name, result string }

func (e *Export) addLandmark(job string, l landmark) {
	const most = 4
	if known := e.landmarks[job]; len(known) < most && !slices.Contains(known, l) {
		e.landmarks[job] = append(known, l)
	}
}

// namesByLandmarks returns where a result is if it was downloaded together with the other results of its job.
func (e *Export) namesByLandmarks(j rocrate.JobItems, item rocrate.Item) (names []string) {
	directory := e.directoryOf(j.Code)
	for _, l := range e.landmarks[j.ID] {
		_, stored, _ := strings.Cut(l.result, "/")
		dir, isBelow := strings.CutSuffix(l.name, "/"+script.ResultPathWithin(directory, stored))
		if stored == "" { // the result is a single file
			dir = path.Dir(l.name)
		} else if !isBelow {
			continue
		}
		names = append(names, path.Join(dir, script.ResultPathWithin(directory, item.Path)))
	}
	return names
}

// directoryOf returns definition.Script.Directory, or "" for another code.
func (e *Export) directoryOf(ref string) string {
	if p := e.projects[ref]; p != nil {
		return p.script.Directory
	}
	return ""
}

// delivered has the local files that the patterns match, by their sizes.
type delivered map[int64]*candidates

type candidates struct {
	unhashed []string
	names    map[string][]string // in the project, by SHA-256
}

// findDelivered also begins withheldBases. It skips what it cannot read.
// A pattern that then matches nothing is reported.
func (e *Export) findDelivered() delivered {
	found := delivered{}
	e.withheldBases = set{}
	isExcluding := false
	add := func(local string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		info, err := entry.Info()
		if err != nil || !info.Mode().IsRegular() {
			return nil
		}

		if isExcluding {
			e.withheldBases[info.Name()] = true
		}

		key := info.Size()
		if found[key] == nil {
			found[key] = &candidates{names: map[string][]string{}}
		}
		found[key].unhashed = append(found[key].unhashed, local)
		return nil
	}

	for _, p := range slices.Concat(e.patterns.with, e.patterns.without) {
		isExcluding = slices.Contains(e.patterns.without, p)
		matches := []string{p.fromTop}
		if !p.isLiteral {
			base, rest := doublestar.SplitPattern(p.fromTop)
			matches, _ = doublestar.Glob(os.DirFS(filepath.Join(e.Project, base)), rest)
			for i := range matches {
				matches[i] = path.Join(base, matches[i])
			}
		}
		if isExcluding && !strings.Contains(p.typed, "/") { // a bare name matches at any depth
			nested, _ := doublestar.Glob(os.DirFS(e.Project), "*/**/"+p.typed, doublestar.WithNoFollow())
			matches = append(matches, nested...)
		}

		for _, match := range matches {
			local := filepath.Join(e.Project, match)
			if info, err := os.Stat(local); err == nil && info.IsDir() {
				local += string(filepath.Separator) // follows a link
			}
			_ = filepath.WalkDir(local, add)
		}
	}
	return found
}

// localCopies returns the paths of the matching files that have the content of a result.
func (e *Export) localCopies(item rocrate.Item) []string {
	c := e.delivered[item.Size]
	if c == nil {
		return nil
	}

	for _, local := range c.unhashed {
		name, _ := filepath.Rel(e.Project, local) // both are absolute
		if sha, err := hashOfFile(local); err == nil {
			c.names[sha] = append(c.names[sha], filepath.ToSlash(name))
		}
	}
	c.unhashed = nil

	const most = 10 // all rows of a sweep can have the same file
	names := c.names[item.SHA256]
	return names[:min(len(names), most)]
}

// deliveredNames returns the localCopies that also have the name of a result.
func (e *Export) deliveredNames(item rocrate.Item) (names []string) {
	for _, name := range e.localCopies(item) {
		if path.Base(name) == path.Base(item.Path) {
			names = append(names, name)
		}
	}
	return names
}

// mayBeMeant reports whether a file that stays has the content or the name of an excluded file. Its
// own copy on this machine may have been edited, moved or removed.
func (e *Export) mayBeMeant(item rocrate.Item) bool {
	if script.IsDistinctive(item.Size) && e.patterns.excludes(e.localCopies(item)...) {
		return true
	}
	if item.Size > 0 && e.hasExcludedName(item.Path) {
		return true
	}

	matchesEnd := func(p *pattern) bool {
		end := path.Base(p.typed)
		return strings.Trim(end, "*") != "" && project.Matches(end, item.Name)
	}
	return item.Kind == rocrate.OfResult && slices.ContainsFunc(e.patterns.without, matchesEnd)
}

func (e *Export) hasExcludedName(name string) bool {
	base := path.Base(name)
	return e.withheldBases[base] || e.withheldBases[base+".gz"] || e.withheldBases[strings.TrimSuffix(base, ".gz")]
}

func (e *Export) noteExcluded(name, sha string) {
	e.withheldContents[sha] = name
	e.withheldBases[path.Base(name)] = true
}
