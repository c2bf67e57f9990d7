package jobs

import (
	"slices"
	"testing"

	"consort/coordinator/command"
)

func TestListingOfFolders(t *testing.T) {
	for isFolder, wantRoot := range map[bool]string{true: "out/obs.ms/", false: ""} {
		l := &Listing{byPath: map[string]*command.File{}}
		for _, path := range []string{"out/obs.ms/EMPTY/", "out/obs.ms/", "out/obs.ms/.lock"} {
			l.add(&command.Output{Collection: true, Folder: isFolder}, &command.File{Path: path})
		}
		if l.Root != wantRoot || len(l.Files) != 1 || len(l.byPath) != 1 ||
			!slices.Equal(l.Folders, []string{"out/obs.ms/EMPTY/", "out/obs.ms/"}) {
			t.Errorf("got %+v, want one file, two folders and the root %q", l, wantRoot)
		}
	}
}
