package definition

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"consort/shared/config"
	"consort/shared/testenv"
)

// valuesCode has a parameter of each kind.
func valuesCode(t testing.TB, format int) *Definition {
	return mustParse(t, fmt.Sprintf(`
format = %d
name = "values"
version = "1"
title = "Values"
files = ["c.in"]
config = [{ file = "c.yaml", template = "c.in", style = "yaml" }]
resources = { memory = { default = "256 MiB", max = "8 GiB" } }
parameter = [
  { name = "x", type = "double", required = false, unit = "deg" },
  { name = "f", type = "float", required = false },
  { name = "part", type = "float", required = false, max = 0.123456789 },
  { name = "size", type = "float", required = false, options = [{ value = 1000000 }, { value = 0.1 }] },
  { name = "n", type = "int", required = false },
  { name = "flag", type = "boolean", required = false },
  { name = "band", required = false, options = [{ value = "V" }, { value = "Ks" }, { value = " " }] },
  { name = "name", required = false, pattern = "[A-Z0-9 +-]+" },
  { name = "text", required = false },
  { name = "link", type = "uri", required = false },
  { name = "ra", xtype = "hms", required = false },
  { name = "dec", xtype = "dms", required = false },
  { name = "start", xtype = "timestamp", required = false },
  { name = "id", xtype = "uuid", required = false },
  { name = "pos", type = "double", arraysize = "2", xtype = "point", unit = "deg", required = false },
  { name = "pixel", type = "double", arraysize = "2", xtype = "point", unit = "pix", required = false },
  { name = "cone", type = "double", arraysize = "3", xtype = "circle", required = false },
  { name = "area", type = "double", arraysize = "*", xtype = "polygon", required = false },
  { name = "range", type = "double", arraysize = "2", xtype = "interval", required = false },
  { name = "list", type = "double", arraysize = "*", required = false },
]
run = { command = ["code", ["{param.x}"], ["--dec", "{param.dec}"], ["--pos", "{param.pos}"]] }
`, format)+minimalOutput)
}

func checkOne(d *Definition, name, text string) (Values, string) {
	values, problems := d.Check(map[string][]string{name: {text}}, false)
	if len(problems) > 0 {
		return values, "!" + problems[0].Why
	}
	got, _ := values.Get(name)
	return values, strings.Join(got, "|")
}

// typedValues has what is stored for a text. After "!" is a part of the refusal. After "?" is one of a refusal that is
// only a warning in format 1.
var typedValues = []struct {
	name, text, want string
}{
	{"f", "59000.123456", "59000.123456"},
	{"f", "0.1", "0.1"},
	{"f", "1e39", "!fits into 32 bits"},
	{"x", "2460000.5", "2460000.5"},
	{"x", "0.00001", "1e-05"},
	{"x", "3.5e-12", "3.5e-12"},
	{"x", "−5.4", "-5.4"},
	{"x", "1D-3", "0.001"},
	{"x", "1.5 deg", "1.5"},
	{"x", "1.5°", "1.5"},
	{"x", "12.°5", "12.5"},
	{"x", "12°.5", "12.5"},
	{"range", "0.3–30", "0.3 30"},
	{"x", "1.5 rad", `!in deg, not in "rad"`},
	{"x", "1,5", "!point instead of a comma"},
	{"x", "-05:23:28", "!decimal degrees"},
	{"x", "inf", "!finite"},
	{"part", "0.12345679", "0.123456789"}, // the limit as the first release showed it
	{"part", "0.1235", "!at most 0.123456789"},
	{"size", "1e+06", "1000000"},
	{"size", "0.10", "0.1"},
	{"n", "1e6", "1000000"},
	{"n", "1.5", "!whole number"},
	{"flag", "yes", "true"},
	{"flag", "off", "false"},
	{"band", "V ", "V"},
	{"band", " ", " "},
	{"name", " PSR J0437−4715\u00a0", "PSR J0437-4715"},
	{"text", " −5 ", " −5 "},
	{"link", " https://example.org/M 31 ", "https://example.org/M%2031"},
	{"ra", "05\u00a035\u00a017.3", "05:35:17.3"},
	{"ra", "25:99:99", "?below 60"},
	{"ra", "banana", "?such as 05:35:17.3"},
	{"dec", "-05:23:28", "-05:23:28"},
	{"dec", "−05:23:28", "-05:23:28"},
	{"dec", "+05:23:28", "+05:23:28"},
	{"start", "31/01/2026", "?2026-01-31T12:00:00"},
	{"start", "61071.5", "?2026-01-31T12:00:00"},
	{"start", "2026-02-30", "?valid date"},
	{"start", "2026-01-31 12:00:00+01:00", "2026-01-31T11:00:00"},
	{"id", "42", "?UUID"},
	{"pos", "22.01 183.63", "?latitude from -90 to 90"},
	{"pos", "-1 0", "?longitude from 0 to 360"},
	{"pos", "83.63, 22.01", "83.63 22.01"},
	{"pos", "(83.63°,−22.01°)", "83.63 -22.01"},
	{"pos", "83.63 22.01 deg", "83.63 22.01"},
	{"pos", "83,63 22,01", "!decimal points, with spaces between"},
	{"pos", "05:35:17.3 -05:23:28", "!decimal degrees"},
	{"pixel", "1024 2048", "1024 2048"},
	{"cone", "10 20 0.5", "10 20 0.5"},
	{"cone", "10 20 0", "?radius"},
	{"area", "1 1 2 2", "?three pairs"},
	{"area", "1 1 2 2 3 91", "?latitude"},
	{"range", "1 +Inf", "1 +Inf"},
	{"range", "[-inf, 2]", "-Inf 2"},
	{"range", "2 1", "?lower limit first"},
	{"list", "1,2,3", "1 2 3"},
	{"list", "1.5×10⁻³; 2", "0.0015 2"},
	{"list", "1,,3", "!between two separators"},
	{"list", "1,5", "!decimal points, with spaces between"},
}

func TestTypedValues(t *testing.T) {
	for format := 1; format <= Format; format++ {
		d := valuesCode(t, format)
		for _, c := range typedValues {
			values, got := checkOne(d, c.name, c.text)
			doubts := d.Doubts(values)
			switch mark, words := c.want[:1], c.want[1:]; {
			case mark == "?" && format == 1:
				if got != c.text || len(doubts) != 1 || !strings.Contains(doubts[0].Why, words) {
					t.Errorf("format 1, %s=%q: got %q, %v; want it unchanged, and the warning %q", c.name, c.text, got, doubts, words)
				}
			case mark == "?" || mark == "!":
				if !strings.HasPrefix(got, "!") || !strings.Contains(got, words) {
					t.Errorf("format %d, %s=%q: got %q, want a refusal with %q", format, c.name, c.text, got, words)
				}
			case got != c.want || len(doubts) > 0:
				t.Errorf("format %d, %s=%q: got %q, %v; want %q", format, c.name, c.text, got, doubts, c.want)
			}
			if _, err := d.Argv(ArgvContext{Values: values}); err != nil && got[0] != '!' {
				t.Errorf("%s=%q: want an argument, got %v", c.name, c.text, err)
			}
		}
	}
}

// TestFormat1KeepsWhatCodesGot: a published code may split its value at blanks, and a repeated job must get the same text.
func TestFormat1KeepsWhatCodesGot(t *testing.T) {
	old, now := valuesCode(t, 1), valuesCode(t, 2)
	for _, c := range []struct{ name, text, first, standard string }{
		{"ra", "5 35 17", "5 35 17", "5:35:17"},
		{"start", "2026-01-31 12:00", "2026-01-31 12:00", "2026-01-31T12:00:00"},
		{"name", "M 31 ", "M 31 ", "M 31"},
		{"x", "2.46000125e+06", "2.46000125e+06", "2460001.25"},
		{"list", "1.5E6 2", "1.5e+06 2", "1500000 2"},
	} {
		values, got := checkOne(old, c.name, c.text)
		warns := len(old.Doubts(values)) > 0
		if got != c.first || warns != (old.Parameter(c.name).XType != "") {
			t.Errorf("format 1, %q: got %q, %v; want %q, and a warning for an xtype", c.text, got, warns, c.first)
		}
		if _, got := checkOne(now, c.name, c.text); got != c.standard {
			t.Errorf("format 2, %q: got %q, want %q", c.text, got, c.standard)
		}
	}
}

func TestOnlyDeclinationsMayBeginAnArgumentWithMinus(t *testing.T) {
	if _, got := checkOne(valuesCode(t, 1), "dec", "--help"); !strings.Contains(got, `must not begin with "-"`) {
		t.Errorf("got %q, want a refusal", got)
	}
}

// FuzzTypedValues checks that a stored value can be pasted back, and that a site passes it on unchanged.
func FuzzTypedValues(f *testing.F) {
	for _, c := range typedValues {
		f.Add(c.name, c.text)
	}
	codes := []*Definition{valuesCode(f, 1), valuesCode(f, 2)}
	f.Fuzz(func(t *testing.T, name, text string) {
		for _, d := range codes {
			values, problems := d.Check(map[string][]string{name: {text}}, false)
			if len(problems) > 0 {
				continue
			}
			for _, check := range []func(map[string][]string, bool) (Values, []Problem){d.Check, d.CheckStored} {
				if again, problems := check(values.Map(), false); fmt.Sprint(again.Map()) != fmt.Sprint(values.Map()) {
					t.Errorf("got %q and then %q, %v; want the same", values.Map(), again.Map(), problems)
				}
			}
		}
	})
}

func TestSitesKeepStoredValues(t *testing.T) {
	d := valuesCode(t, 1)
	stored := map[string][]string{
		"x": {"2.4600005e+06"}, "size": {"1e+06"}, "part": {"0.12345679"}, "ra": {"banana"}, "pos": {"-1 1e+06"},
		"name": {"M 31 "}, "start": {"2026-01-31 12:00"},
	}
	if got, problems := d.CheckStored(stored, false); fmt.Sprint(got.Map()) != fmt.Sprint(stored) {
		t.Errorf("got %q, %v; want %q", got.Map(), problems, stored)
	}
	for name, text := range map[string]string{"x": "1; rm", "band": "V ", "name": "$(id)", "part": "1", "link": "a:b c"} {
		if _, problems := d.CheckStored(map[string][]string{name: {text}}, false); len(problems) == 0 {
			t.Errorf("%s=%q: want a refusal", name, text)
		}
	}
}

func TestCheckedTextCanGoIntoAConfigurationFile(t *testing.T) {
	for format := 1; format <= 2; format++ {
		d, l := valuesCode(t, format), lint{where: new(config.Positions)}
		l.checkTemplate("config", d, d.Config[0], []byte("{param.dec}"))
		_, problems := d.CheckStored(map[string][]string{"dec": {"1\nmore = 2"}}, false)
		if isChecked := format == 2; isChecked != (len(l.errs) == 0) || isChecked != (len(problems) > 0) {
			t.Errorf("format %d: got %v and %v; want the template only where the site checks the xtype", format, l.errs, problems)
		}
	}
}

func TestFirstSpellingKeepsTheNumber(t *testing.T) {
	d := valuesCode(t, 1)
	rapid.Check(t, func(t *rapid.T) {
		name, text := rapid.SampledFrom([]string{"x", "f"}).Draw(t, "name"), fmt.Sprint(rapid.Float32().Draw(t, "n"))
		values, _ := checkOne(d, name, text)
		stored, _ := values.Get(name)
		if first := d.Parameter(name).InFirstSpelling(stored); len(first) != 1 || first[0] != text {
			t.Fatalf("got %q for %q, want %q", first, stored, text)
		}
	})
}

func TestDefaultsKeepTheirDigits(t *testing.T) {
	d := mustParse(t, with(`
[[parameter]]
name = "jd"
type = "double"
default = 2_460_000.123456789012
max = 3e6
[[parameter]]
name = "mjd"
type = "float"
default = 59000.123456
`))
	old := d.WithFirstSpelling()
	for _, c := range []struct {
		d    *Definition
		want string
	}{
		{d, "map[jd:[2460000.123456789012] mjd:[59000.123456]] 3000000"},
		{old, "map[jd:[2.460000123456789e+06] mjd:[59000.125]] 3e+06"},
	} {
		values, _ := c.d.Check(nil, true)
		if got := fmt.Sprint(values.Map(), " ", c.d.Parameters[0].Max); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
	if _, got := checkOne(old, "jd", "2460000.123456789"); got != old.Parameters[0].Default[0] {
		t.Errorf("the default, typed: got %s, want its spelling", got)
	}
}

func TestSplitArray(t *testing.T) {
	d := mustParse(t, minimal+`run = { command = ["x", "--energy", "{param.e}"] }
parameter = [{ name = "e", type = "double", arraysize = "2", split = true, default = [-0.3, 30] }]`+minimalOutput)
	values, _ := d.Check(nil, true)
	if argv, err := d.Argv(ArgvContext{Values: values}); fmt.Sprintf("%q", argv) != `["x" "--energy" "-0.3" "30"]` {
		t.Errorf("got %q, %v; want an argument for each number", argv, err)
	}
}

func render(t *testing.T, format int, style Style, template string, given map[string][]string) string {
	t.Helper()
	d := valuesCode(t, format)
	values, problems := d.Check(given, false)
	text, err := d.RenderConfig(ConfigFile{Style: style}, []byte(template), ArgvContext{Values: values})
	if err != nil || len(problems) > 0 {
		t.Fatal(err, problems)
	}
	return string(text)
}

var realNumbers = map[string][]string{"list": {"1e-12 0.00001 1e6 3e20 2 -3.5e-12"}, "range": {"-inf inf"}}

func TestRealNumbersInConfigurationFiles(t *testing.T) {
	for _, c := range []struct {
		format int
		style  Style
		want   string
	}{
		{1, YAML, "[1.0e-12, 1.0e-05, 1.0e+06, 3.0e+20, 2, -3.5e-12] [-.inf, .inf]"},
		{2, JSON, "[1.0e-12, 1.0e-05, 1000000.0, 3.0e+20, 2.0, -3.5e-12] [-1.0e+999, 1.0e+999]"},
		{1, Plain, "1e-12 1e-05 1e+06 3e+20 2 -3.5e-12 -Inf +Inf"},
		{2, Plain, "1.0e-12 1.0e-05 1000000.0 3.0e+20 2.0 -3.5e-12 -Inf +Inf"},
	} {
		if got := render(t, c.format, c.style, "{param.list} {param.range}", realNumbers); got != c.want {
			t.Errorf("format %d, %s: got %s, want %s", c.format, c.style, got, c.want)
		}
	}
}

func TestPythonAndFortranReadTheNumbers(t *testing.T) {
	programs := testenv.Need(t, "/usr/bin/python3", "gfortran")
	run := func(input string, argv ...string) string {
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", argv, err, out)
		}
		return strings.Join(strings.Fields(string(out)), " ")
	}

	for style, load := range map[Style]string{YAML: "yaml.safe_load", JSON: "json.load"} {
		got := run(render(t, 2, style, "[{param.list}, {param.range}]", realNumbers),
			programs[0], "-c", "import json, sys, yaml; print("+load+"(sys.stdin))")
		if want := "[[1e-12, 1e-05, 1000000.0, 3e+20, 2.0, -3.5e-12], [-inf, inf]]"; got != want {
			t.Errorf("%s: got %s, want %s", load, got, want)
		}
	}

	dir := t.TempDir()
	const source = "real(8) :: a(6), r(2), x\nnamelist /n/ a, r\nread (*, '(F20.5)') x\nread (*, nml=n)\n" +
		"print '(9ES11.1)', x, a, r\nend\n"
	if err := os.WriteFile(filepath.Join(dir, "n.f90"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	run("", programs[1], "-o", filepath.Join(dir, "n"), filepath.Join(dir, "n.f90"))
	input := render(t, 2, Plain, "{param.x}\n", map[string][]string{"x": {"1e-5"}}) +
		render(t, 2, Namelist, "&n a = {param.list}, r = {param.range} /\n", realNumbers)
	want := "1.0E-05 1.0E-12 1.0E-05 1.0E+06 3.0E+20 2.0E+00 -3.5E-12 -Infinity Infinity"
	if got := run(input, filepath.Join(dir, "n")); got != want {
		t.Errorf("Fortran: got %s, want %s", got, want)
	}
}
