package export_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

var endings = []string{"csv", "ecsv", "vot", "fits"}

// output runs a program that must not warn.
func output(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	var warnings bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("%s %q: %v, want success without a warning:\n%s", program, args, err, &warnings)
	}
	return out
}

// download stores a table in each format, and returns the files.
func (s *sweep) download(query string) (files []string) {
	s.T.Helper()
	dir := s.T.TempDir()
	for _, ending := range endings {
		file := filepath.Join(dir, "table."+ending)
		if err := os.WriteFile(file, s.get(http.StatusOK, "table?format="+ending+query).Body, 0o600); err != nil {
			s.T.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// readByAstropy has a text for each column of a table: its cells with "|" between them, and its unit in brackets.
type readByAstropy map[string]string

func astropy(t *testing.T, python string, files []string) (tables []readByAstropy) {
	t.Helper()
	for line := range bytes.Lines(output(t, python, append([]string{"testdata/read.py"}, files...)...)) {
		var columns map[string]struct {
			Unit  string
			Cells []string
		}
		if err := json.Unmarshal(line, &columns); err != nil {
			t.Fatal(err)
		}
		table := readByAstropy{}
		for name, c := range columns {
			table[name] = strings.TrimSuffix(strings.Join(c.Cells, "|")+" ["+c.Unit+"]", " []")
		}
		tables = append(tables, table)
	}
	return tables
}

// awkwardRows returns rows with all that formats find difficult. Their catalogues and the values of three of them are
// written by astropy.
func awkwardRows(t *testing.T, python string) []row {
	dir := t.TempDir()
	output(t, python, "testdata/write.py", dir)
	file := func(name string) string {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	return []row{
		{"a", "1", file("fit.fits"), catalogue(file("catalogue.fits"))},
		{"b", "2", file("fit.ecsv"), catalogue(file("catalogue.ecsv"))},
		{"c", "3", file("fit.vot"), catalogue(file("catalogue.vot"))},
		{name: "#étoile", guess: "-4", values: `{"period": -Infinity, "stars": 5853498713190525697, "Stars": NaN,
			"note": "=\"a\", 'b'\n# c", "χ²/dof": 1.5, "nothing": null}`},
		{name: "e", guess: "5", values: ecsv("flux", "1e-17 erg/s/cm2/Angstrom", "2.5")},
		{name: "f", guess: "6", values: ecsv("metals", "dex", "-0.5")},
		{name: "g", guess: "7"},
	}
}

func TestAstropyAndSTILTS(t *testing.T) {
	programs := testenv.Need(t, testenv.Python(t), "stilts")
	if _, err := os.Stat("/usr/share/java/starlink-ecsv.jar"); err != nil {
		testenv.Skip(t, "needs the Debian package starlink-ecsv-java, with which STILTS reads ECSV")
	}
	t.Parallel()
	s := runSweep(t, awkwardRows(t, programs[0])...)
	files := slices.Concat(s.download(""), s.download("&stack=catalogue"), s.download("&where=guess>7"))
	tables := astropy(t, programs[0], files)

	const stacked = "1.5|2.25|1.5|2.25|1.5|2.25"
	for _, c := range []struct {
		table         int
		formats, name string
		want          string
	}{
		{0, "csv ecsv vot", "row", "a|b|c|#étoile|e|f|g"},
		{0, "fits", "row", `a|b|c|#\u00e9toile|e|f|g`},
		{0, "csv", "period", "11.25|11.25|11.25|-inf|||"},
		{0, "csv", "period_unit", "d|d|d|d|d|d|d"},
		{0, "ecsv vot fits", "period", "11.25|11.25|11.25|-inf||| [d]"},
		{0, "csv ecsv vot fits", "stars", "3|3|3|5853498713190525697|||"},
		{0, "ecsv vot", "good", "True|True|True||||"},
		{0, "fits", "good", "1|1|1||||"},
		{0, "vot", "note", "|||=\"a\", 'b'\n# c|||"},
		{0, "ecsv fits", "note", `|||="a", 'b'\n# c|||`},
		{0, "csv", "χ²/dof", "|||1.5|||"},
		{0, "ecsv", "__/dof", "|||1.5|||"},
		{0, "vot fits", "___dof", "|||1.5|||"},
		{0, "ecsv fits", "flux", "||||2.5|| [1e-17 erg / (Angstrom s cm2)]"},
		{0, "vot", "flux", "||||2.5|| [1e-23 J / (nm s cm2)]"},
		{0, "vot fits", "metals_unit", "dex|dex|dex|dex|dex|dex|dex"},
		{1, "csv ecsv vot fits", "row", "a|a|b|b|c|c"},
		{1, "csv ecsv vot fits", "id", strings.Repeat("|5853498713190525696|2", 3)[1:]},
		{1, "ecsv vot fits", "flux", stacked + " [mJy]"},
		{2, "ecsv vot fits", "guess", " [d]"},
	} {
		for format := range strings.FieldsSeq(c.formats) {
			if got := tables[c.table*len(endings)+slices.Index(endings, format)][c.name]; got != c.want {
				t.Errorf("table %d as %s, column %s: astropy reads %q, want %q", c.table, format, c.name, got, c.want)
			}
		}
	}

	// CSV has no types, so STILTS chooses the smallest.
	wantInSTILTS(t, programs[1], files[:4],
		`replacecol period (double)period; keepcols "period stars phase"; rowrange 3 5`,
		"11.25 3 COMPLETED; -Infinity 5853498713190525697 COMPLETED;   COMPLETED")
	wantInSTILTS(t, programs[1], files[4:8], `replacecol flux (double)flux; keepcols "id flux"; head 1`,
		"5853498713190525696 1.5")
	if report := output(t, programs[1], "votlint", "votable="+files[2]); len(report) > 0 {
		t.Errorf("votlint reports, but should not:\n%s", report)
	}
}

// wantInSTILTS reads the files with one start of STILTS. Each must have the same rows after the commands.
func wantInSTILTS(t *testing.T, stilts string, files []string, commands, want string) {
	t.Helper()
	// Otherwise Java warns about the way in which STILTS closes FITS files.
	args := []string{"-J--sun-misc-unsafe-memory-access=allow", "tcatn", "nin=4", "ofmt=csv-noheader"}
	for i, format := range []string{"csv", "ecsv", "votable", "fits"} {
		n := string(rune('1' + i))
		args = append(args, "in"+n+"="+files[i], "ifmt"+n+"="+format, "icmd"+n+"="+commands)
	}

	records, err := csv.NewReader(bytes.NewReader(output(t, stilts, args...))).ReadAll()
	var rows []string
	for _, cells := range records {
		rows = append(rows, strings.Join(cells, " "))
	}
	if got, want := strings.Join(rows, "; "), strings.Repeat("; "+want, 4)[2:]; got != want {
		t.Errorf("STILTS reads %q, %v, want %q", got, err, want)
	}
}
