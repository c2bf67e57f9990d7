package definition

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

const (
	sodaStart = "format = 2\nname = 'x'\nversion = '1'\ntitle = 'X'\nstandard = 'soda'\nrun.command = ['x']\n" +
		"output = [{ name = 'o', main = true, file = 'o' }]\n"
	sodaCircle = "{ name = 'circle', type = 'double', arraysize = '3', xtype = 'circle', unit = 'deg', required = false }"
	sodaOthers = "{ name = 'POS', required = false }, { name = 'POL', multiplicity = '0..*' }, " +
		"{ name = 'BAND', type = 'double', arraysize = '2', xtype = 'interval', unit = 'm', required = false }"
)

func sodaWith(parameters string) string {
	return sodaStart + "parameter = [{ name = 'ID', required = false }, " + parameters + "]"
}

func TestLevelOfStandard(t *testing.T) {
	text := sodaWith(sodaCircle)
	if got := mustParse(t, text).Level(); got != LevelNextRelease {
		t.Errorf("with the key: got level %d, want %d", got, LevelNextRelease)
	}
	if got := mustParse(t, strings.Replace(text, "standard = 'soda'", "", 1)).Level(); got != LevelFloor {
		t.Errorf("without the key: got level %d, want %d", got, LevelFloor)
	}
}

func TestWrongSODADefinitions(t *testing.T) {
	good := sodaWith(sodaCircle)
	change := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	for text, want := range map[string]string{
		change("'soda'", "'sia'"):                                              "d.toml:5: standard: ",
		change("format = 2", "format = 1"):                                     "d.toml:5: standard: needs format = 2",
		sodaStart:                                                              "d.toml:5: standard: SODA needs an input or a parameter with the name ID",
		change("'deg'", "'arcmin'"):                                            "d.toml:8: parameter[1]: SODA's CIRCLE needs",
		change("xtype = 'circle',", ""):                                        `xtype = "circle" and unit = "deg"`,
		change("file = 'o'", "file = 'o*', multiplicity = '1..*'"):             "must be one file",
		change("unit =", "ucd = 'pos.eq', unit ="):                             "has the UCD pos.outline;obs",
		sodaWith("{ name = 'time', type = 'double' }"):                         `xtype = "interval" and unit = "d"`,
		sodaWith("{ name = 'POS', type = 'int' }"):                             `needs type = "string"`,
		sodaWith("{ name = 'POL' }"):                                           "needs multiplicity",
		sodaWith("{ name = 'POS', secret = true }"):                            "cannot be a secret",
		sodaStart + "input = [{ name = 'id', from = ['upload'] }]":             `input[0].from: must include "id" or "url"`,
		good + "\ninput = [{ name = 'band', from = ['url'], file = 'a.txt' }]": "BAND must be a parameter",
	} {
		if _, err := Parse("d.toml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

// TestSODAValues: a cut reaches the code, or is refused.
func TestSODAValues(t *testing.T) {
	circle, others := mustParse(t, sodaWith(sodaCircle)), mustParse(t, sodaWith(sodaOthers))
	for _, c := range []struct {
		code        *Definition
		query, want string
	}{
		{circle, "CIRCLE=12 -34 0.5", "map[circle:[12 -34 0.5]]"},
		{circle, "pos=circle 12 -34 0.5&BAND=&POL=", "map[circle:[12 -34 0.5]]"},
		{circle, "POS=CIRCLE 12 34 0.5&CIRCLE=1 2 3", "given 2 times"},
		{circle, "POS=CIRCLE", "cannot make such a cut"},
		{circle, "POS=RANGE 1 2 3 4", "cannot make such a cut"},
		{circle, "POS=POLYGON 1 2 3 4 5 6", "cannot make such a cut"},
		{circle, "POLYGON=1 2 3 4 5 6", "cannot make such a cut"},
		{circle, "BAND=1e-7 2e-7", "cannot make such a cut"},
		{circle, "time=55000 56000", "cannot make such a cut"},
		{circle, "POL=I", "cannot make such a cut"},
		{circle, "MOC=1/1", "unknown parameter"},

		{others, "CIRCLE=12 34 0.5", "map[POS:[CIRCLE 12 34 0.5]]"},
		{others, "POLYGON=1 2 3 4 5 6", "map[POS:[POLYGON 1 2 3 4 5 6]]"},
		{others, "POS=range 350 10 -inf 2", "map[POS:[RANGE 350 10 -Inf 2]]"},
		{others, "POS=&POL=", "map[]"},
		{others, "BAND=-Inf 3&POL=i&POL=RR", "map[BAND:[-Inf 3] POL:[I RR]]"},
		{others, "POS=BOX 1 2 3 4", "must be CIRCLE with 3 numbers"},
		{others, "POS=CIRCLE 12 34", "must be CIRCLE with 3 numbers"},
		{others, "POS=CIRCLE 12 95 1", "latitude from -90 to 90"},
		{others, "POS=RANGE 1 2 4 3", "lower limit first"},
		{others, "POS=RANGE 1 400 3 4", "longitude from 0 to 360"},
		{others, "POL=I Q", "repeat the parameter"},
	} {
		given, _ := url.ParseQuery(c.query)
		values, problems := c.code.Check(given, true)
		got := fmt.Sprint(values.Map())
		if len(problems) > 0 {
			got = problems[0].Error()
		} else if _, problems := c.code.CheckStored(values.Map(), true); len(problems) > 0 {
			t.Errorf("%s: a site refuses %s: %v", c.query, got, problems)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.query, got, c.want)
		}
	}
}
