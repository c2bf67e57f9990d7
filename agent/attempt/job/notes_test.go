package job

import (
	"slices"
	"testing"

	"consort/shared/siteapi"
)

func TestManyInputNotesDoNotDisplaceADoubt(t *testing.T) {
	var notes Notes
	notes.Limit(true)
	for i := range maxInputNotes + 1 {
		notes.AddAs(siteapi.NoteInput, "input %d is empty", i)
	}
	notes.AddAs(siteapi.NoteDoubt, "a file has changed")

	want := siteapi.Note{Code: siteapi.NoteDoubt, Text: "check the results: a file has changed"}
	if got := notes.All(); !slices.Contains(got, want) {
		t.Errorf("got the notes %q, want %q among them", got, want)
	}
}
