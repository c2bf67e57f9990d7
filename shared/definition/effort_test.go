package definition

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/shared/config"
	"consort/shared/testenv"
)

// TestEffortIsLimited: without these limits, checking a definition of 1 MiB can take minutes.
func TestEffortIsLimited(t *testing.T) {
	const head = "format = 1\nname = 'a'\nversion = '1'\ntitle = 'A'\n"
	template := make([]byte, maxTemplates+1)
	for want, text := range map[string]string{
		"keys and values":      "files = [" + strings.Repeat("'a',", 40_000) + "]",
		"a key is longer":      strings.Repeat("a", 2000) + " = 1",
		"a list has more":      "output = [" + strings.Repeat("{},", 3000) + "]",
		"output[0].name":       "output = [" + strings.Repeat("{},", 900) + "]",
		"10000 placeholders":   "run.command = ['" + strings.Repeat("{script}", 10_001) + "']",
		"too many repetitions": "parameter = [{ name = 'p', pattern = '" + strings.Repeat(".{1000}", 201) + "' }]",
		"templates together":   "files = ['t']\nconfig = [{ file = 'c', template = 't' }]",
	} {
		_, err := FromFiles(map[string][]byte{MainFile: []byte(head + text), "t": template})
		if err == nil || !strings.Contains(err.Error(), want) || len(config.List(err)) > maxProblems {
			t.Errorf("want %q: %.300v", want, err)
		}
	}
}

func TestReasonsAreShort(t *testing.T) {
	p := &Parameter{Name: "o", Type: String, Multiplicity: Multiplicity{Min: 1, Max: 1}}
	for i := range 50 {
		p.Options = append(p.Options, Option{Value: fmt.Sprint(i, strings.Repeat("<", 15_000))})
	}
	_, problems := (&Definition{Format: Format}).CheckOne(p, []string{"z"})
	if len(problems) != 1 || len(problems[0].Why) > maxWhy+len("…") {
		t.Errorf("got %d problems with %d bytes, want one short one", len(problems), len(fmt.Sprint(problems)))
	}
}

func TestManyWrongValuesAreCheap(t *testing.T) {
	var options []string
	for i := range 300 {
		options = append(options, fmt.Sprintf("{ value = %d.5 }", i))
	}
	d := mustParse(t, with(`
[[parameter]]
name = "o"
type = "double"
multiplicity = "*"
options = [`+strings.Join(options, ",")+`]
[[parameter]]
name = "p"
multiplicity = "*"
pattern = '\pL+'
[[input]]
name = "in"
file = "in/"
multiplicity = "*"
`))
	many := func(text string) []string { return slices.Repeat([]string{text}, 5000) }
	unknown, unknownInputs := map[string][]string{}, map[string][]Reference{}
	for i := range 1000 {
		unknown[fmt.Sprint("x", i)], unknownInputs[fmt.Sprint("x", i)] = nil, nil
	}
	expect := func(want string, problems []Problem) {
		t.Helper()
		if got := fmt.Sprint(problems); len(problems) > maxWrong+1 || !strings.Contains(got, want) {
			t.Errorf("got %d problems, want a few with %q: %.500s", len(problems), want, got)
		}
	}
	testenv.CheckAllocations(t, 3<<20, func() {
		_, problems := d.Check(map[string][]string{"o": many("7"), "p": many("right")}, false)
		expect("49.5, and 250 more", problems)
		expect("o: and 4990 more values", problems)
		_, problems = d.Check(unknown, false)
		expect("and 990 more unknown names", problems)
		_, problems = d.CheckInputs(unknownInputs, false)
		expect("and 990 more unknown names", problems)
		_, problems = d.CheckInputs(map[string][]Reference{"in": slices.Repeat([]Reference{{Kind: FromJob}}, 5000)}, false)
		expect("in: and 4990 more values", problems)
		_, problems = d.Resources(map[string][]string{ResourcePrefix + "cores": many("1")})
		expect("must be given only once", problems)
	})
}

func TestPatternsAreCountedFirst(t *testing.T) {
	files := func(count int, pattern string) map[string]File {
		var tables string
		for i := range count {
			tables += fmt.Sprintf("[[parameter]]\nname = 'p%d'\npattern = '%s'\n", i, pattern)
		}
		return NewFiles(map[string][]byte{MainFile: []byte(with(tables))})
	}
	for pattern, want := range map[string]string{
		"(?:" + strings.Repeat("a", 1900) + "){1000}": "too many repetitions",
		"(?i)" + strings.Repeat(`[B-\x{1e942}]`, 100): "Unicode classes",
	} {
		testenv.CheckAllocations(t, 2<<20, func() {
			if _, err := FromUnpublished(files(1, pattern)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%.20s: got %v, want %q", pattern, err, want)
			}
		})
	}

	classes := files(10, strings.Repeat(`\pZ`, 330))
	if _, err := FromUnpublished(classes); err == nil || !strings.Contains(err.Error(), "more than 3000 Unicode classes") {
		t.Errorf("a new definition: got %v, want a refusal of its classes", err)
	}
	if _, err := FromSources(classes); err != nil {
		t.Errorf("a published definition must still load: %v", err)
	}
}
