package preview

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func TestTablesOfFixedWidth(t *testing.T) {
	row := "<TD>M 31</TD><TD>10.68</TD>"
	for text, want := range map[string][]string{
		"name       ra\nM 31    10.68\nVega   279.23\n":                     {`name="ra" datatype="double"`, row},
		"# name ra\nM 31    10.68\nVega   279.23\n":                         {`name="ra" datatype="double"`, row},
		"M 31    10.68  1\r\nVéga           2\r\n":                          {row, "<TD>Véga</TD><TD></TD><TD>2</TD>"},
		"name    ra\n----------\nM 31 10.68\nVega  279.\n":                  {`name="ra" datatype="double"`, row},
		"| name | ra |\n|:--|--:|\n| M 31 | 10.68 |\n":                      {`name="ra" datatype="double"`, "<TR>" + row + "</TR>"},
		"name    ra\n       deg\n---- -----\nM 31 10.68\nPolaris 37.9\n":    {`unit="deg"`, row, "<TD>Polaris</TD><TD>37.9</TD>"},
		"a b\n-- --\n" + strings.Repeat("1  2\n", 200) + "one and a half\n": {"line 203: the cells are not aligned"},
		"name    ra\n---- -----\nM 31 10.68\n  --    --\nVega   279\n":      {row + "</TR>\n<TR><TD>--</TD>"},
	} {
		checkHas(t, "the VOTable of "+text[:15], votableOf(t, fileOf("a.txt", "", text)), want...)
	}
	for text, want := range map[string]TableFormat{
		"Summary\n=======\nAll went well\nDone in 3 s\n":          "",
		"-----\nStep one\n-----\nreading the image\nit is done\n": "",
		"\\a = 1\r\n|  a|   b|\r\n|  i|real|\r\n   1  2.5\r\n":    IPAC,
		"\xcd\xf3\x00\x01\x00\x00":                                CDF,
	} {
		if got := mustMake(t, fileOf("a", "", text), 8).TableFormat; got != want {
			t.Errorf("%q has the format %q, want %q", text, got, want)
		}
	}
}

// TestTablesInSTILTS lets astropy and STILTS write a table in each format of text. STILTS, which has the readers of
// TOPCAT, must find the same rows in what TOPCAT would get.
func TestTablesInSTILTS(t *testing.T) {
	t.Parallel()
	programs := testenv.Need(t, "stilts", testenv.Python(t))
	dir := t.TempDir()
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir, cmd.Stderr = dir, t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %q: %v", program, args, err)
		}
		return string(out)
	}
	run(programs[1], "-c", `
from astropy.table import Table
t = Table({"name": ["M 31", "NGC 1275"], "ra": [10.68, 49.95], "n": [1, 22]}, units={"ra": "deg"})
for name in "ipac mrt fixed_width fixed_width_two_line rst basic commented_header ecsv".split():
    t.write(name, format="ascii." + name)
print(t, file=open("printed", "w"))`)
	for _, format := range []string{"text", "tst"} {
		run(programs[0], "tcopy", "in=ecsv", "ifmt=ecsv", "ofmt="+format, "out="+format)
	}

	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	args := []string{"tcatn", "nin=11", "ofmt=csv"}
	for i, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		f := fileOf(filepath.Base(path), "", string(data))
		format := mustMake(t, f, 8).TableFormat
		if format == "" {
			t.Fatalf("%s is not offered as a table:\n%s", f.Name, data)
		}
		if format == TextTable || format == FixedTable {
			if err := os.WriteFile(path, []byte(votableOf(t, f)), 0o600); err != nil {
				t.Fatal(err)
			}
			format = VOTable
		}
		n := strconv.Itoa(i + 1)
		args = append(args, "in"+n+"="+path, "ifmt"+n+"="+string(format), "icmd"+n+"=keepcols 'name ra n'")
	}
	if got, want := run(programs[0], args...), "name,ra,n\n"+strings.Repeat("M 31,10.68,1\nNGC 1275,49.95,22\n", 11); got != want {
		t.Errorf("the rows of %q are\n%s\nwant\n%s", files, got, want)
	}
}
