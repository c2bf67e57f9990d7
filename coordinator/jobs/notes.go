package jobs

import (
	"slices"
	"strings"
)

// hiddenNotes replaces the notes that a reader may not know.
const hiddenNotes = "notes about inputs are not shown, because they can name files of a job that is not shared with you"

// Notes returns what the site left out, renamed, cut or ended in the job's last attempt. Reused results have the notes
// of the attempt that made them.
//
// If the job has sources that its reader may not know, the notes about inputs are left out. These are recognized by the
// word "input", or by the name of a hidden file.
func (j *Job) Notes() []string {
	notes := j.Results.GetNotes()
	if j.Attempt != nil {
		notes = j.Attempt.GetFacts().GetNotes()
	}
	if len(j.Hidden.Inputs) == 0 && j.Hidden.ReusedFrom == "" || !slices.ContainsFunc(notes, j.isAboutInput) {
		return notes
	}
	return append(slices.DeleteFunc(slices.Clone(notes), j.isAboutInput), hiddenNotes)
}

func (j *Job) isAboutInput(note string) bool {
	for _, in := range j.Hidden.Inputs {
		if in.FileName != "" && strings.Contains(note, in.FileName) {
			return true
		}
	}
	return strings.Contains(strings.ToLower(note), "input")
}
