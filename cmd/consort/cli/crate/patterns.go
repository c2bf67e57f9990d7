package crate

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/delivery"
	"consort/shared/rocrate"
	"consort/shared/script"
)

// pattern is a value of --with or --without.
type pattern struct {
	typed     string
	isWith    bool
	places    []string // what it means in the working directory, as paths in the project: with links, and without
	isLiteral bool     // a file has this path, whatever characters it has
	contents  set      // of the files that it matches on the disk, by contentKey
}

type patterns []*pattern

func (e *Export) readPatterns() error {
	for i, text := range slices.Concat(e.With, e.Without) {
		local := config.ExpandHome(text)
		if !filepath.IsAbs(local) {
			local = filepath.Join(e.Dir, local)
		}
		_, err := os.Lstat(local)

		p := &pattern{typed: filepath.ToSlash(text), isWith: i < len(e.With), isLiteral: err == nil, contents: set{}}
		p.places = slices.Compact(e.inProject(local, delivery.WithoutLinks(local)))
		if text == "" || !p.isLiteral && !doublestar.ValidatePattern(p.typed) {
			return fmt.Errorf("%s %q is not a valid path or pattern", p.flag(), text)
		}
		e.patterns = append(e.patterns, p)
	}
	return nil
}

func (p *pattern) flag() string {
	if p.isWith {
		return "--with"
	}
	return "--without"
}

// matchesPath is project.Matches for a path from the top of the project. To be safe, a bare name of --with means only
// the file in the working directory.
func (p *pattern) matchesPath(name string) bool {
	name = path.Clean(name)
	for _, place := range p.places {
		if place == "." || project.IsWithin(name, place) || !p.isLiteral && project.Matches("./"+place, name) {
			return true
		}
	}
	return !p.isWith && project.Matches(p.typed, name)
}

func (p *pattern) matches(en *entry) bool {
	switch {
	case p.isWith && en.Kind == rocrate.OfPackage:
		return p.typed == en.Name
	case slices.ContainsFunc(en.paths, p.matchesPath), p.matchesContent(en):
		return true
	case p.isWith && en.project != nil: // without git, its name can be the path of another file
		return !p.isLiteral && p.matchesPath(en.Name)
	}
	return slices.ContainsFunc(en.names, p.matchesPath)
}

// matchesContent reports whether the pattern matches a file on the disk that is the moved entry, or of which --without
// must also exclude the copies.
func (p *pattern) matchesContent(en *entry) bool {
	isCompared := en.isMoved || !p.isWith && script.IsDistinctive(en.Size)
	return isCompared && p.contents[contentKey(en.SHA256, en.Size, en.Path)]
}

// isExactly reports whether the pattern is the file's own path.
func (p *pattern) isExactly(en *entry) bool {
	return slices.Contains(en.paths, p.places[0]) || slices.Contains(en.names, p.places[0])
}

// keeps reports whether --with has the file's own path.
func (all patterns) keeps(en *entry) bool {
	return slices.ContainsFunc(all, func(p *pattern) bool { return p.isWith && p.isExactly(en) })
}

// adds reports whether --with asks for a file.
func (all patterns) adds(en *entry) bool {
	return slices.ContainsFunc(all, func(p *pattern) bool { return p.isWith && p.matches(en) })
}

// excludes reports whether --without matches a file. It wins over --with, unless only --with has the file's own path.
func (all patterns) excludes(en *entry) bool {
	isKept := all.keeps(en)
	return slices.ContainsFunc(all, func(p *pattern) bool {
		return !p.isWith && (p.isExactly(en) || !isKept && p.matches(en))
	})
}

// named returns an entry for a file of which only the names are known.
func named(names ...string) *entry { return &entry{names: names} }
