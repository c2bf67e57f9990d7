package script

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/shared/filelist"
)

func TestDirectoriesAfter(t *testing.T) {
	years := map[string]int64{"a/": 4, "b/": 0, "c/": 3, "b/old": 1, "a/new": 5}
	var folder Folder
	for _, p := range []string{"a/", "b/", "c/", "b/old", "a/new"} {
		folder = append(folder, File{Entry: filelist.Entry{Path: p}})
	}
	ranks := folder.Ranks(func(f File) time.Time { return time.Unix(years[f.Path], 0) })

	for name, c := range map[string]struct {
		ranks []uint32
		want  map[int][]string
	}{
		"known":    {ranks, map[int][]string{-1: {"b"}, 3: {"c", "a"}}},
		"unknown":  {nil, map[int][]string{-1: {"c"}, 3: {"b"}, 4: {"a"}}},
		"nonsense": {[]uint32{99, 0, 0, 7}, map[int][]string{-1: {"b", "c"}, 4: {"a"}}},
	} {
		if diff := cmp.Diff(c.want, folder.DirectoriesAfter(c.ranks)); diff != "" {
			t.Errorf("%s ranks: the order differs (-want +got):\n%s", name, diff)
		}
	}
}
