package jobs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// hiddenNotes replaces the notes that a reader may not know.
const hiddenNotes = "notes about inputs are not shown, because they can name files of a job that is not shared with you"

// Notes returns what the site left out, renamed, cut or ended in the job's last attempt. Reused results have the notes
// of the attempt that made them. Before them come the rows that a gathering job lacks.
//
// If the job has sources that its reader may not know, the notes about inputs are left out; see siteapi.NoteInput.
func (j *Job) Notes() []string { return j.CodedNotes().Texts() }

// CodedNotes returns Notes with their codes.
func (j *Job) CodedNotes() siteapi.Notes {
	notes := append(j.absentNotes(), j.goneNotes()...)
	for _, in := range j.Spec.GetInputs() {
		if missing := in.Gathering.GetMissing(); missing != "" {
			notes = append(notes, siteapi.Note{Code: siteapi.NoteInput, Text: "input " + in.Name + ": " + missing})
		}
	}

	ofSite := siteapi.JoinNotes(j.Results.GetNotes(), j.Results.GetNoteCodes())
	if j.Attempt != nil {
		ofSite = j.Attempt.GetFacts().CodedNotes()
	}
	for _, note := range j.ResultsPart.GetFacts().CodedNotes() {
		if !slices.Contains(ofSite, note) {
			ofSite = append(ofSite, note)
		}
	}
	ofTests := siteapi.JoinNotes(j.Attempt.TestNotes(), nil)
	ofValues := siteapi.JoinNotes(j.Results.GetValueNotes(), nil)
	notes = slices.Concat(notes, ofTests, ofSite, ofValues, j.loweredNotes())

	if change := j.Spec.MemoryChange(j.GetRaisedMemory()); change != "" {
		notes = append(notes, siteapi.Note{Text: change})
	}
	if names := j.Spec.GetIgnoredFields(); names != "" {
		text := "these fields were ignored, because the code does not declare them: " + names
		notes = append(notes, siteapi.Note{Text: text})
	}
	return j.visibleNotes(notes)
}

// absentNotes names the results that the job has waited for and has not got; see isAbsent.
func (j *Job) absentNotes() (notes siteapi.Notes) {
	for _, asked := range j.Spec.GetAsked() {
		isGot := func(in *command.Input) bool {
			if g := asked.Gathering; g != nil {
				return in.Name == asked.Name && in.Gathering.GetSweep() == g.Sweep && in.Gathering.Result == g.Result
			}
			return in.Name == asked.Name && in.FromJob == asked.FromJob &&
				(asked.FromResult == "result" || strings.HasPrefix(in.FromResult+"/", asked.FromResult+"/"))
		}
		result := cmp.Or(asked.Gathering.GetResult(), asked.FromResult)
		if asked.Awaits() != "" && !strings.Contains(result, "/") && !slices.ContainsFunc(j.Spec.Inputs, isGot) {
			text := fmt.Sprintf("input %s: the optional result %s was not produced, so the job runs without it", asked.Name, result)
			notes = append(notes, siteapi.Note{Code: siteapi.NoteInput, Text: text})
		}
	}
	return notes
}

// Outdated says which inputs of a job are not what their sources have now. Unlike Notes, it changes after the job's
// end, so it is no part of the provenance.
func (s *Service) Outdated(p auth.Principal, j *Job) (notes []string, err error) {
	if j.ReplacedBy != "" || len(j.Spec.GetInputs()) == 0 {
		return nil, nil
	}
	err = s.cfg.State.View(func(v *state.View) error {
		for _, in := range j.Spec.Inputs {
			why, err := s.whyOutdated(v, p, in)
			if ignoreNotFound(err) != nil {
				return err
			}
			if note := "input " + in.Name + " is out of date: " + why; why != "" && !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
		return nil
	})
	return notes, err
}

func (s *Service) whyOutdated(v *state.View, p auth.Principal, in *command.Input) (string, error) {
	switch g := in.Gathering; {
	case in.Awaits() != "":
	case g != nil:
		sweep, err := v.Sweep(g.Sweep)
		if err != nil || !s.mayReadSweep(p, sweep) || sweep.RowChanges == g.RowChanges {
			return "", err
		}
		return fmt.Sprintf("rows of sweep %s were changed or added after this job was created; submit the job "+
			"again with %s=%s",
			g.Name, in.Name, ReferenceOf(in)), nil
	case in.FromJob != "":
		source, err := v.Job(in.FromJob)
		if err != nil || source.ReplacedBy == "" || s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(source)) != nil {
			return "", err
		}
		return "job " + in.FromJob + " was replaced", nil
	}
	return "", nil
}

// NotesOf returns the notes of the site on one attempt, as far as the job's reader may know them.
func (j *Job) NotesOf(a *state.Attempt) siteapi.Notes {
	return j.visibleNotes(a.GetFacts().CodedNotes())
}

func (j *Job) visibleNotes(notes siteapi.Notes) siteapi.Notes {
	if len(j.Hidden.Inputs) == 0 && j.Hidden.ReusedFrom == "" || !notes.Has(siteapi.NoteInput) {
		return notes
	}
	return append(notes.Without(siteapi.NoteInput), siteapi.Note{Text: hiddenNotes})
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
