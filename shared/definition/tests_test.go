package definition

import (
	"reflect"
	"strings"
	"testing"
)

func withTest(keys string) (*Definition, error) {
	return Parse(MainFile, []byte(`format = 2
name = "fit"
version = "1"
title = "Fit"
files = ["data/lc.csv"]
run.command = ["true"]
parameter = [{ name = "n", type = "double", default = 1, max = 9 }, { name = "at", type = "double", arraysize = "2", required = false }]
input = [{ name = "curve", multiplicity = "*" }]
output = [{ name = "answer", main = true, file = "answer.txt", values = true }]
[[test]]
`+keys), "data/lc.csv")
}

func TestTestIsRead(t *testing.T) {
	d, err := withTest(`values = { n = 0.12345678901234567890, at = [1, 2.5] }
inputs.curve = ["data/lc.csv", "https://archive.example/b.csv"]`)
	if err != nil {
		t.Fatal(err)
	}
	want := []Test{{
		Name: "test-1", Duration: d.Duration.Default, Files: []TestFile{{"curve", "data/lc.csv"}},
		Values: map[string][]string{"n": {"0.12345678901234567890"}, "at": {"1 2.5"}, "curve": {"https://archive.example/b.csv"}},
	}}
	if !reflect.DeepEqual(d.Tests, want) {
		t.Errorf("got %+v, want %+v", d.Tests, want)
	}
}

func TestWrongTests(t *testing.T) {
	for keys, want := range map[string]string{
		"values.n = 10":                             ":11: test[0].values: n",
		"values.m = 1":                              ":11: test[0].values.m: unknown parameter",
		"values.curve = 'data/lc.csv'":              "is an input",
		"values.resource_nodes = 5":                 "resource_nodes",
		"inputs.curve = 'other.csv'":                `:11: test[0].inputs.curve: "other.csv" is neither a URL nor a file`,
		"inputs.flat = 'data/lc.csv'":               "unknown input",
		"duration = '2d'":                           ":11: test[0].duration: must not exceed duration.max",
		"name = 'a'\n[[test]]\nname = 'a'":          `:13: test[1].name: "a" is a duplicate`,
		"expected.p = 1":                            ":11: test[0].expected",
		"expect.p = { tolerance = 1 }":              "test[0].expect.p.value: must be a number",
		"expect.p = { value = 1, tolerance = -1 }":  "test[0].expect.p.tolerance",
		"expect.p = { value = 1, tolerance = 'x' }": "test[0].expect.p.tolerance",
		"expect.p = { value = '1', tolerance = 1 }": "without quotes",
		"expect.p = { value = 1, error = 1 }":       "unknown key",
		"expect.p = nan":                            "finite",
		strings.Repeat("[[test]]\n", MaxTests):      "at most 10 tests",
	} {
		if _, err := withTest(keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

func TestDifferences(t *testing.T) {
	for _, c := range []struct{ expect, returned, want string }{
		{"{ value = 1, tolerance = 0.1 }", "1.1", ""},
		{"{ value = 1, tolerance = 0.1 }", "0.89", "p is 0.89, but the author expects 1 ± 0.1"},
		{"{ value = -200, tolerance = '1 %' }", "-2.02e2", ""},
		{"{ value = -200, tolerance = '1%' }", "-202.1", "p is -202.1, but the author expects -200 ± 1%"},
		{"{ value = 0, tolerance = 1e-9 }", "NaN", "p is NaN, but the author expects 0 ± 1e-9"},
		{"3", "3.0", ""},
		{"9007199254740993", "9007199254740992", "p is 9007199254740992, but the author expects 9007199254740993"},
		{"3", "1e999999999", "p is 1e999999999, but the author expects 3"},
		{"3", "", "p is missing, but the author expects 3"},
		{"true", "true", ""},
		{"'Vega'", "vega", "p is vega, but the author expects Vega"},
	} {
		d, err := withTest("expect.p = " + c.expect)
		if err != nil {
			t.Fatal(err)
		}
		if got := d.Tests[0].Differences(map[string]string{"p": c.returned, "other": "1"}); got != c.want {
			t.Errorf("%s and %q: got %q, want %q", c.expect, c.returned, got, c.want)
		}
	}
}
