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

// Summary makes userapi.StepFacts, whatever the order of the jobs. The zero value is ready.
//
// The notation of Fixed and Varied is a stored format: servers send it, crates keep it, and a check
// compares it with the records. To show these facts in other words, change Lines.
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
		case c.jobs < f.Jobs && c.jobs == 1:
			f.Varied = append(f.Varied, text+" in 1 row")
		case c.jobs < f.Jobs:
			f.Varied = append(f.Varied, fmt.Sprintf("%s in %d rows", text, c.jobs))
		case len(c.distinct) > 1:
			f.Varied = append(f.Varied, text)
		default:
			f.Fixed = append(f.Fixed, text)
		}
	}
	return f
}

// SplitRef returns the name of a code as users know it, and its version.
func SplitRef(ref string) (name, version string) {
	name, version, _ = strings.Cut(ref, "@")
	return ids.ShortName(name), version
}

// StepName returns the name of a sweep, or of the code of a job. The paths in a crate contain it.
func StepName(s *userapi.Step) string {
	name := s.ID
	for ref := range s.Codes {
		name, _ = SplitRef(ref)
	}
	return cmp.Or(s.Sweep, name)
}
