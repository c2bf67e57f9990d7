package definition

import (
	"strings"
	"testing"
)

const fitOutput = "[[output]]\nname = 'fit'\nmain = true\nfile = '*.json'\n"

func TestReturned(t *testing.T) {
	d := withOutputs(t, "1", fitOutput+`values = true
value = [{ name = "p", unit = "d", ucd = "time.period", description = "Period" }, { name = "q", unit = "m" },
  { name = "q_err", unit = "mm" }]`)
	for name, want := range map[string]string{
		"p": "d|time.period|Period", "p_err": "d|stat.error;time.period|Error of p", "q_err": "mm|stat.error|Error of q",
		"other": "||", "other_err": "||",
	} {
		if unit, ucd, description := d.Returned(name); unit+"|"+ucd+"|"+description != want {
			t.Errorf("%s: got %s|%s|%s, want %s", name, unit, ucd, description, want)
		}
	}
}

func TestReturnsValues(t *testing.T) {
	for keys, want := range map[string]bool{"": false, "values = true": true, "values = false": false} {
		if got := withOutputs(t, "1", fitOutput+keys).ReturnsValues(); got != want {
			t.Errorf("with %q: the code returns values: %t, want %t", keys, got, want)
		}
	}
}

func TestWrongReturnedValues(t *testing.T) {
	for keys, want := range map[string]string{
		"values = true\nstay = true":                              "output[0].stay: cannot be used with values",
		"value = [{ name = 'p' }]":                                ":10: output[0].value: needs values = true",
		"values = true\nmultiplicity = '*'":                       ":10: output[0].values: needs one file",
		"values = true\nvalue = [{ unit = 'd' }]":                 "output[0].value[0].name: must have 1 to 64",
		"values = true\nvalue = [{ name = 'p' }, { name = 'p' }]": `output[0].value[1].name: "p" is a duplicate`,
		"values = true\nvalue = [{ name = 'p', ucd = 'a b' }]":    "output[0].value[0].ucd: must be a UCD",
	} {
		text := "format = 2\nname = 'x'\nversion = '1'\ntitle = 'X'\nrun.command = ['x']\n" + fitOutput + keys
		if _, err := Parse(MainFile, []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: got %v, want %q", keys, err, want)
		}
	}
}
