// Package study has what coordinators and clients compute from the records of the jobs behind a result.
//
//	summary.go  the jobs of a step in a few lines
//	cite.go     a paragraph and BibTeX entries for a paper
//	inputs.go   how the results of jobs become the inputs of others
//	keys.go     what must not be published
//	table.go    the table of a sweep as such an input
package study

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"consort/shared/ids"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// Limits of a study.
const MaxJobs, MaxSteps = 250_000, 5000

// Summary makes userapi.StepFacts, whatever the order of the jobs. The check of a crate makes them again, so their
// texts must stay as they are. The zero value is ready.
type Summary struct {
	facts   userapi.StepFacts
	columns map[string]*column
	sites   map[string]bool
}

// column has the values of one parameter or input.
type column struct {
	jobs     int
	distinct map[uint64]bool
	first    []string // by compareValues
	last     string
}

const shownValues = 4

var seed = maphash.MakeSeed()

// Add adds a job.
func (s *Summary) Add(j *userapi.JobRecord) {
	if s.facts.Jobs++; s.columns == nil {
		s.facts.Codes, s.columns, s.sites = map[string]int{}, map[string]*column{}, map[string]bool{}
	}
	s.facts.Codes[j.Code]++
	if j.Site != "" {
		s.sites[j.Site] = true
	}
	if j.Ended.After(s.facts.Ended) {
		s.facts.Ended = j.Ended
	}
	texts := map[string][]string{}
	for _, p := range slices.Concat(j.Values, j.Defaults) {
		if texts[p.Name] = p.Values; p.Secret {
			texts[p.Name] = []string{"(secret)"}
		}
	}
	for _, in := range j.Inputs {
		if text := fmt.Sprintf("%s (sha256 %.12s)", in.FileName, in.SHA256); in.From == nil {
			if in.SHA256 == "" {
				text = "(not known)"
			}
			texts[in.Name] = append(texts[in.Name], cmp.Or(in.URL, text))
		}
	}
	for name, values := range texts {
		if s.columns[name] == nil {
			s.columns[name] = &column{distinct: map[uint64]bool{}}
		}
		s.columns[name].add(strings.Join(values, ", "))
	}
}

func (c *column) add(value string) {
	key := maphash.String(seed, value)
	if c.jobs++; c.distinct[key] {
		return
	}
	c.distinct[key], value = true, usertext.Shorten(value, 120)
	if c.first == nil || compareValues(value, c.last) > 0 {
		c.last = value
	}
	at, _ := slices.BinarySearchFunc(c.first, value, compareValues)
	c.first = slices.Insert(c.first, at, value)[:min(len(c.distinct), shownValues)]
}

// compareValues puts numbers in their order, after all texts.
func compareValues(a, b string) int {
	number := func(text string) float64 {
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return n
		}
		return math.NaN()
	}
	return cmp.Or(cmp.Compare(number(a), number(b)), strings.Compare(a, b))
}

// Facts returns the summary so far.
func (s *Summary) Facts() userapi.StepFacts {
	f := s.facts
	f.Sites = slices.Sorted(maps.Keys(s.sites))
	for _, name := range slices.Sorted(maps.Keys(s.columns)) {
		c := s.columns[name]
		text := name + " = " + strings.Join(c.first, ", ")
		if len(c.distinct) > shownValues {
			text = fmt.Sprintf("%s = %s to %s (%d values)", name, c.first[0], c.last, len(c.distinct))
		}
		switch {
		case c.jobs < f.Jobs:
			f.Varied = append(f.Varied, text+" in "+Count(c.jobs, "row"))
		case len(c.distinct) > 1:
			f.Varied = append(f.Varied, text)
		default:
			f.Fixed = append(f.Fixed, text)
		}
	}
	return f
}

// Count returns, for example, "1 row" or "2 rows".
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// SplitRef returns the name of a code as users know it, and its version.
func SplitRef(ref string) (name, version string) {
	name, version, _ = strings.Cut(ref, "@")
	return ids.ShortName(name), version
}

// CodeName returns name and version for people.
func CodeName(ref string) string {
	name, version := SplitRef(ref)
	return name + " " + version
}

// StepName returns the name of a sweep, or of the code of a job.
func StepName(s *userapi.Step) string {
	name := s.ID
	for ref := range s.Codes {
		name, _ = SplitRef(ref)
	}
	return cmp.Or(s.Sweep, name)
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

// Lines describes a step, without the steps that it uses. They are on the page of a crate; see Summary.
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
	if s.Sweep != "" {
		add("rows", fmt.Sprintf("%d of %d", s.Rows-s.Unused, s.Rows))
		missing := strings.Join(s.Missing, ", ")
		if more := s.Unused - len(s.Missing); more > 0 {
			missing += fmt.Sprintf(" and %d more", more)
		}
		add("missing", missing)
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
