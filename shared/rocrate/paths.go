package rocrate

import (
	"fmt"
	"strings"
	"unicode"

	"consort/shared/usertext"
)

// pathSet has the paths in the zip file. The value is true for folders. Paths differ in more than upper and lower
// case, because some file systems ignore that.
type pathSet map[string]bool

// chooseFile returns a free path below a folder. It is valid on all systems: it has no part that is empty, "." or
// "..", too long, or with a forbidden character. A path that is used, or lies below a file, is moved to a folder of
// its own.
func (p pathSet) chooseFile(root string, names ...string) string {
	return p.choose(root, strings.Join(safeParts(strings.Join(names, "/")), "/"), false)
}

// chooseFolder returns a free path for a collection, with a slash at its end.
func (p pathSet) chooseFolder(name string) string {
	return p.choose("data", strings.Join(safeParts(name), "/"), true) + "/"
}

func (p pathSet) choose(root, rest string, folder bool) string {
	for n := 1; ; n++ {
		path := root + "/" + rest
		if n > 1 {
			first, below, found := strings.Cut(rest, "/")
			path = fmt.Sprintf("%s/%s~%d", root, first, n)
			if found {
				path += "/" + below
			}
		}
		if p.add(path, folder) {
			return path
		}
	}
}

// add adds a path. It returns false if the path is used, or lies below a file.
func (p pathSet) add(path string, folder bool) bool {
	key := strings.ToLower(path)
	if _, taken := p[key]; taken {
		return false
	}
	for i, c := range key {
		if c != '/' {
			continue
		}
		if isFolder, taken := p[key[:i]]; taken && !isFolder {
			return false
		}
	}
	for i, c := range key {
		if c == '/' {
			p[key[:i]] = true
		}
	}
	p[key] = folder
	return true
}

// longestPart is the largest length of a part of a path in bytes. It leaves room for a number within the limit of
// common file systems.
const longestPart = 240

func safeParts(path string) []string {
	var parts []string
	for part := range strings.SplitSeq(path, "/") {
		part = strings.TrimRight(strings.Map(safeRune, strings.ToValidUTF8(part, "_")), ". ")
		if part = strings.TrimLeft(part, " "); part == "" {
			continue
		}
		parts = append(parts, usertext.Clip(part, longestPart))
	}
	if len(parts) == 0 {
		return []string{"file"}
	}
	return parts
}

func safeRune(r rune) rune {
	if strings.ContainsRune(`\:*?"<>|~`, r) || !unicode.IsPrint(r) {
		return '_'
	}
	return r
}
