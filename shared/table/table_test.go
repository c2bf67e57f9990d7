package table_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"consort/shared/meter"
	"consort/shared/table"
	"consort/shared/testenv"
)

// read returns all tables as one text: names, rows with their lines, errors, and notes.
func read(content string, o table.Options) string {
	r, err := table.NewReader(strings.NewReader(content), o)
	if err != nil {
		return err.Error()
	}
	var parts []string
	for ; err == nil; err = r.NextTable() {
		var names []string
		for _, c := range r.Columns {
			names = append(names, strings.TrimRight(c.Name+"/"+c.Unit+"/"+c.UCD, "/"))
		}
		parts = append(parts, strings.Join(names, "¦"))
		for {
			row, err := r.Next()
			if err == nil {
				parts = append(parts, fmt.Sprint(row.Line, ":", strings.Join(row.Cells, "¦")))
				continue
			}
			if err != io.EOF {
				parts = append(parts, err.Error())
			}
			if !errors.Is(err, table.ErrCells) {
				break
			}
		}
	}
	return strings.Join(append(parts, r.Notes()...), " • ")
}

func pack(content string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, content)
	_ = w.Close()
	return out.String()
}

// fitsOf returns an invented file with one table.
func fitsOf(kind string, width, rows int, data string, cards ...string) string {
	header := func(cards ...string) (text string) {
		for _, card := range append(cards, "END") {
			text += fmt.Sprintf("%-80s", card)
		}
		return fmt.Sprintf("%-2880s", text)
	}
	return header("SIMPLE  = T", "BITPIX  = 8", "NAXIS   = 0") + header(append([]string{
		"XTENSION= '" + kind + "'", "BITPIX  = 8", "NAXIS   = 2", fmt.Sprint("NAXIS1  = ", width),
		fmt.Sprint("NAXIS2  = ", rows), fmt.Sprint("PCOUNT  = ", max(len(data)-width*rows, 0)), "TTYPE1  = 'a'",
	}, cards...)...) + data
}

const ecsv = "# %ECSV 1.0\n# ---\n# delimiter: ','\n# datatype:\n# - name: a\n#   unit: km / s\n" +
	"#   datatype: float64\n#   meta: !!omap\n#   - {ucd: pos}\n# - {name: '2', datatype: string}\n"

var samples = map[string]struct{ content, want string }{
	"empty":             {"", ""},
	"decimal commas":    {"a;b\r\n1,5;2,5\r\n", "a¦b • 2:1,5¦2,5"},
	"without a header":  {"1,5;2,5\n3;NA\n", "¦ • 1:1,5¦2,5 • 2:3¦NA"},
	"vertical lines":    {"a | b\n1 | x, y\n", "a¦b • 2:1¦x, y"},
	"old Mac":           {"a,b\r1,2\r", "a¦b • 2:1¦2"},
	"UTF-16":            {"\xff\xfea\x00\t\x00\xe9\x00\n\x001\x00\t\x002\x00", "a¦é • 2:1¦2"},
	"gzip":              {pack("a,b\n1,2\n"), "a¦b • 2:1¦2"},
	"blank, then quote": {"a, b\n1, \"x, y\" \n", "a¦b • 2:1¦x, y"},
	"lines in a cell":   {"a,b\n1,\"\nx\n\n#y\"\n2,z\n", "a¦b • 2:1¦\nx\n\n#y • 6:2¦z"},
	"ditto marks": {"a\tb\tc\n1\t\"\t2\n3\t\"\t4\n", `a¦b¦c • 2:1¦"¦2 • 3:3¦"¦4 • ` +
		"line 2 has a quotation mark that does not enclose a cell, so the mark is read as text (2 such lines)"},
	"one column of names": {"target\nM 31\nNGC 224\nVega\n", "target • 2:M 31 • 3:NGC 224 • 4:Vega"},
	"one column, commas": {"flux\n1,5\n2,5\n",
		"flux • 2:1,5 • 3:2,5 • the file is read as one column, because no separator fits all its lines"},
	"aligned":               {"  a   b\n  1 \t\"x y\"\n", "a¦b • 2:1¦x y"},
	"comments":              {"# c\n\na,b\n# one, two\n1,2\n", "a¦b • 5:1¦2 • line 4 is skipped as a comment"},
	"header with #":         {"#name,band\nVega,V\n", "name¦band • 2:Vega¦V"},
	"remark above a header": {"# my stars\nname,band\nVega,V\n", "name¦band • 3:Vega¦V"},
	"title": {"My stars;;\n;;\na;b;c\n1;2;3\n;;\n",
		"a¦b¦c • 4:1¦2¦3 • line 1 is skipped as a title • line 2 is skipped: it has no values (2 such lines)"},
	"Excel's separator": {"sep=;\na,b;c\n1,5;2\n", "a,b¦c • 3:1,5¦2"},
	"pandas":            {",0,1\n0,1.5,2\n", "¦0¦1 • 2:0¦1.5¦2"},
	"R":                 {"\"a\" \"b\"\n\"1\" 1.5 NA\n", "¦a¦b • 2:1¦1.5¦NA"},
	"Source-Extractor": {"#   1 NUMBER  Running number\n#   2 X  Position  [pixel]\n 1 2.5\n",
		"NUMBER¦X/pixel • 3:1¦2.5"},
	"ragged": {"a,b\n1,2,3\n4,5\n6\n", "a¦b • line 2, column 3: wrong number of cells: 3 instead of 2 • 3:4¦5 • " +
		"line 4, column 2: wrong number of cells: 1 instead of 2"},
	"separators at the end": {"a,b,\n1,2,\n3,,\n", "a¦b • 2:1¦2 • 3:3¦"},
	"units in a row": {"a,b\nd,Jy\n1,2\n3,4\n", "a¦b • 2:d¦Jy • 3:1¦2 • 4:3¦4 • " +
		"the first row has text in columns of numbers, so that row may be part of the header"},
	"title and footer": {"Stars\na,b\n1,2\n3,4\nend\n", "a¦b • 3:1¦2 • 4:3¦4 • " +
		"line 5, column 2: wrong number of cells: 1 instead of 2 • line 1 is skipped as a title"},
	"tabs in cells":  {"a,b\n1,x\ty\n2,3\t4\n5,6\t7\n", "a¦b • 2:1¦x\ty • 3:2¦3\t4 • 4:5¦6\t7"},
	"binary":         {"\x00\x01", table.ErrFormat.Error()},
	"SVG":            {"<svg xmlns='http://www.w3.org/2000/svg'>\n<g/>\n</svg>\n", table.ErrFormat.Error()},
	"HTML":           {"<!DOCTYPE html>\n<HTML><p>a,b\n1,2\n", table.ErrFormat.Error()},
	"other XML":      {"<?xml version='1.0'?>\n<job/>\n", table.ErrFormat.Error()},
	"name of a mean": {"<z>,n\n1,2\n", "<z>¦n • 2:1¦2"},

	"VizieR":           {"Name\tRA\n \tdeg\n----\t------\na\t010.68\n", "Name¦RA/deg • 4:a¦010.68"},
	"VizieR, no units": {"Name;Sp\n ;\n----;--\na;\n", "Name¦Sp • 4:a¦"},
	"VizieR, two tables": {strings.Repeat("#\n", 300) + "#Table\ta:\nName\n \n----\nM 31\n#INFO\tQUERY_STATUS=OVERFLOW\n\n" +
		"#Table\tb:\nx|RA\n|\"h:m:s\"\n-|--\n1|2\n#END#\n",
		"Name • 305:M 31 • x¦RA/h:m:s • 312:1¦2 • line 306 reports that rows may be missing: #INFO QUERY_STATUS=OVERFLOW"},
	"SIMBAD": {"C.D.S.  -  SIMBAD4\n\nV < 2\n-----\n\nNumber of objects : 1\n\n# | identifier |Mag U\n--|------------|-----\n" +
		"1 |* alf Lyr   |    ~\n==========\n", "#¦identifier¦Mag U • 10:1¦* alf Lyr¦"},
	"IPAC": {"\\a = 1\n|name |  ra|\n|char |real|\n|     | deg|\n|null | -99|\n M 31   1.5\n #2     -99\n",
		"name¦ra/deg • 6:M 31¦1.5 • 7:#2¦"},
	"TOPCAT's text":    {"+------+---+\n| name | n |\n+------+---+\n| M 31 |   |\n+------+---+\n", "name¦n • 4:M 31¦"},
	"one rule":         {"a b\n-----\n1 2\n", "a¦b • 3:1¦2 • line 2 is skipped as a separator line"},
	"hyphens as cells": {"a,b\n1,2\n---,---\n3,4\n", "a¦b • 2:1¦2 • 3:---¦--- • 4:3¦4"},
	"row as a comment": {"t,ra\nM 31,10.6\n# M 33,23.4\n#M 81,1\n", "t¦ra • 2:M 31¦10.6 • 4:#M 81¦1 • " +
		"line 3 is skipped as a comment • line 4 begins with # and is read as a row, not as a comment"},
	"guessed names": {"# t flux\n# made today\n1.0 2.0\n",
		"made¦today • 3:1.0¦2.0 • the column names are guessed from line 2"},
	"remark after the names": {"# t flux\n# made on Monday\n# d d\n#0.5 1\n1.0 2.0\n",
		"t¦flux • 5:1.0¦2.0 • the column names are guessed from line 1"},
	"remark above names": {"# my stars\n# seen in March\nM 31\nM 33\n", " • 3:M 31 • 4:M 33 • " +
		"the file is read as one column of names • the first line is read as data, not as column names"},
	"only names": {"M 31\nM 33\n", " • 1:M 31 • 2:M 33 • the file is read as one column of names • " +
		"the first line is read as data, not as column names"},

	"ECSV":             {ecsv + "a,2\n1.50,x y\n", "a/km / s/pos¦2 • 12:1.50¦x y"},
	"ECSV, other name": {ecsv + "a,3\n", "line 11, column 2: the column names differ from those in the ECSV header"},

	"VOTable": {"<VOTABLE><TABLE><FIELD name='a' datatype='int'/><DATA><BINARY><STREAM encoding='base64'>\nAAAAAQ==\n" +
		"</STREAM></BINARY></DATA></TABLE><TABLE><FIELD name='b' unit='m'/><DATA><TABLEDATA>\n<TR><TD>1.50</TD></TR>\n" +
		"<TR><TD/><TD/></TR></TABLEDATA></DATA></TABLE></VOTABLE>",
		"a • 0:1 • b/m • 4:1.50 • line 5, column 2: wrong number of cells: 2 instead of 1"},

	"FITS heap": {fitsOf("BINTABLE", 8, 2, "\x00\x00\x00\x04\x00\x00\x00\x02"+"\x00\x00\x00\x02\x00\x00\x00\x00"+"M1Vega",
		"TFIELDS = 1", "TFORM1  = 'PA(4)'"), "a • 0:Vega • 0:M1"},
	"FITS digits": {fitsOf("BINTABLE", 8, 1, "\x10\x00\x00\x00\x00\x00\x00\x01", "TFIELDS = 1", "TFORM1  = 'K'",
		"TZERO1  = 2"), "a • 0:1152921504606846979"},
	"FITS gaps": {fitsOf("BINTABLE", 3, 1, "\x09\x01\x09", "TFIELDS = 1", "TFORM1  = '3B'", "TNULL1  = 9"), "a • 0:? 1 ?"},
	"FITS text": {fitsOf("TABLE", 5, 3, " 1.50  150  ***", "TFIELDS = 1", "TFORM1  = 'F5.2'", "TBCOL1  = 1",
		"TNULL1  = '***'"), "a • 0:1.50 • 0:1.5 • 0:"},
	"FITS cut": {fitsOf("BINTABLE", 1, 2, "\x01", "TFIELDS = 1", "TFORM1  = 'B'"),
		"a • 0:1 • row 2, column 1: the file is truncated"},
}

func TestSamples(t *testing.T) {
	for name, c := range samples {
		if got := read(c.content, table.Options{}); got != c.want {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
	if got, want := read("name,250\nVega,1\n", table.Options{Header: true}), "name¦250 • 2:Vega¦1"; got != want {
		t.Errorf("with Header: got %q, want %q", got, want)
	}
}

func TestCommentedHeader(t *testing.T) {
	isName := func(name string) bool { return name == "ra" || name == "dec" || name == "star" }
	const row, doubt = "10.5 -3.25\n", " could name the columns; remove the # before the names"
	for content, want := range map[string]string{
		"# ra dec\n# Targets for March\n" + row:              "ra¦dec • 3:10.5¦-3.25",
		"# ra dec\n# March targets\n" + row:                  "ra¦dec • 3:10.5¦-3.25",
		"# ra dec\n# deg deg\n" + row:                        "ra¦dec • 3:10.5¦-3.25",
		"# ra dec\n# h deg\n" + row:                          "ra¦dec • 3:10.5¦-3.25",
		"# ra dec\n#9.5 1.0\n" + row:                         "ra¦dec • 3:10.5¦-3.25",
		"# ra dec\n# ra dec\n" + row:                         "ra¦dec • 3:10.5¦-3.25",
		"# ra dec\n# dec fixed\n" + row:                      "ra¦dec • 3:10.5¦-3.25",
		"# March targets\n# ra dec\n" + row:                  "ra¦dec • 3:10.5¦-3.25",
		"# 1 night\n# ra dec\n#\n\n# -- --\n" + row:          "ra¦dec • 6:10.5¦-3.25",
		"#ra,dec\n#9.5,1.0\n10.5,-3.25\n":                    "ra¦dec • 3:10.5¦-3.25",
		"# star band\n# seen in March\nVega V\n":             "star¦band • 3:Vega¦V",
		"# star\n# March targets\nM 31\nM 33\n":              "star • 3:M 31 • 4:M 33 • the file is read as one column of names",
		"# 1 ra [deg]\n# 2 dec [deg]\n# March night\n" + row: "ra/deg¦dec/deg • 4:10.5¦-3.25",
		"# dec ra\n# ra dec\nra dec\n" + row:                 "ra¦dec • 4:10.5¦-3.25",
		"# ra dec\n# in March\n# dec ra\n" + row:             "line 1: both this comment and the one in line 3" + doubt,
		"# x y\n# in March\n" + row:                          "line 1: both this comment and the one in line 2" + doubt,
	} {
		if got := read(content, table.Options{Header: true, IsName: isName}); got != want {
			t.Errorf("%q:\n got %q\nwant %q", content, got, want)
		}
	}
}

func TestRowsAreWhole(t *testing.T) {
	long := strings.Repeat("0123456789", 30_000)
	for name, content := range map[string]string{
		"CSV":  "a\n\"" + long + "\"\n",
		"FITS": fitsOf("BINTABLE", len(long), 1, long, "TFIELDS = 1", "TFORM1  = '300000A'"),
		"VOTable": "<VOTABLE><TABLE><FIELD name='a'/><DATA><TABLEDATA><TR><TD>" + long +
			"</TD></TR></TABLEDATA></DATA></TABLE></VOTABLE>",
	} {
		if got := read(content, table.Options{}); !strings.HasSuffix(got, ":"+long) {
			t.Errorf("%s: got %d bytes, want a cell of %d", name, len(got), len(long))
		}
	}

	got := read("a,b\n"+strings.Repeat("1,2\n", 100_000)+"3\n", table.Options{})
	if want := "100001:1¦2 • line 100002, column 2: wrong number of cells: 1 instead of 2"; !strings.HasSuffix(got, want) {
		t.Errorf("100,000 rows end with %q, want %q", got[max(len(got)-100, 0):], want)
	}
}

// TestReadsWhatIsWritten checks that any text comes back from a file of package encoding/csv.
func TestReadsWhatIsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`([a1é"#][a1,;|\t "#\n]{0,6}[a1"])?`)
		want := [][]string{{"id", "a", "b"}}
		for i := range rapid.IntRange(1, 5).Draw(t, "rows") {
			want = append(want, []string{fmt.Sprint(i), text.Draw(t, "a"), text.Draw(t, "b")})
		}
		var file bytes.Buffer
		w := csv.NewWriter(&file)
		w.Comma, w.UseCRLF = rapid.SampledFrom([]rune(",;\t|")).Draw(t, "separator"), rapid.Bool().Draw(t, "CRLF")
		if err := w.WriteAll(want); err != nil {
			t.Fatal(err)
		}

		r, err := table.NewReader(&file, table.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var got [][]string
		for row, err := r.Next(); err == nil; row, err = r.Next() {
			got = append(got, row.Cells)
		}
		if diff := cmp.Diff(want[1:], got); diff != "" {
			t.Fatalf("rows (-written +read): %s", diff)
		}
	})
}

func FuzzReader(f *testing.F) {
	for _, c := range samples {
		f.Add(c.content)
	}
	f.Fuzz(func(t *testing.T, content string) {
		// Each row may allocate, so only the memory for the first ones is limited. gzip multiplies by up to 1000.
		limit := 4<<20 + 3000*len(content)
		if strings.HasPrefix(content, table.GzipStart) || strings.HasPrefix(content, "SIMPLE") {
			limit = meter.MaxMemory
		}
		testenv.CheckAllocations(t, limit, func() {
			r, err := table.NewReader(strings.NewReader(content), table.Options{})
			for ; err == nil; err = r.NextTable() {
				checkFirstRows(t, r)
			}
			if r, err := table.NewFixedReader(strings.NewReader(content), nil); err == nil {
				checkFirstRows(t, r)
			}
		})
	})
}

func checkFirstRows(t *testing.T, r *table.Reader) {
	for range 10 {
		row, err := r.Next()
		if err == nil && len(row.Cells) != len(r.Columns) {
			t.Fatalf("row %d has %d cells for %d columns, and no error", row.Number, len(row.Cells), len(r.Columns))
		}
	}
}

// endless is a file that repeats a text without end.
type endless struct {
	text string
	at   int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.text[e.at:])
	e.at = (e.at + n) % len(e.text)
	return n, nil
}

func TestEndlessRowsAndHeaders(t *testing.T) {
	testenv.Slow(t)
	const vot, field = "<VOTABLE><TABLE>", `<FIELD datatype="char" arraysize="*"/>`
	long := strings.Repeat("x", 1<<20)
	for _, c := range []struct{ start, repeated, want string }{
		{"a,b\n1,2\n", `"` + long + "\n" + long + `",`, "a row is longer"},
		{vot + field + "<DATA><TABLEDATA><TR>", "<TD>" + long + "</TD>", "a row is longer"},
		{vot, `<FIELD name="` + long + `"/>`, "tags and descriptions need more"},
		{vot, "<a " + strings.Repeat(`xmlns:a="b" `, 50_000) + ">", "tags and descriptions need more"},
		{vot + "<a ", strings.Repeat(`a="" `, 100), "more than 100000 attributes"},
		{"# %ECSV 1.0\n# [" + strings.Repeat("?,", 400_000) + "]\n", "a\n", "ECSV header needs more"},
	} {
		hold := meter.NewHold(t.Context())
		r, err := table.NewReader(io.MultiReader(strings.NewReader(c.start), &endless{text: c.repeated}),
			table.Options{Hold: hold})
		for err == nil {
			_, err = r.Next()
		}
		if !strings.Contains(err.Error(), c.want) || hold.Bytes() > meter.MaxMemory/2 {
			t.Errorf("%.30q: got %v with %d bytes, want %q with half of a request's memory", c.repeated, err, hold.Bytes(), c.want)
		}
	}
}

func TestSkippingEndsWithTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	file := io.MultiReader(strings.NewReader("<VOTABLE><TABLE><FIELD/><DATA><TABLEDATA>"), &endless{text: "<a/>"})
	r, err := table.NewReader(file, table.Options{Hold: meter.NewHold(ctx)})
	if err == nil {
		cancel()
		_, err = r.Next()
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the end of the context", err)
	}
}

// TestECSVHeaderTakesLinearWork: for equal keys, the YAML library makes one error for each pair.
func TestECSVHeaderTakesLinearWork(t *testing.T) {
	const keys = 1000
	header := "# %ECSV 1.0\n# ---\n" + strings.Repeat("# a: 1\n", keys) + "# datatype:\n# - {name: a, unit: Jy}\na\n1\n"
	var got string
	if n := testing.AllocsPerRun(1, func() { got = read(header, table.Options{}) }); n > 50*keys || !strings.Contains(got, "Jy") {
		t.Errorf("got %.200q with %.0f allocations, want the unit Jy with at most %d", got, n, 50*keys)
	}
}

func TestIndexOfPandasBetweenBlanks(t *testing.T) {
	got := read(" time flux\n0 1.5 2\n1 2.5 3\n2 3.5 4\n", table.Options{})
	want := read(",time,flux\n0,1.5,2\n1,2.5,3\n2,3.5,4\n", table.Options{})
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
