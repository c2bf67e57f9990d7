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

// Describe returns size and time of what a path or a pattern names. isWhole is false if folders have too many files.
func Describe(ctx context.Context, pattern string) (_ siteapi.SiteFile, isWhole bool) {
	f, stamp, left := siteapi.SiteFile{Path: pattern}, sha256.New(), siteapi.MaxDescribed
	found, _ := Expand(pattern) // what cannot be read is absent for the script, too
	for _, root := range found {
		if isFolder(root) {
			root += "/" // it can be a link
		}
		_ = filepath.WalkDir(root, func(p string, _ fs.DirEntry, _ error) error {
			if left--; left < 0 || ctx.Err() != nil {
				return filepath.SkipAll
			}
			info, err := currentInfo(p)
			if err != nil {
				return nil
			}
			if info.ModTime().After(f.Modified) {
				f.Modified = info.ModTime().UTC()
			}
			if !info.IsDir() {
				f.Files, f.Size = f.Files+1, f.Size+info.Size()
				fmt.Fprintf(stamp, "%q %d %d\n", p, info.Size(), info.ModTime().UnixNano())
			}
			return nil
		})
	}
	f.Stamp = hex.EncodeToString(stamp.Sum(nil)[:12])
	return f, left >= 0
}

// currentInfo asks the file server, which NFS does not for a minute. To open the file could fetch it from a tape.
func currentInfo(p string) (fs.FileInfo, error) {
	_ = unix.Statx(unix.AT_FDCWD, p, unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, new(unix.Statx_t)) // old kernels lack it
	return os.Stat(p)
}

// Answer answers a question whose signature has been checked.
func Answer(ctx context.Context, q siteapi.FileQuestion) siteapi.FileAnswer {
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
		f, _ := Describe(ctx, p)
		a.Files = append(a.Files, f)
	}
	if text, _ := json.Marshal(a); len(text) > siteapi.MaxFileAnswer {
		return siteapi.FileAnswer{ID: q.ID, Problem: "too many files match"}
	}
	return a
}
