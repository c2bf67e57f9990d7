// Package inplace looks at the files that the owner of a personal site uses there, without reading them.
package inplace

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/bmatcuk/doublestar/v4"
	"golang.org/x/sys/unix"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/sweep"
)

// Expand returns a path if it exists, and else what it matches in a shell. "**" matches any folders.
func Expand(pattern string) ([]string, error) {
	_, _ = currentInfo(filepath.Dir(pattern)) // NFS also remembers that a file is absent
	if _, err := os.Lstat(pattern); err == nil {
		return []string{pattern}, nil
	} else if !strings.ContainsAny(pattern, "*?[{") {
		return nil, nil
	}
	base, _ := doublestar.SplitPattern(pattern)
	found, err := doublestar.FilepathGlob(pattern, doublestar.WithFailOnIOErrors())
	found = slices.DeleteFunc(found, func(p string) bool {
		isHidden := strings.Contains(strings.TrimPrefix(p, base), "/.") && !strings.Contains(strings.TrimPrefix(pattern, base), "/.")
		return isHidden || strings.HasSuffix(pattern, "/") && !isFolder(p)
	})
	slices.SortFunc(found, sweep.CompareNames)
	return found, err
}

func isFolder(p string) bool {
	info, err := os.Stat(p)
	return err == nil && info.IsDir()
}

// WithHome replaces definition.SiteHome in a text.
func WithHome(site, text string) string {
	return strings.ReplaceAll(text, definition.SiteHome(site), os.Getenv("HOME"))
}

// Describe returns size and time of what a path or a pattern names. isWhole is false if folders have too many files.
func Describe(ctx context.Context, site, pattern string) (_ siteapi.SiteFile, isWhole bool) {
	f, stamp, left, seen := siteapi.SiteFile{Path: pattern}, sha256.New(), siteapi.MaxDescribed, map[string]bool{}
	todo, _ := Expand(WithHome(site, pattern)) // what cannot be read is absent for the script, too
	for ; len(todo) > 0 && left > 0 && ctx.Err() == nil; todo, left = todo[1:], left-1 {
		p := todo[0]
		info, err := currentInfo(p)
		if err != nil {
			continue
		}
		if info.ModTime().After(f.Modified) {
			f.Modified = info.ModTime().UTC()
		}
		if !info.IsDir() {
			f.Files, f.Size = f.Files+1, f.Size+info.Size()
			fmt.Fprintf(stamp, "%q %d %d\n", p, info.Size(), info.ModTime().UnixNano())
		} else if dir, _ := filepath.EvalSymlinks(p); !seen[dir] && len(todo) <= left { // links can form a circle
			seen[dir] = true
			entries, _ := os.ReadDir(dir)
			for _, e := range entries {
				todo = append(todo, filepath.Join(dir, e.Name()))
			}
		}
	}
	f.Stamp = hex.EncodeToString(stamp.Sum(nil)[:12])
	return f, len(todo) == 0
}

// currentInfo asks the file server, which NFS does not for a minute. To open the file could fetch it from a tape.
func currentInfo(p string) (fs.FileInfo, error) {
	_ = unix.Statx(unix.AT_FDCWD, p, unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, new(unix.Statx_t)) // old kernels lack it
	return os.Stat(p)
}

// Answer answers a question whose signature has been checked.
func Answer(ctx context.Context, site string, q siteapi.FileQuestion) siteapi.FileAnswer {
	a := siteapi.FileAnswer{ID: q.ID}
	for _, pattern := range q.Patterns {
		found, err := Expand(config.ExpandHome(pattern))
		if i := slices.IndexFunc(found, func(p string) bool { return !utf8.ValidString(p) }); i >= 0 {
			err = fmt.Errorf("the name %q is not UTF-8", found[i])
		}
		if err != nil {
			return siteapi.FileAnswer{ID: q.ID, Problem: err.Error()}
		}
		for i := 0; strings.HasPrefix(pattern, "~") && i < len(found); i++ {
			below, _ := filepath.Rel(config.ExpandHome("~"), found[i]) // both are absolute
			found[i] = "~/" + below
		}
		a.Matches = append(a.Matches, found)
	}
	for _, p := range q.Paths {
		f, _ := Describe(ctx, site, p)
		a.Files = append(a.Files, f)
	}
	if text, _ := json.Marshal(a); len(text) > siteapi.MaxFileAnswer {
		return siteapi.FileAnswer{ID: q.ID, Problem: "too many files match"}
	}
	return a
}
