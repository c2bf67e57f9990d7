package jobs

import (
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// hiddenNotes replaces the notes that a reader may not know.
const hiddenNotes = "notes about inputs are not shown, because they can name files of a job that is not shared with you"

// Notes returns what the site left out, renamed, cut or ended in the job's last attempt. Reused results have the notes
// of the attempt that made them. Before them come the rows that a gathering job lacks.
//
// If the job has sources that its reader may not know, the notes about inputs are left out; see siteapi.InputNote.
func (j *Job) Notes() []string {
	notes := j.Results.GetNotes()
	if j.Attempt != nil {
		notes = j.Attempt.GetFacts().GetNotes()
	}
	notes = slices.Concat(j.Attempt.TestNotes(), notes, j.Results.GetValueNotes())
	if change := j.Spec.MemoryChange(j.GetRaisedMemory()); change != "" {
		notes = append(notes, change)
	}
	if names := j.Spec.GetIgnoredFields(); names != "" {
		notes = append(notes, "these fields were ignored, because the code does not declare them: "+names)
	}
	for _, in := range slices.Backward(j.Spec.GetInputs()) {
		if missing := in.Gathering.GetMissing(); missing != "" {
			notes = slices.Concat([]string{siteapi.InputNote + " " + in.Name + ": " + missing}, notes)
		}
	}
	return j.visibleNotes(notes)
}

// NotesOf returns the notes of the site on one attempt, as far as the job's reader may know them.
func (j *Job) NotesOf(a *state.Attempt) []string { return j.visibleNotes(a.GetFacts().GetNotes()) }

func (j *Job) visibleNotes(notes []string) []string {
	if len(j.Hidden.Inputs) == 0 && j.Hidden.ReusedFrom == "" || !slices.ContainsFunc(notes, isAboutInput) {
		return notes
	}
	return append(slices.DeleteFunc(slices.Clone(notes), isAboutInput), hiddenNotes)
}

// maxIgnored is how many ignored fields a job names.
const maxIgnored = 50

// listIgnored returns the names of ignored fields as a text of limited length.
func listIgnored(names []string) string {
	if len(names) == 0 {
		return ""
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	var shown []string
	for _, name := range names[:min(len(names), maxIgnored)] {
		shown = append(shown, fmt.Sprintf("%.40q", name))
	}
	if len(names) > maxIgnored {
		shown = append(shown, fmt.Sprintf("and %d more", len(names)-maxIgnored))
	}
	return usertext.Clip(strings.Join(shown, ", "), 4<<10)
}

func isAboutInput(note string) bool { return strings.HasPrefix(note, siteapi.InputNote) }
