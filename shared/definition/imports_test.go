package definition

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// withKeys returns a definition of a format with more keys. It has an output and a command unless the keys have them.
func withKeys(format int, keys string) (*Definition, error) {
	if !strings.Contains(keys, "output =") {
		keys += "\noutput = [{ name = 'out', main = true, file = 'out' }]"
	}
	if !strings.Contains(keys, "run.command") {
		keys += "\nrun.command = ['true']"
	}
	return Parse(MainFile, fmt.Appendf(nil, "format = %d\nname = 'a'\nversion = '1'\ntitle = 'A'\n%s", format, keys))
}

func mustHaveKeys(t *testing.T, keys string) *Definition {
	t.Helper()
	d, err := withKeys(Format, keys)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestKeysForImportedCodes(t *testing.T) {
	for _, keys := range []string{
		"parameter = [{ name = 'n', type = 'int', verbatim = true }]",
		"input = [{ name = 'i', from = ['id'], as_text = true }]",
		"input = [{ name = 'i', from = ['id'], url = 'https://a.example/{ID}/{ID}' }]",
		"input = [{ name = 'i', file = './', writable = true }]",
		"input = [{ name = 'i', writable = true }]\noutput = [{ name = 'i', main = true, name_from = 'i' }]",
		"parameter = [{ name = 'p', pattern = '.+' }]\n" +
			"output = [{ name = 'o', main = true, name_from = 'p', multiplicity = '*' }]",
		"run.command = ['echo', '{job.id}']",
	} {
		mustHaveKeys(t, keys)
		if _, err := withKeys(1, keys); err == nil {
			t.Errorf("%s: accepted in format 1", keys)
		}
	}

	for keys, want := range map[string]string{
		"parameter = [{ name = 'n', verbatim = true }]":                              ":5: parameter[0].verbatim: needs",
		"parameter = [{ name = 'n', type = 'int', verbatim = true, default = 'x' }]": ":5: parameter[0].default",
		"input = [{ name = 'i', as_text = true }]":                                   ":5: input[0].as_text: needs",
		"input = [{ name = 'i', file = './' }]":                                      ":5: input[0].file: placing an input directly in the working directory",
		"input = [{ name = 'i' }]\noutput = [{ name = 'o', name_from = 'i' }]":       ":6: output[0].name_from: input i must",
		"run.command = ['{job.label}']":                                              ":5: run.command[0]: must name the program",
		"run.environment.A = '{job.label}'":                                          ":5: run.environment.A",
		"opus.fields.a = 'b'":                                                        "opus.fields.a: is not declared",
		"opus.name = ''":                                                             ":5: opus.name: must be set",

		"parameter = [{ name = 'a' }, { name = 'b' }]\nopus.fields.a = 'b'": ":6: opus.fields.a: must be a name that is not empty and not already in use",
	} {
		if _, err := withKeys(Format, keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", keys, err, want)
		}
	}
}

func TestVerbatim(t *testing.T) {
	d := mustHaveKeys(t, `parameter = [
  { name = 'x', type = 'double', verbatim = true, default = 100.0, unit = 'keV', max = 1e7 },
  { name = 'n', type = 'int', verbatim = true, default = '007', options = [{ value = 7 }, { value = 8 }] },
  { name = 'b', type = 'boolean', verbatim = true, default = 'No' },
]
run.command = ['fit', '{param.x}', '{param.n}', '{param.b}', { when = 'b', arguments = ['-b'] }]`)
	for given, want := range map[[3]string][2]string{
		{}:                         {"100.0 007 No", "100 7 false"},
		{"100", " +8 ", "ON"}:      {"100 +8 ON -b", "100 8 true"},
		{"1000000.0", "7", "y"}:    {"1000000.0 7 y -b", "1000000 7 true"},
		{"3 keV", "08", ".false."}: {"3 08 .false.", "3 8 false"},
	} {
		values, problems := d.Check(map[string][]string{"x": {given[0]}, "n": {given[1]}, "b": {given[2]}}, true)
		values, atSite := d.CheckStored(values.Map(), true)
		ctx := ArgvContext{Values: values}
		if argv, _ := d.Argv(ctx); strings.Join(argv[1:], " ") != want[0] || problems != nil || atSite != nil {
			t.Errorf("%q: %q, %v, %v; want %s", given, argv, problems, atSite, want[0])
		}
		words := strings.Fields(want[1])
		params, _ := d.ParamsJSON(values)
		if got := strings.Join(strings.Fields(string(params)), ""); got != fmt.Sprintf(`{"x":%s,"n":%s,"b":%s}`,
			words[0], words[1], words[2]) {
			t.Errorf("%q: the JSON is %s, want %s", given, got, want[1])
		}
		for style, want := range map[Style]string{INI: strings.Fields(want[0])[1], JSON: words[1]} {
			if got, _ := d.RenderConfig(ConfigFile{Style: style}, []byte("{param.n}"), ctx); string(got) != want {
				t.Errorf("%q: %s has %s, want %s", given, style, got, want)
			}
		}
	}
	if _, problems := d.Check(map[string][]string{"x": {"2e7"}, "n": {"009"}, "b": {"maybe"}}, true); len(problems) != 3 {
		t.Errorf("want a problem for each value: %v", problems)
	}
	if yes, no := d.Parameter("b").BooleanWords(); yes != "Yes" || no != "No" {
		t.Errorf("a form sends %s and %s, want Yes and No", yes, no)
	}
}

func TestInputAsText(t *testing.T) {
	d := mustHaveKeys(t, "input = [{ name = 'ids', from = ['url', 'id'], as_text = true, multiplicity = '1..*' }]")
	text, file := ParseReference("1"), ParseReference("https://a.example/b")
	if values, _ := d.Check(map[string][]string{"IDS": {"1", "", " 2"}}, true); !slices.Equal(values.Map()["ids"], []string{"1  2"}) {
		t.Errorf("the values are %q, want one text", values.Map())
	}
	if values, _ := d.Check(map[string][]string{"ids": {file.Ref}}, true); len(values.Map()) > 0 {
		t.Errorf("a URL became the text %q", values.Map())
	}
	for _, c := range []struct {
		given           []Reference
		files, problems int
	}{{nil, 0, 1}, {[]Reference{text}, 0, 0}, {[]Reference{file}, 1, 0}, {[]Reference{file, text}, 0, 1}} {
		if files, problems := d.CheckInputs(map[string][]Reference{"ids": c.given}, true); len(files) != c.files ||
			len(problems) != c.problems {
			t.Errorf("%v: %v, %v; want %d files and %d problems", c.given, files, problems, c.files, c.problems)
		}
	}
}

func TestPatternFromParameter(t *testing.T) {
	d := mustHaveKeys(t, "parameter = [{ name = 'p', pattern = '.+' }]\n"+
		"output = [{ name = 'o', main = true, name_from = 'p', multiplicity = '*' }]")
	values, problems := d.Check(map[string][]string{"p": {"*.fits"}}, true)
	matches, err := d.MatchOutputs(WorkFolder{FS: fstest.MapFS{"a.fits": {}, "b.fits": {}, "c": {}}}, values)
	if problems != nil || err != nil || len(matches[0].Files) != 2 {
		t.Errorf("%v, %v, %v; want two files", matches, problems, err)
	}
	if _, problems := d.Check(map[string][]string{"p": {"../*"}}, true); problems == nil {
		t.Error("a pattern outside of the working folder is accepted")
	}
}
