// Package project has the rules for the paths and the kinds of files in a user's project. A path is relative to the
// working directory, and has "/" between its names.
package project

import (
	"bytes"
	"fmt"
	"iter"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"consort/shared/script"
)

// IsAncestor reports whether a path is the current folder or contains it.
func IsAncestor(p string) bool { return p == "." || path.Base(p) == ".." }

// IsWithin reports whether a path is a folder or is in it.
func IsWithin(p, folder string) bool { return p == folder || strings.HasPrefix(p, folder+"/") }

// LevelsUp counts the ".." of a path.
func LevelsUp(p string) (n int) {
	for p += "/"; strings.HasPrefix(p, "../"); p = p[3:] {
		n++
	}
	return n
}

// Up returns the path of the directory that is some levels above the working directory.
func Up(levels int) string { return path.Clean(strings.Repeat("../", levels)) }

// WithFolders yields a path and the folders in which it is.
func WithFolders(p string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for ; !IsAncestor(p) && p != path.Dir(p) && yield(p); p = path.Dir(p) {
		}
	}
}

// Matches reports whether a pattern matches a path or one of its folders. One without "/" matches names at any depth.
func Matches(pattern, p string) bool {
	pattern = strings.TrimSuffix(filepath.ToSlash(pattern), "/")
	for p := range WithFolders(p) {
		if p == pattern || doublestar.MatchUnvalidated(path.Clean(pattern), p) || doublestar.MatchUnvalidated(pattern, path.Base(p)) {
			return true
		}
	}
	return false
}

// Some lists the first paths for a message of one line.
func Some(paths []string) string {
	const most = 8
	text := strings.ReplaceAll(strings.Join(paths[:min(len(paths), most)], ", "), "\n", `\n`)
	if len(paths) > most {
		text += fmt.Sprintf(" and %d more", len(paths)-most)
	}
	return text
}

// Stored returns the name of a path in a script.Folder whose working directory has the stored path directory.
func Stored(directory, p string) string {
	p = path.Join(directory, p)
	if levels := LevelsUp(p); levels > 0 && !IsAncestor(p) {
		return script.AbovePath(levels, p[len("../")*levels:])
	}
	return p
}

// HasWord reports whether a text has a name, and not only as a part of a longer name.
func HasWord(text []byte, word string) bool {
	return bytes.Contains(text, []byte(word)) && regexp.MustCompile(`(^|[^\w.-])`+regexp.QuoteMeta(word)+`($|[^\w.-])`).Match(text)
}
