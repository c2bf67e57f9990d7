package returned

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"consort/shared/definition"
	"consort/shared/testenv"
)

var declared = &definition.Definition{Outputs: []definition.Output{
	{Values: true, Described: []definition.ReturnedValue{{Name: "mass", Unit: "kg"}, {Name: "plate", Type: new("string")}}},
}}

func read(t *testing.T, files ...string) *Set {
	t.Helper()
	s := new(Set)
	for _, file := range files {
		if err := s.Read(declared, "fit", strings.NewReader(file)); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s *Set) summary() string {
	var all []string
	for _, v := range s.Values {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s=%s %s %s", v.Name, v.Text, v.Type, v.Unit)))
	}
	return strings.Join(all, ", ")
}

func manyValues(n int) string {
	var members []string
	for i := range n {
		members = append(members, fmt.Sprintf(`"v%d": 1`, i))
	}
	return "{" + strings.Join(members, ",") + "}"
}

const ecsv = "# %ECSV 1.0\n# ---\n# datatype:\n"

// The files are invented.
func TestRead(t *testing.T) {
	for _, c := range []struct{ file, values, note string }{
		{`{"z": 0.10, "n": 5853498713190525696, "ok": true, "s": "12", "no": null}`,
			"z=0.10 number, n=5853498713190525696 whole, ok=true boolean, s=12 text, no= text", ""},
		{`{"a": NaN, "b": -Infinity, "c": inf, "d": -nan, "e": "NaN \" Infinity", "f": "NaN"}`,
			`a=NaN number, b=-Inf number, c=+Inf number, d=NaN number, e=NaN " Infinity text, f=NaN text`, ""},
		{"\ufeff\r\n{\"é\": 18446744073709551615}\r\n", "é=18446744073709551615 number", ""},
		{"\xff\xfe{\x00\"\x00a\x00\"\x00:\x001\x00}\x00", "a=1 whole", ""},
		{`[{"a": [1.5], "b": ["x"]}]`, "a=1.5 number, b=x text", ""},
		{`{"a": [1, 2], "b": 2}`, "b=2 whole", `"a" is left out`},
		{"{}", "", ""},
		{"id,v\n\"10E8\",1\n", "id=10E8 text, v=1 whole", ""},
		{"\"a\",\"v\"\n\"1.5\",\"1\"\n", "a=1.5 number, v=1 whole", ""},
		{"plate,v\n10E8,1\n", "plate=10E8 text, v=1 whole", ""},
		{`{"plate": 12}`, "plate=12 text", ""},
		{"// remark\n{\n\"a\": 1\n}\n", "", "not valid JSON"},
		{"a,b,c,d,e\n+1.5D3,007,True,,M 31\n", "a=1500 number, b=007 text, c=true boolean, d= text, e=M 31 text", ""},
		{",a\n0,nan\n", "a=NaN number", ""},
		{"# a b\n1 2.5\n", "a=1 whole, b=2.5 number", ""},
		{"period\n11\n", "period=11 whole", ""},
		{"a;b\n1,5;2\n", "a=1,5 text, b=2 whole", "write the number 1,5 with a decimal point"},
		{ecsv + "# - {name: p, unit: d, datatype: float64}\n# - {name: p_err, datatype: float64}\n" +
			"# - {name: id, datatype: string}\np p_err id\n3 0.1 12\n", "p=3 number d, p_err=0.1 number d, id=12 text", ""},
		{ecsv + "# - {name: mass, unit: g, datatype: int64}\nmass\n3\n", "mass=3 whole g", "the definition declares kg"},

		{"", "", "the file is empty"},
		{"\x89PNG\x00\x01", "", "neither JSON nor a table"},
		{"{\"a\": 1}\n{\"a\": 2}", "", "not valid JSON: line 2"},
		{"[1, 2]", "", "must contain one JSON object"},
		{`{"a": 1, "a": 2}`, "", `two values have the name "a"`},
		{`{"a\n": 1}`, "", "must be one line"},
		{"a,b\n1,2\n3,4\n", "", "more than one row"},
		{"a,b\n", "", "has no row"},
		{"period 11\npower 0.3\n", "", "one line with column names"},
		{"11.0\n", "", "one line with column names"},
		{manyValues(101), "", "101 values; the limit is 100"},
		{`{"a": "` + strings.Repeat("x", MaxBytes) + `"}`, "", "the limit is 8 KiB"},
		{strings.Repeat(" ", maxFile) + "{}", "", "larger than 256 KiB"},
	} {
		s := read(t, c.file)
		notes := strings.Join(s.Notes, "\n")
		if s.summary() != c.values || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%.100q:\ngot  %s with notes %q\nwant %s with %q", c.file, s.summary(), notes, c.values, c.note)
		}
	}
}

func TestLimitsAreThoseOfTheJob(t *testing.T) {
	s := read(t, manyValues(100), `{"more": 1}`)
	if len(s.Values) != 100 || len(s.Notes) != 1 {
		t.Errorf("got %d values and the notes %q, want the first file and a note about the second", len(s.Values), s.Notes)
	}
}

// FuzzRead checks that the log and JSON can hold whatever is read.
func FuzzRead(f *testing.F) {
	f.Add(`{"a": NaN, "b": [1], "c": "\u0000inf"}`)
	f.Add("a,b\n1D3,\xff\n")
	f.Fuzz(func(t *testing.T, file string) {
		// A cell of FITS can claim 16 MiB.
		testenv.CheckAllocations(t, 32<<20+3000*len(file), func() {
			s := read(t, file)
			if text := s.summary() + strings.Join(s.Notes, ""); !utf8.ValidString(text) {
				t.Errorf("%q is not UTF-8", text)
			}
			for _, v := range s.Values {
				if v.Type != Text && !json.Valid([]byte(v.Text)) && !strings.Contains("NaN +Inf -Inf", v.Text) {
					t.Errorf("%+v is not as in JSON", v)
				}
			}
		})
	})
}
