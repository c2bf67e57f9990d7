package definition

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/shared/config"
)

func TestKeysOfInputs(t *testing.T) {
	for keys, want := range map[string]string{
		"example = 'a.yaml', edit = true, schema = 'a.yaml'": "",
		"edit = false":                           "",
		"example = 'b.yaml'":                     `:6: input[0].example: "b.yaml" is not listed in`,
		"schema = 'b.yaml'":                      `:6: input[0].schema: "b.yaml" is not listed in`,
		"example = 'a.yaml', from = ['url']":     ":6: input[0].example: needs \"upload\" in \"from\"",
		"example = 'a.yaml', multiplicity = '2'": ":6: input[0].example: is one file",
		"example = 'a.yaml', max_size = '2 B'":   ":6: input[0].example: a.yaml is larger than max_size",
		"example = 'a.fits', edit = true":        ":6: input[0].example: a.fits must be a text file of at most 128 KiB",
		"edit = true, multiplicity = '*'":        ":6: input[0].edit: needs a single-file input",
		"schema = 'a.yaml', unpack = true":       ":6: input[0].schema: must not be combined with unpack",
	} {
		_, err := FromFiles(map[string][]byte{
			MainFile: fmt.Appendf(nil, "format = 1\nname = 'a'\nversion = '1'\ntitle = 'A'\nfiles = ['a.yaml', 'a.fits']\n"+
				"input = [{ name = 'i', %s }]\nrun.command = ['true']\noutput = [{ name = 'o', main = true, file = 'o' }]", keys),
			"a.yaml": []byte("a: 1\n"), "a.fits": {0, 1},
		})
		if want == "" && err != nil {
			t.Errorf("%s: got %v, want a definition", keys, err)
		} else if want != "" && !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", keys, err, want)
		}
	}
}

func TestPlainOptions(t *testing.T) {
	inFormat1 := func(keys string) *Definition {
		d, err := withKeys(1, keys)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := inFormat1(`parameter = [{ name = "band", options = ["g", { value = "r", title = "red" }] },
		{ name = "x", type = "double", options = [0.1, 2] }]`)
	got := append(d.Parameters[0].Options, d.Parameters[1].Options...)
	want := []Option{{"g", ""}, {"r", "red"}, {"0.1", ""}, {"2", ""}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for options, want := range map[string]string{
		`["g", 1]`:                     ":5: parameter[0].options[1]: must be a value of type string, in quotes",
		`["g", "g"]`:                   `"g" is a duplicate`,
		`[{ value = "g", titl = "" }]`: ":5: parameter[0].options[0].titl: unknown key",
	} {
		if _, err := withKeys(Format, `parameter = [{ name = "p", options = `+options+` }]`); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", options, err, want)
		}
	}
}

func TestRaisingResources(t *testing.T) {
	more := map[string][]string{"resource_cores": {"16"}, "resource_memory": {"64 GiB"}}
	for _, c := range []struct {
		format    int
		resources string
		refused   int
	}{
		{2, "{}", 0},
		{2, "{ cores = 2, memory = { default = '1 GiB', min = '1 MiB' } }", 0},
		{2, "{ cores = { default = 2, max = 2 } }", 1},
		{2, "{ cores = { default = 1, max = 16 }, memory = { default = '1 GiB', max = '64 GiB' } }", 0},
		{2, "{ cores = 32, memory = '128 GiB' }", 2}, // less than the author asks for
		{1, "{ cores = 2 }", 2},
	} {
		d, err := withKeys(c.format, "resources = "+c.resources)
		if err != nil {
			t.Fatal(err)
		}
		r, problems := d.Resources(more)
		if len(problems) != c.refused {
			t.Errorf("%+v: got %v", c, problems)
		}
		if c.refused == 0 && (r.Cores != 16 || r.MemoryBytes != int64(64*config.GiB)) {
			t.Errorf("%+v: got %+v, want what was asked for", c, r)
		}
	}
}
