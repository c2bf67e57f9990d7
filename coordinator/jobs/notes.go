package jobs

import (
	"slices"
	"strings"

	"consort/shared/siteapi"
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
	notes = slices.Concat(notes, j.Results.GetValueNotes())
	for _, in := range slices.Backward(j.Spec.GetInputs()) {
		if missing := in.Gathering.GetMissing(); missing != "" {
			notes = slices.Concat([]string{siteapi.InputNote + " " + in.Name + ": " + missing}, notes)
		}
	}
	if len(j.Hidden.Inputs) == 0 && j.Hidden.ReusedFrom == "" || !slices.ContainsFunc(notes, isAboutInput) {
		return notes
	}
	return append(slices.DeleteFunc(slices.Clone(notes), isAboutInput), hiddenNotes)
}

func isAboutInput(note string) bool { return strings.HasPrefix(note, siteapi.InputNote) }
