package response

import (
	"archive/zip"
	"bytes"
	"errors"
	"slices"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
)

func TestFoldersInZip(t *testing.T) {
	var data bytes.Buffer
	job := &jobs.Job{Job: new(state.Job)}
	a := ResultsZip{job: job, folder: "j", names: map[string]bool{}, zip: zip.NewWriter(&data)}
	folder := &command.Output{Id: "vis", Collection: true, Folder: true, FileName: "obs.ms"}
	err := errors.Join(
		a.addMembers(a.nameOf(folder), &jobs.Listing{Root: "a/obs.ms/", Folders: []string{"a/obs.ms/", "a/obs.ms/EMPTY/"}}),
		a.addMembers(a.nameOf(folder), &jobs.Listing{Root: "b/obs.ms/", Folders: []string{"b/obs.ms/"}}),
		a.addMembers(a.nameOf(&command.Output{Id: "all", Collection: true}), &jobs.Listing{Folders: []string{"c/1.ms/"}}),
		a.zip.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(data.Bytes()), int64(data.Len()))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range archive.File {
		got = append(got, f.Name)
	}
	if want := []string{"j/obs.ms/", "j/obs.ms/EMPTY/", "j/vis-obs.ms/", "j/all/c/1.ms/"}; !slices.Equal(got, want) {
		t.Errorf("the ZIP file has %q, want %q", got, want)
	}
}
