package ownscript

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"consort/shared/definition"
)

// Origin is what this machine must remember to take the files of a job. A server could send any file, so none of this
// comes from there. It is stored as JSON while the job runs.
type Origin struct {
	Here      string            `json:"here"`      // the current folder, without links
	Directory string            `json:"directory"` // its stored path
	Results   string            `json:"results"`   // absolute
	Started   time.Time         `json:"started"`
	Sent      map[string]string `json:"sent"`                // SHA-256 by path; empty for a folder
	Code      map[string]bool   `json:"code"`                // paths in lower case; their folders end with "/"
	Named     []string          `json:"named"`               // by the command
	Fetch     []string          `json:"fetch"`               // patterns
	AsWritten bool              `json:"asWritten,omitempty"` // see definition.ScriptSite
	AtSite    string            `json:"atSite,omitempty"`    // the folder there that gets the files
}

func (o *Origin) local(p string) string {
	if filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(o.Here, filepath.FromSlash(p))
}

// Shown returns the path of a local file.
func (o *Origin) Shown(local string) string {
	p, _ := filepath.Rel(o.Here, local)
	return filepath.ToSlash(cmp.Or(p, local))
}

func (o *Origin) addCode(p string) {
	o.Code[strings.ToLower(p)], o.Code[strings.ToLower(path.Dir(p))+"/"] = true, true
}

// isNamed reports whether the command names a path, its folder, or the stem of its name as in "--out ../chain".
func (o *Origin) isNamed(p string) bool {
	return o.Sent[p] != "" || slices.ContainsFunc(o.Named, func(named string) bool {
		_, existed := o.Sent[named]
		rest, begins := strings.CutPrefix(p, named)
		return begins && !isAncestor(named) && (isWithin(p, named) || !existed && afterStem.MatchString(rest))
	})
}

var afterStem = regexp.MustCompile(`^[._\d-][^/]*$`)

// isAsked reports whether a pattern of Fetch is for a path. It must spell out a hidden name, and "..".
func (o *Origin) isAsked(p string) bool {
	return slices.ContainsFunc(o.Fetch, func(pattern string) bool {
		pattern = filepath.ToSlash(pattern)
		return matches(pattern, p) && (isHidden(pattern) || !isHidden(p)) && levelsUp(pattern) == levelsUp(p)
	})
}

func isLink(local string) bool {
	info, err := os.Lstat(local)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// isModule reports whether Python or the linker would load a file.
func isModule(p string) bool {
	return slices.Contains([]string{".py", ".pyc", ".pyw", ".pyd", ".pth", ".so", ".dylib", ".dll"}, ending(p)) ||
		strings.Contains(path.Base(p), ".so.")
}

// isSetup reports whether a file decides by its name alone which code runs.
func isSetup(p string) bool {
	return slices.Contains([]string{
		"environment.yml", "environment.yaml", "requirements.txt", "pyproject.toml", "uv.toml", "makefile", "gnumakefile",
		"snakefile", "matplotlibrc",
	}, strings.ToLower(path.Base(p)))
}

// Why a file does not come back.
const (
	whyHidden  = "it is hidden"
	whyCode    = "it would replace or shadow code"
	whyOutside = "it is outside this folder"
)

// Target returns where a stored path of a job is written below dir, or why it is not. The path has no "..".
func (o *Origin) Target(dir, stored string) (local, why string) {
	p, _ := filepath.Rel(filepath.FromSlash("/"+o.Directory), filepath.FromSlash("/"+stored))
	p = filepath.ToSlash(p)
	if local = filepath.Join(dir, p); dir != o.Here && levelsUp(p) > 0 {
		local = filepath.Join(dir, "outside", stored)
	}
	switch {
	case o.isAsked(p):
	case isHidden(p):
		return local, whyHidden
	case dir == o.Here && levelsUp(p) > 0 && !o.isNamed(p), o.hasOtherLink(dir, local):
		return local, whyOutside
	case o.touchesCode(local), o.touchesCode(withoutLinks(local)):
		return local, whyCode
	}
	return local, ""
}

// hasOtherLink reports whether a path leads through a link that the script has not got.
func (o *Origin) hasOtherLink(dir, local string) bool {
	below, _ := filepath.Rel(dir, local)
	for p := range withFolders(filepath.ToSlash(below)) {
		_, isSent := o.Sent[p]
		if isLink(filepath.Join(dir, p)) && (!isSent || dir != o.Here) {
			return true
		}
	}
	return false
}

// withoutLinks resolves as much of a path as exists.
func withoutLinks(local string) string {
	real, err := filepath.EvalSymlinks(local)
	if err == nil || filepath.Dir(local) == local {
		return cmp.Or(real, local)
	}
	return filepath.Join(withoutLinks(filepath.Dir(local)), filepath.Base(local))
}

func (o *Origin) touchesCode(local string) bool {
	p := strings.ToLower(o.Shown(local))
	isSearched := func(dir string) bool { return dir == "." || o.Code[dir+"/"] }
	if o.Code[p] || isSetup(p) && isSearched(path.Dir(p)) {
		return true
	}
	if o.Results != o.Here && !isAncestor(o.Shown(o.Results)) { // from there, nothing is imported but a package
		return isModule(p) && (isSearched(path.Dir(p)) || strings.HasPrefix(path.Base(p), "__init__."))
	}
	start, err := readStart(local, 4)
	return isModule(p) || err == nil && isCode(p, start)
}

// Fate is what happens to a file that comes back.
type Fate int

// The fates of files.
const (
	Write     Fate = iota
	IsThere        // with the same content
	Edited         // the user's file is kept
	Unseen         // it replaces a file that the script has not got, or one in a linked folder
	Protected      // the user's link or read-only file is kept
)

// FateOf compares a file of a job with what is at its Target. before is the SHA-256 that this should have, if known.
func (o *Origin) FateOf(local, sha256, before string) Fate {
	info, err := os.Stat(local)
	if errors.Is(err, fs.ErrNotExist) {
		return Write
	}
	f := &file{info: info}
	switch {
	case err != nil || !info.Mode().IsRegular() || f.read(context.Background(), local) != nil:
		return Edited
	case f.sha256 == sha256:
		return IsThere
	case isLink(local) || info.Mode()&0o200 == 0: // here, the script might have replaced only the link, or have failed
		return Protected
	case f.sha256 != before && (before != "" || info.ModTime().After(o.Started)):
		return Edited
	case f.sha256 == before && (withoutLinks(local) == local || o.Results != o.Here):
		return Write
	}
	return Unseen
}

// Move replaces a file in one step, also on another disk or behind a link. A new program becomes executable.
func Move(from, to string) error {
	to = withoutLinks(to)
	info, err := os.Stat(from)
	if err := cmp.Or(err, os.MkdirAll(filepath.Dir(to), 0o777)); err != nil {
		return err
	}
	mode := info.Mode()
	if old, err := os.Stat(to); err == nil {
		mode = old.Mode()
	} else if start, _ := readStart(from, 4); definition.IsProgram(start) {
		mode |= mode & 0o444 >> 2
	}
	if _ = os.Chmod(from, mode); os.Rename(from, to) == nil { // not all disks have modes
		return nil
	}

	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	copied, err := os.CreateTemp(filepath.Dir(to), definition.ReservedDir+"-")
	if err != nil {
		return err
	}
	defer os.Remove(copied.Name())
	_, err = io.Copy(copied, source)
	_ = copied.Chmod(mode)
	if err := errors.Join(err, copied.Close()); err != nil {
		return err
	}
	return os.Rename(copied.Name(), to)
}
