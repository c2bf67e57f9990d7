package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/study"
)

// reproductionReport is the JSON of "consort reproduce".
type reproductionReport struct {
	Same            bool                       `json:"same"`
	Subjects        []reproduce.SubjectVerdict `json:"subjects"`
	Steps           []*reproduce.Step          `json:"steps"`
	Gaps            []string                   `json:"gaps,omitempty"`
	Tolerance       float64                    `json:"tolerance,omitempty"`
	LargestAccepted float64                    `json:"largestAccepted,omitempty"`
}

// report saves the results, and returns the exit status. Its last line is the verdict, which can be the error.
func (r *reproduction) report(ctx context.Context) error {
	subjects, err := r.run.Subjects()
	if err != nil {
		return err
	}
	r.saySteps(r.run.Steps)
	accepted := r.sayTolerance()

	saved, err := r.run.Save(ctx, r.dir)
	if err == nil && saved > 0 {
		r.say("The reproduction has produced %s: see %s", study.Count(saved, "file"), r.dir)
	}

	r.saySubjects(subjects)
	status := r.status(subjects)
	if err == nil && status == nil {
		r.say("Reproduced: %s%s.", subjectsSummary(subjects), otherDifferences(r.run.Steps))
	}
	if r.output == jsonFormat {
		err = errors.Join(err, r.printJSON(reproductionReport{
			Same: status == nil, Subjects: subjects, Steps: r.run.Steps, Gaps: r.run.Crate.Gaps,
			Tolerance: r.run.Tolerance, LargestAccepted: accepted,
		}))
	}
	return cmp.Or(err, status)
}

// otherDifferences names the files that differ although all subjects are the same.
func otherDifferences(steps []*reproduce.Step) string {
	var names []string
	for _, s := range steps {
		for _, f := range s.Files {
			if f.Word == reproduce.Different {
				names = append(names, f.Name)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}

	count := study.Count(len(names), "other file")
	verb := "are"
	if len(names) == 1 {
		verb = "is"
	}
	slices.Sort(names)
	return fmt.Sprintf("; %s %s different: %s", count, verb, project.Some(slices.Compact(names)))
}

func verdictLine(f reproduce.FileVerdict) string {
	line := f.Title() + ": " + string(f.Word)
	if f.Word.IsSame() && f.AuthorsCopy != "" {
		line += ", but made from the author's copy of " + f.AuthorsCopy
	}
	if f.Reason != "" && f.Word != reproduce.WithinTolerance {
		line += "; " + f.Reason
	}
	if f.Largest != "" {
		line += "; largest difference of numbers: " + f.Largest
	}
	if f.Relative > 0 {
		line += fmt.Sprintf("; relative: up to %.3g", f.Relative)
	}
	return line
}

func (r *reproduction) saySome(prefix string, most int, lines []string) {
	for _, line := range lines[:min(len(lines), most)] {
		r.say("%s%s", prefix, line)
	}
	if len(lines) > most {
		r.say("%sand %d more; -o json lists all", prefix, len(lines)-most)
	}
}

func (r *reproduction) saySubjects(subjects []reproduce.SubjectVerdict) {
	r.say("")
	for _, subject := range subjects {
		if !subject.IsStep {
			r.say("%s", verdictLine(subject.FileVerdict))
			continue
		}

		r.say("Results of the %s", verdictLine(subject.FileVerdict))
		var lines []string
		for _, f := range r.run.Steps[subject.Step-1].FiguresFirst() {
			lines = append(lines, verdictLine(f))
		}
		r.saySome("  ", 5, lines)
	}

	isDifferentStep := func(s reproduce.SubjectVerdict) bool { return s.IsStep && s.Word == reproduce.Different }
	if slices.ContainsFunc(subjects, isDifferentStep) {
		r.say("The crate was created for a whole job or sweep, so its logs count too. An author can name single files instead.")
	}
}

func verdictCounts(counts map[reproduce.Word]int) string {
	var texts []string
	for _, word := range reproduce.Words {
		if counts[word] > 0 {
			texts = append(texts, fmt.Sprintf("%d %s", counts[word], word))
		}
	}
	return strings.Join(texts, ", ")
}

func firstDifferentStep(steps []*reproduce.Step) int {
	return slices.IndexFunc(steps, func(s *reproduce.Step) bool { return s.Different > 0 })
}

func (r *reproduction) saySteps(steps []*reproduce.Step) {
	const most = 100
	first := firstDifferentStep(steps)
	r.say("")
	for i, s := range steps {
		counts := fmt.Sprintf("%d of %s ran", s.Ran(), study.Count(s.Jobs, "job"))
		if s.Jobs > 1 && s.Ran() > s.Identical {
			counts += ": " + verdictCounts(map[reproduce.Word]int{
				reproduce.Identical: s.Identical, reproduce.SameData: s.SameData, reproduce.WithinTolerance: s.WithinTolerance,
				reproduce.Different: s.Different, reproduce.NotCompared: s.NotCompared,
			})
		}
		line := fmt.Sprintf("Step %d, %s: %s", i+1, s.Title, s.Word)
		if s.Jobs > 1 {
			line += " (" + counts + ")"
		}
		r.say("%s", line)
		r.sayFilesOf(s)
		r.saySome("  ", most, s.Notes)
		r.saySome("  not run: ", most, s.Obstacles)
		if i == first {
			r.saySome("  ", most, s.Circumstances)
		}
	}
	r.saySome("Not reproduced: ", most, r.run.Crate.Gaps)
}

func (r *reproduction) sayFilesOf(s *reproduce.Step) {
	const most = 10
	if len(s.Files) > s.FileCounts[s.Word] {
		r.say("  %s: %s", study.Count(len(s.Files), "file"), verdictCounts(s.FileCounts))
	}
	if s.Word == reproduce.SameData || s.Word == reproduce.NotCompared {
		r.say("  %s", s.Example)
	}
	r.saySome("  ", 3, s.Failures)

	var lines []string
	files := s.FiguresFirst()
	for _, word := range []reproduce.Word{reproduce.Different, reproduce.NotCompared, reproduce.WithinTolerance} {
		for _, f := range files {
			if f.Word == word {
				lines = append(lines, verdictLine(f))
			}
		}
	}
	r.saySome("  ", most, lines)
	if len(lines) > most && s.Largest != "" {
		r.say("  largest difference of numbers: %s", s.Largest)
	}
}

// sayTolerance says what --tolerance has accepted, or would accept. It returns the largest accepted difference.
func (r *reproduction) sayTolerance() float64 {
	const rounding = 1e-5 // of a few operations with 32 bits
	var accepted, tiny []float64
	for _, s := range r.run.Steps {
		for _, f := range s.Files {
			if f.Word == reproduce.WithinTolerance {
				accepted = append(accepted, f.Relative)
			} else if f.Relative > 0 && f.Relative < rounding {
				tiny = append(tiny, f.Relative)
			}
		}
	}

	if len(tiny) > 0 {
		enough := math.Pow10(int(math.Floor(math.Log10(slices.Max(tiny)))) + 1)
		r.say("In %s, only the last digits of numbers differ, which can happen on a different CPU.", study.Count(len(tiny), "file"))
		r.say("To accept that, repeat the command with --tolerance %g. The jobs do not run again.", enough)
	}
	if len(accepted) == 0 {
		return 0
	}
	largest := slices.Max(accepted)
	r.say("--tolerance %g has accepted %s. The largest relative difference is %.3g.",
		r.run.Tolerance, study.Count(len(accepted), "file"), largest)
	return largest
}

// status returns nil if all subjects are the same, and nothing puts that in doubt. Other files may differ.
func (r *reproduction) status(subjects []reproduce.SubjectVerdict) error {
	var isDifferent, isUncompared, usesCopy, hasFailed, hasObstacles bool
	for _, s := range subjects {
		isDifferent = isDifferent || s.Word == reproduce.Different
		isUncompared = isUncompared || !s.Word.IsSame()
		usesCopy = usesCopy || s.AuthorsCopy != ""
	}
	steps := r.run.Steps
	for _, s := range steps {
		hasFailed = hasFailed || len(s.Failures) > 0
		hasObstacles = hasObstacles || len(s.Obstacles) > 0
	}

	summary := ofStranger(subjectsSummary(subjects))
	first := firstDifferentStep(steps)
	if first >= 0 {
		summary += fmt.Sprintf("; the first step that differs is %d, the %s", first+1, ofStranger(steps[first].Title))
	}
	switch {
	case isDifferent || hasFailed:
		return errors.New(summary)
	case len(r.run.Crate.Gaps) > 0:
		summary += "; the crate lacks a step"
	case hasObstacles:
		summary += "; not all jobs could run"
	case isUncompared: // the summary says so
	case usesCopy && first >= 0: // the copy can have kept the difference from the subject
	default:
		return nil
	}
	return &statusError{status: exitIncomplete, message: summary}
}

// subjectsSummary returns a text such as "a.pdf is different; b.pdf, c.pdf are the same".
func subjectsSummary(subjects []reproduce.SubjectVerdict) string {
	var states []string
	names := map[string][]string{}
	for _, s := range subjects {
		state := subjectState(s)
		if names[state] == nil {
			states = append(states, state)
		}
		name := s.Title()
		if s.IsStep {
			name = "the output of the " + name
		}
		if !s.IsStep || !slices.Contains(names[state], name) { // a sweep can have several parts
			names[state] = append(names[state], name)
		}
	}

	var texts []string
	for _, state := range states {
		verb := " is "
		if len(names[state]) > 1 {
			verb = " are "
		}
		texts = append(texts, project.Some(names[state])+verb+state)
	}
	return strings.Join(texts, "; ")
}

func subjectState(s reproduce.SubjectVerdict) string {
	state := "the same"
	switch {
	case s.Word == reproduce.Different:
		return "different"
	case s.Word == reproduce.Failed || s.Word == reproduce.NotRun:
		return "not reproduced"
	case !s.Word.IsSame():
		return "not compared"
	case s.Word == reproduce.WithinTolerance:
		state += " within the tolerance"
	}

	if s.IsStep && s.Reason != "" {
		state += " (" + s.Reason + ")"
	}
	if s.AuthorsCopy != "" {
		state += ", but made from the author's copy of a file"
	}
	return state
}
