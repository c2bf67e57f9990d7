package definition

import (
	"strings"
	"testing"
	"testing/fstest"
)

// TestSavedDefinitions has definitions as people write them. want is a part of the error, or of a warning after "?".
func TestSavedDefinitions(t *testing.T) {
	script := minimal + "files = ['run.sh']\nrun = { script = 'run.sh' }" + minimalOutput
	head := func(keys string) string { return minimal + keys + minimalRun + minimalOutput }
	for _, c := range []struct {
		text, script, want string
		loads              bool
	}{
		{text: with("[resource.memory]\ndefault = '64 GiB'"), want: "definition.toml:13: resource: unknown key"},
		{text: "\ufeff" + with(""), loads: true},
		{text: strings.ReplaceAll(with(""), "\n", "\r\n"), loads: true},
		{text: head("description\u00a0= 'x'"), want: "U+00A0, a no-break space"},
		{text: head("description =\u00a0'x'"), want: "U+00A0, a no-break space"},
		{text: head("description = “x”"), want: "U+201C, a typographic quote"},
		{text: head("é = 1"), want: "U+00E9 'é'"},
		{text: head(`description = "$\theta$ and $\nu$"`), want: `?description: in double quotes, \theta`, loads: true},
		{text: head(`subtype = "$\nu_0$"`), want: "write LaTeX in single quotes"},
		{text: head(`description = "$\alpha$"`), want: "in single quotes"},
		{text: head(`description = "a\nnew $\\theta$\tb"`), loads: true},
		{text: head(`description = '$\theta$'`), loads: true},
		{text: head("resources = { memory = '4G' }"), loads: true},
		{text: head("resources = { memory = { default = '4 GiB', max = '8gb' } }"), loads: true},
		{text: head("duration = { default = '01:00:00' }"), loads: true},
		{text: head("duration = { default = 01:00:00 }"), want: "put it in quotes"},
		{text: with("[[parameter]]\nname = 't'\ndefault = 2026-01-31"), want: "in quotes"},
		{text: head("duration = { default = '30:00' }"), want: "minutes and seconds, or hours and minutes"},
		{text: with("[[parameter]]\nname = 'n'\ntype = 'int'\ndefault = 1e6"), loads: true},
		{text: with("[[parameter]]\nname = 'n'\ntype = 'int'\narraysize = '2'\ndefault = '1, 2'"), loads: true},
		{text: with("[[parameter]]\nname = 'ra'\nxtype = 'hms'\ndefault = 'none'"), want: "?must be hours", loads: true},
		{text: with("[run.environment]\nDATA = '$HOME/data'"), want: "?$HOME is not expanded", loads: true},
		{text: script, script: "\ufeff#!/bin/sh\n", want: "run.sh begins with an invisible UTF-8 byte-order mark"},
	} {
		b, err := Load(fstest.MapFS{MainFile: {Data: []byte(c.text)}, "run.sh": {Data: []byte(c.script)}}, ".")
		if !c.loads {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s\ngot %v, want an error with %q", c.text, err, c.want)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s\ngot %v, want no error", c.text, err)
			continue
		}
		warnings := strings.Join(b.Warnings, "\n")
		if !strings.Contains(warnings, strings.TrimPrefix(c.want, "?")) || (warnings == "") != (c.want == "") {
			t.Errorf("%s\ngot %q, want %q", c.text, warnings, c.want)
		}
	}
}

func TestPublishedDefinitionWithMisspeltTableLoads(t *testing.T) {
	d := mustParse(t, with("[resource.memory]\ndefault = '64 GiB'"))
	if len(d.Ignored) != 1 {
		t.Errorf("got %v, want one ignored table", d.Ignored)
	}
}

func TestReferencesAsPasted(t *testing.T) {
	for text, want := range map[string]string{
		" https://archive.example.org/M 31.fits\n": "https://archive.example.org/M%2031.fits",
		" consort:j01/answer ":                     "consort:j01/answer",
		" consort:j01/files/a ":                    "consort:j01/files/a ",
	} {
		if got := ParseReference(text); got.Ref != want || got.Kind == FromID {
			t.Errorf("%q: got %+v, want %q", text, got, want)
		}
	}
}
