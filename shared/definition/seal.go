package definition

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"consort/shared/ids"
)

// SourceDir has the record of a script's source, among the files of its definition.
const SourceDir = "source/"

// Seal is the table [script.seal]. It stands for the private files of a script, so that the digest can be checked
// without knowing their names or checksums. Both hashes depend on the secret salt in FolderFile.
type Seal struct {
	Files   string `toml:"files" json:"files"`     // the Digest of the private files
	Entries string `toml:"entries" json:"entries"` // the hash of the salted hashes of the entries in FolderFile
}

// IsSealed reports whether the definition is a script with a Seal.
func (d *Definition) IsSealed() bool { return d.Script != nil && d.Script.Seal != nil }

// IsPrivateFile reports whether a Seal covers a file of a script's definition.
func IsPrivateFile(path string) bool { return path == FolderFile || strings.HasPrefix(path, SourceDir) }

// SplitPrivate separates the files that a Seal covers from the others.
func SplitPrivate(files []File) (private, public []File) {
	for _, f := range files {
		if IsPrivateFile(f.Path) {
			private = append(private, f)
		} else {
			public = append(public, f)
		}
	}
	return private, public
}

// addPrivateFiles makes these files part of a sealed script, whose text must not name them.
func (l *lint) addPrivateFiles(d *Definition, source fileSource) {
	if !d.IsSealed() {
		return
	}
	if len(d.Files) > 0 || !ids.ValidSHA256(d.Script.Seal.Files) || !ids.ValidSHA256(d.Script.Seal.Entries) {
		l.add("script.seal", `must have two SHA-256 hashes, and cannot be used with the key "files"`)
		return
	}

	for _, path := range source.paths() {
		if IsPrivateFile(path) {
			d.Files = append(d.Files, path)
			l.fileEntries = append(l.fileEntries, 0)
		}
	}
}

// digestOf returns the digest of a bundle. For a sealed script, it also compares the private files with the seal.
func (l *lint) digestOf(b *Bundle) (string, error) {
	if !b.Definition.IsSealed() {
		return Digest(b.Files), nil
	}

	private, public := SplitPrivate(b.Files)
	if b.File(FolderFile) == nil || Digest(private) != b.Definition.Script.Seal.Files {
		l.add("script.seal", "the checksum does not match %s and the files in %s", FolderFile, SourceDir)
	}
	return Digest(public), l.errs.Err()
}

// FromPublic reads a sealed script without its private files, as a crate has it. Such a bundle cannot be stored or run.
func FromPublic(files map[string]File) (*Bundle, error) {
	d, err := parseAlone(files, false)
	if err != nil {
		return nil, err
	}
	if !d.IsSealed() {
		return nil, errors.New("the definition is not a script with a sealed (hidden) file list")
	}

	all := slices.SortedFunc(maps.Values(files), func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return &Bundle{Definition: d, Files: all, Digest: Digest(all)}, nil
}
