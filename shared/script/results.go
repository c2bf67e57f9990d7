package script

import (
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"consort/shared/definition"
)

// AboveDir begins the stored paths of the inputs and results that are above a script's uploaded directory. The number of
// levels follows: ../figures/a.png is stored as .consort-above/1/figures/a.png.
const AboveDir = definition.ReservedDir + "-above"

// FilesResult is the result with all that a script has written.
const FilesResult = "files"

// OutsideDir takes the place of ".." in a directory for results, which nothing may leave.
const OutsideDir = "outside"

// InputsDir is the directory in which a script finds the results of other jobs.
const InputsDir = "consort-inputs"

// AbovePath returns the stored path for an entry of the directory that is some levels above the Folder.
func AbovePath(levels int, name string) string {
	return path.Join(AboveDir, strconv.Itoa(levels), name)
}

// IsAbove reports whether a stored path is below AboveDir.
func IsAbove(stored string) bool { return strings.HasPrefix(stored, AboveDir+"/") }

// cutAbove is the reverse of AbovePath. Other paths have the level 0.
func cutAbove(stored string) (levels int, rest string) {
	below, isAbove := strings.CutPrefix(stored, AboveDir+"/")
	number, rest, _ := strings.Cut(below, "/")
	n, err := strconv.ParseUint(number, 10, 5)
	if !isAbove || err != nil {
		return 0, stored
	}
	return int(n), rest
}

// ResultPath returns the path under which a script has written a result. The script has started in a directory of its
// Folder.
func ResultPath(directory, stored string) string {
	levels, rest := cutAbove(stored)
	if levels == 0 {
		p, _ := filepath.Rel(filepath.FromSlash("/"+directory), filepath.FromSlash("/"+rest)) // both are absolute
		return filepath.ToSlash(p)
	}
	return path.Join(ResultPath(directory, ""), strings.Repeat("../", levels), rest)
}

// ProjectPath returns a stored path as seen from the top of the project. Without a definition.Script.Place, the uploaded
// directory is the top.
func ProjectPath(place, stored string) string {
	_, below, _ := strings.Cut(place, "/")
	return path.Join(below, ResultPath("", stored))
}

// ResultPathWithin is ResultPath for the directory of a row, or for one that the user has chosen.
func ResultPathWithin(directory, stored string) string {
	p := ResultPath(directory, stored)
	if !strings.HasPrefix(p+"/", "../") {
		return p
	}
	levels, rest := cutAbove(stored)
	if directory != "" {
		levels++
	}
	return path.Join(strings.Repeat(OutsideDir+"/", levels), rest)
}

// IsFrame reports whether a stored directory only holds the script's working directory or the results above it.
func IsFrame(directory, stored string) bool {
	stored = strings.TrimSuffix(stored, "/")
	_, rest := cutAbove(stored)
	return stored == AboveDir || rest == "" || strings.HasPrefix(directory+"/", stored+"/")
}

// IsDistinctive reports whether files of some size are probably copies if they have the same content. Unrelated files
// often hold the same small number.
func IsDistinctive(size int64) bool { return size > int64(len("10\n")) }
