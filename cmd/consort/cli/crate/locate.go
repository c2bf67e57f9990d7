package crate

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"consort/shared/rocrate"
	"consort/shared/script"
)

// locate finds out which entries are still at their paths. The others were moved, or delivered on another machine, so a
// pattern also matches them if it matches a file with their content.
func (e *Export) locate(ctx context.Context) {
	sizes := map[int64]bool{}
	for _, en := range e.entries {
		isAsked := e.patterns != nil || en.Kind == rocrate.OfResult
		if !isAsked || en.isPrivate() || en.SHA256 == "" {
			continue
		}

		if en.whyNot == "" || en.whyNot == expired || e.Files.Path(en.SHA256) != "" {
			en.isMoved = !slices.ContainsFunc(en.paths, func(p string) bool {
				sha, _ := e.hashIf(ctx, e.local(p), func(size int64) bool { return size == en.Size })
				return sha == en.SHA256
			})
		} else { // it can be large, and stays out anyway
			en.isMoved = e.isGone(en)
		}
		if en.isMoved || e.Without != nil { // --without also excludes copies
			sizes[en.Size] = true
		}
	}

	for _, p := range e.patterns {
		if len(sizes) > 0 {
			e.readMatches(ctx, p, sizes)
		}
	}
}

// readMatches sets the contents of a pattern. It skips what it cannot read, so that those entries count as gone.
func (e *Export) readMatches(ctx context.Context, p *pattern, sizes map[int64]bool) {
	root := p.places[len(p.places)-1]
	if !p.isLiteral {
		root, _ = doublestar.SplitPattern(root)
	}
	roots := []string{e.local(root)}
	if !p.isWith && path.Dir(p.typed) == "." { // a bare name matches at any depth
		roots = append(roots, e.Project)
	}

	for _, root := range slices.Compact(roots) {
		_ = filepath.WalkDir(root, func(local string, _ fs.DirEntry, _ error) error {
			if name := e.inProject(local)[0]; p.matchesPath(name) && (p.isWith || !e.patterns.keeps(named(name))) {
				if sha, size := e.hashIf(ctx, local, func(size int64) bool { return sizes[size] }); sha != "" {
					p.contents[contentKey(sha, size, name)] = true
				}
			}
			return ctx.Err()
		})
	}
}

// contentKey is the same for the copies of a file. Unrelated tiny files are often equal, so these need the same name too.
func contentKey(sha string, size int64, name string) string {
	if script.IsDistinctive(size) {
		return sha
	}
	return sha + path.Base(name)
}

// local is the opposite of inProject.
func (e *Export) local(p string) string {
	if filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(e.Project, p)
}

// hashIf returns the SHA-256 of a regular file of a wanted size, or "".
func (e *Export) hashIf(ctx context.Context, local string, isWanted func(size int64) bool) (sha string, size int64) {
	info, err := os.Stat(local)
	if err != nil || !info.Mode().IsRegular() || !isWanted(info.Size()) {
		return "", 0
	}
	content, _ := e.Hashes.Hash(ctx, local, info) // a file that cannot be read is not found
	return content.SHA256, info.Size()
}

// isGone reports whether there is no file at the paths of an entry, not even an edited one.
func (e *Export) isGone(en *entry) bool {
	return !slices.ContainsFunc(en.paths, func(p string) bool {
		_, err := os.Stat(e.local(p))
		return err == nil
	})
}
