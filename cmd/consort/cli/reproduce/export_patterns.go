package reproduce

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
)

// pattern is a value of --with or --without.
type pattern struct {
	typed     string
	fromTop   string // what it means in the working directory, as a path in the project
	isLiteral bool   // it is the path of a known file, whatever characters it has
	isUsed    bool
}

// patterns chooses among the files of a study by their paths in the project.
type patterns struct{ with, without []*pattern }

func (e *Export) readPatterns() (err error) {
	e.patterns.with, err = e.parsePatterns("with", e.With)
	if err != nil {
		return err
	}
	e.patterns.without, err = e.parsePatterns("without", e.Without)
	return err
}

func (e *Export) parsePatterns(flag string, texts []string) (all []*pattern, _ error) {
	for _, text := range texts {
		typed := filepath.ToSlash(text)
		local := config.ExpandHome(text)
		if !filepath.IsAbs(local) {
			local = filepath.Join(e.Dir, local)
		}

		_, err := os.Lstat(local)
		isLiteral := err == nil
		if typed == "" || !isLiteral && !doublestar.ValidatePattern(typed) {
			return nil, fmt.Errorf("--%s %q is not a valid path or pattern", flag, text)
		}

		fromTop, _ := filepath.Rel(e.Project, local) // a path on another drive matches nothing
		all = append(all, &pattern{typed: typed, fromTop: filepath.ToSlash(fromTop), isLiteral: isLiteral})
	}
	return all, nil
}

// covers reports whether the pattern, as a path, has a file or one of its directories.
func (p *pattern) covers(name string) bool {
	if p.fromTop == "." || strings.HasPrefix(name+"/", p.fromTop+"/") {
		return true
	}
	return !p.isLiteral && project.Matches("./"+p.fromTop, name)
}

// adds reports whether --with asks for a file. To be safe, a bare name means only the file in the working directory.
func (all patterns) adds(name string) (isAdded bool) {
	for _, p := range all.with {
		if p.covers(path.Clean(name)) {
			p.isUsed = true
			isAdded = true
		}
	}
	return isAdded
}

// addsPackage reports whether --with has the file name of a package.
func (all patterns) addsPackage(file string) bool {
	i := slices.IndexFunc(all.with, func(p *pattern) bool { return p.typed == file })
	if i >= 0 {
		all.with[i].isUsed = true
	}
	return i >= 0
}

// excludes reports whether --without matches a file under any of its names. It wins over --with, unless only --with has
// the file's own path.
func (all patterns) excludes(names ...string) (isExcluded bool) {
	for _, p := range all.without {
		for _, name := range names {
			name = path.Clean(name)
			if p.covers(name) || project.Matches(p.typed, name) {
				p.isUsed = true
				isExcluded = true
			}
		}
	}

	isExact := func(p *pattern) bool { return slices.Contains(names, p.fromTop) }
	isException := slices.ContainsFunc(all.with, isExact) && !slices.ContainsFunc(all.without, isExact)
	return isExcluded && !isException
}

func unused(all []*pattern) (typed []string) {
	for _, p := range all {
		if !p.isUsed {
			typed = append(typed, p.typed)
		}
	}
	return typed
}
