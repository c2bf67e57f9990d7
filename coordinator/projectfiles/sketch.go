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

// sketch is a summary of a list of files. It tells which versions cannot have a file, so that a search need not parse
// their lists again.
type sketch struct {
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

func newSketch(files []filelist.Entry) (o *sketch, bytes int) {
	o = new(sketch)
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
func (o *sketch) mayHaveContent(sha string) bool {
	start, ok := hashStart(sha)
	_, found := slices.BinarySearch(o.hashes, start)
	return ok && found
}

func (o *sketch) mayHaveWord(word string) bool {
	return strings.Contains(o.names, word) || o.mayHaveContent(word)
}

// mayHave reports whether the folder of a version, or the files of its rows, pass a test.
func (s *Service) mayHave(v *state.View, d *state.Definition, test func(*sketch) bool) (bool, error) {
	o, err := load(s.sketches, d.Ref(), func() (*sketch, int, error) {
		folder, err := s.folderOf(v, d.Name, d.Version)
		var files []filelist.Entry
		if folder != nil {
			files = folder.entries
		}
		o, bytes := newSketch(files)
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
		o, err := s.sketchOfRows(record.Sha256)
		if err != nil || test(o) {
			return true, err
		}
	}
	return false, err
}

func (s *Service) sketchOfRows(sha string) (*sketch, error) {
	return load(s.sketches, sha, func() (*sketch, int, error) {
		sources, err := s.readSources(sha)
		if err != nil {
			return nil, 0, err
		}
		o, bytes := newSketch(slices.Collect(sources.rowFiles()))
		return o, bytes, nil
	})
}
