package projectfiles

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/state"
	"consort/shared/filelist"
)

// outline is a summary of a list of files. It tells which versions cannot have a file, so that a search need not parse
// their lists again.
type outline struct {
	hashes []uint32 // the first digits of each SHA-256, sorted
	names  string   // of all files and directories, folded
}

func hashStart(sha string) (uint32, bool) {
	const digits = 8
	if len(sha) < digits {
		return 0, false
	}
	start, err := strconv.ParseUint(sha[:digits], 16, 32)
	return uint32(start), err == nil
}

func newOutline(files []filelist.Entry) (o *outline, bytes int) {
	o = new(outline)
	names := map[string]bool{}
	for _, e := range files {
		if start, ok := hashStart(e.SHA256); ok {
			o.hashes = append(o.hashes, start)
			names[path.Base(e.Path)] = true
			names[path.Dir(e.Path)] = true
		}
	}

	slices.Sort(o.hashes)
	o.names = state.Fold(strings.Join(slices.Sorted(maps.Keys(names)), "/"))
	return o, 4*cap(o.hashes) + len(o.names)
}

// mayHaveContent takes a SHA-256, or its start.
func (o *outline) mayHaveContent(sha string) bool {
	start, ok := hashStart(sha)
	_, found := slices.BinarySearch(o.hashes, start)
	return ok && found
}

func (o *outline) mayHaveWord(word string) bool {
	return strings.Contains(o.names, word) || o.mayHaveContent(word)
}

// mayHave reports whether the folder of a version, or the files of its rows, pass a test.
func (s *Service) mayHave(v *state.View, d *state.Definition, test func(*outline) bool) (bool, error) {
	o, err := load(s.outlines, d.Ref(), func() (*outline, int, error) {
		folder, err := s.folderOf(v, d.Name, d.Version)
		var files []filelist.Entry
		if folder != nil {
			files = folder.entries
		}
		o, bytes := newOutline(files)
		return o, bytes, err
	})
	if err != nil || test(o) {
		return true, err
	}

	all, err := v.SourcesOf(d.Name, d.Version)
	for _, record := range all {
		if !record.HasRows {
			continue
		}
		o, err := s.outlineOfRows(record.Sha256)
		if err != nil || test(o) {
			return true, err
		}
	}
	return false, err
}

func (s *Service) outlineOfRows(sha string) (*outline, error) {
	return load(s.outlines, sha, func() (*outline, int, error) {
		sources, err := s.readSources(sha)
		if err != nil {
			return nil, 0, err
		}
		o, bytes := newOutline(slices.Collect(sources.rowFiles()))
		return o, bytes, nil
	})
}
