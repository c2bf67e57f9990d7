package config

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"consort/shared/lazyregexp"
)

var variablePattern = lazyregexp.New(`\$[A-Za-z_][A-Za-z0-9_]*|\$\{[A-Za-z_][A-Za-z0-9_]*\}`)

// NeedsShell returns the first part of a text that a shell would expand: a "~" at its start, or a variable. It returns
// "" if there is none.
func NeedsShell(text string) string {
	if strings.HasPrefix(text, "~") {
		return "~"
	}
	return variablePattern.FindString(text)
}

// ExpandHome replaces "~" or "~user" at the start of a path, where no shell has done so. A file that has the literal
// name is preferred.
func ExpandHome(path string) string {
	if _, err := os.Lstat(path); err == nil {
		return path
	}
	if expanded, err := expandHome(path); err == nil {
		return expanded
	}
	return path
}

func expandHome(path string) (string, error) {
	first, _, _ := strings.Cut(filepath.ToSlash(path), "/")
	name, hasTilde := strings.CutPrefix(first, "~")
	if !hasTilde {
		return path, nil
	}
	if home, err := os.UserHomeDir(); name == "" && err == nil {
		return home + path[1:], nil
	}
	account, err := user.Current()
	if name != "" {
		account, err = user.Lookup(name)
	}
	if err != nil {
		return "", fmt.Errorf("cannot find the home directory %s; write the full path", first)
	}
	return account.HomeDir + path[len(first):], nil
}

// Paths resolves the paths in one configuration file.
type Paths struct {
	File     string // as in messages
	Dir      string // to which paths are relative
	Warnings []string
	errs     Errors
}

// Resolve expands "~" and $NAME in the path of a key, and joins a relative path to Dir. An empty path stays. The first
// release expanded nothing, so a file or folder that has the literal name stays in use, with a warning.
func (p *Paths) Resolve(key string, path *string) {
	if *path == "" {
		return
	}
	if part := NeedsShell(*path); part != "" {
		if _, err := os.Lstat(p.join(*path)); err == nil {
			p.Warnings = append(p.Warnings, fmt.Sprintf("%s: %s: %s is not expanded, because the literal path %s "+
				"already exists and remains in use; stop the program, and move that file or directory to the "+
				"intended place", p.File, key, part, p.join(*path)))
		} else if *path, err = expand(*path); err != nil {
			p.errs = append(p.errs, &Error{File: p.File, Key: key, Problem: err.Error()})
		}
	}
	*path = p.join(*path)
}

// Err returns the errors of all calls of Resolve.
func (p *Paths) Err() error { return p.errs.Err() }

func (p *Paths) join(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(p.Dir, path)
}

func expand(path string) (string, error) {
	var unset error
	path, err := expandHome(variablePattern.ReplaceAllStringFunc(path, func(written string) string {
		v := os.Getenv(strings.Trim(written, "${}"))
		if v == "" {
			unset = fmt.Errorf("the variable %s is not set for this program; write the full path", written)
		}
		return v
	}))
	return path, cmp.Or(unset, err)
}
