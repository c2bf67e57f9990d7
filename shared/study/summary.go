// Package study has what coordinators and clients compute from the records of the jobs behind a result.
//
//	facts.go    the facts about a step, as crates store them
//	summary.go  these facts in a few lines for people
//	credit.go   the credit of a code in a stored crate
//	cite.go     a paragraph for a paper
//	software.go the scripts and dependencies in that paragraph
//	bibtex.go   BibTeX entries, with the authors of author.go
//	inputs.go   how the results of jobs become the inputs of others
//	groups.go   the files that scripts have read, stored once for all rows
//	keys.go     what must not be published
//	table.go    the table of a sweep as such an input
package study

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/userapi"
)

// Limits of a study.
const MaxJobs, MaxSteps = 250_000, 5000

// Count returns, for example, "1 row" or "2 rows".
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// CodeName returns name and version for people.
func CodeName(ref string) string {
	name, version := SplitRef(ref)
	return name + " " + version
}

// Title returns StepName with the kind of the step.
func Title(s *userapi.Step) string {
	if s.Sweep == "" {
		return "job of " + StepName(s)
	}
	return "sweep " + s.Sweep
}

// Line is one fact about a step.
type Line struct{ Topic, Text string }

// Lines describes a step, without the steps that it uses.
func Lines(study *userapi.Study, s *userapi.Step) (lines []Line) {
	add := func(topic string, texts ...string) {
		for _, text := range texts {
			if line := (Line{topic, text}); text != "" && !slices.Contains(lines[max(0, len(lines)-20):], line) {
				lines = append(lines, line)
			}
		}
	}
	units := map[string]string{}
	for _, code := range study.Codes {
		if rows := s.Codes[code.Ref]; rows > 0 {
			maps.Copy(units, code.Units)
			text := CodeName(code.Ref)
			if len(s.Codes) > 1 {
				text += " in " + Count(rows, "row")
			}
			add("code", text)
			add("command", code.Command)
		}
	}
	if s.Rows > 0 {
		add("rows", fmt.Sprintf("%d of %d", s.Rows-s.Unused, s.Rows))
		missing := strings.Join(s.Missing, ", ")
		if more := s.Unused - len(s.Missing); more > 0 && missing != "" {
			missing += fmt.Sprintf(" and %d more", more)
		}
		add("missing", missing)
	} else if s.Sweep != "" && s.Part == 0 { // the sweep is private, and only these rows are public
		add("rows", strconv.Itoa(s.Jobs))
	}
	if s.Part > 0 {
		add("part", fmt.Sprintf("%d, with %s; later rows of this sweep depend on earlier ones", s.Part, Count(s.Jobs, "row")))
	}
	if p := s.Project; p != nil {
		for _, git := range p.Commits {
			add("git commit", git.Text())
		}
		add("read", p.Read)
		add("may have read", p.MaybeRead)
	}
	for i, texts := range [][]string{s.Varied, s.Fixed} {
		for _, text := range texts {
			if name, _, _ := strings.Cut(text, " = "); units[name] != "" {
				text += " [" + units[name] + "]"
			}
			add([]string{"varied", "fixed"}[i], text)
		}
	}
	add("sites", strings.Join(s.Sites, ", "))
	return lines
}

// UnfinishedMaker ends the warning about inputs that come from a failed job.
const UnfinishedMaker = "a job that has not completed"
