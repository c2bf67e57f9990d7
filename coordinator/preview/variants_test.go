package preview

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// summary returns the columns with their units, and the rows.
func summary(t *Table) string {
	if t == nil {
		return ""
	}
	var names []string
	for _, c := range t.Columns {
		names = append(names, strings.TrimSuffix(c.Name+"/"+c.Unit, "/"))
	}
	text := strings.Join(names, "¦")
	for _, row := range t.Rows {
		text += "\n" + strings.Join(row, "¦")
	}
	return text
}

// TestVariants reads files as people and real programs save them. Their data are invented.
func TestVariants(t *testing.T) {
	for name, want := range map[string]struct{ table, note string }{
		"two-tables.vot":         {"a\n1", `The file has 1 more table: "sources".`},
		"error.vot":              {"", "The file has no table: the file reports an error: No such object."},
		"astropy-booleans.vot":   {"id¦ok\n1¦1\n2¦0\n3¦1", ""},
		"scaled-text-table.fits": {"v\n100.5\n101\n101.5", ""},
		"hash-rows.csv": {"id¦mag\n#1¦12.1\n#2¦13.5\n3¦14.0",
			"Line 2 begins with # and is read as a row, not as a comment (2 such lines)."},
		"lone-quote.tsv": {"name¦band¦mag\nVega¦V¦0.03\nDeneb¦\"¦1.25\nRigel¦B¦0.1",
			"Line 3 has a quotation mark that does not enclose a cell, so the mark is read as text."},
		"numeric-names.csv": {"name¦z¦250¦350\nM31¦0.001¦1.1¦2.2", ""},
		"blanks.csv":        {"time¦flux\n1.0e+00¦2.0e+00\n2.0e+00¦3.0e+00", ""},
		"pipe-in-name.csv":  {"name¦|b|¦mag\nVega¦19.2¦0.03", ""},
		"windows-1252.csv":  {"name¦ra¦note\nVega¦279.2¦étoile à 5 µm\nSirius¦101.3¦ok", ""},
		"long-description.ecsv": {"source_id¦ra/deg¦mag/mag¦n¦name¦ok¦flux/Jy\n" +
			"5853498713190525696¦83.633083¦12.3¦1¦Crab Nebula¦True¦1.0\n" +
			"2¦1e-05¦¦2¦a,b¦False¦2.0\n3¦359.9¦14.5¦¦#3¦True¦3.0", ""},
	} {
		p := mustMake(t, readFile(t, "testdata/variants/"+name), 8)
		if p.FITS != nil {
			p.Table = p.FITS.HDUs[1].Table
		}
		if got := summary(p.Table); got != want.table || p.Note != want.note {
			t.Errorf("%s: got %q with the note %q, want %q", name, got, p.Note, want)
		}
	}
}

func TestCompressedImages(t *testing.T) {
	var ramp []float64
	for i := range 256 {
		ramp = append(ramp, float64(i%16+i/16))
	}
	rice := readFile(t, "testdata/variants/rice.fits.fz")
	if got := pixelsOf(t, rice, 1); !slices.Equal(got, ramp) || !mustMake(t, rice, 8).FITS.HDUs[1].HasImage {
		t.Errorf("Rice: got %v, want a picture of x + y", got)
	}

	large := readFile(t, "testdata/variants/large.fits.gz")
	if p := mustMake(t, large, 8); p.Note != "" || len(p.FITS.HDUs) != 1 || !p.FITS.HDUs[0].HasImage {
		t.Errorf("gzip: got the note %q and %d HDUs, want one with a picture", p.Note, len(p.FITS.HDUs))
	}
	if got := len(pixelsOf(t, large, 0)); got != 550*550 {
		t.Errorf("gzip: got %d pixels, want 550 × 550", got)
	}
}

// TestTableAfterLargeImage needs to unpack again, because the rows are read after all headers.
func TestTableAfterLargeImage(t *testing.T) {
	image := imageOf(8, 2100, 2100, strings.Repeat("\x00", 2100*2100))
	table := binaryTable(40_000, 2, "\x07"+strings.Repeat("\x08", 79_999), "TFIELDS = 1", "TFORM1  = 'B'")[len(primary):]
	p := mustMake(t, fitsFileOf(compress(t, image+table+table+table)), 8)
	if len(p.FITS.HDUs) != 4 || summary(p.FITS.HDUs[1].Table) != "column 1\n7\n8" || p.Note != "" {
		t.Errorf("got %d HDUs and the note %q, want 4 HDUs and the rows 7 and 8", len(p.FITS.HDUs), p.Note)
	}
}

func TestNotes(t *testing.T) {
	const table = `<TABLE><FIELD name="a" datatype="int"/><DATA>%s</DATA></TABLE>`
	binary := fmt.Sprintf(table, `<BINARY><STREAM encoding="base64">AAAAAQ==</STREAM></BINARY>`)
	for want, content := range map[string]string{
		"more than 50 HDUs":      primary + strings.Repeat(binaryTable(0, 0, "")[len(primary):], 50),
		"The file has 2 more ta": "<VOTABLE>" + binary + binary + binary + "</VOTABLE>",
		"rows were left out":     "<VOTABLE>" + binary + `<INFO name="QUERY_STATUS" value="OVERFLOW"/></VOTABLE>`,
		"an error: bad RA":       `<VOTABLE><INFO name="Error" value="bad RA"/></VOTABLE>`,
		"in another file":        "<VOTABLE>" + fmt.Sprintf(table, `<FITS><STREAM href="a"/></FITS>`) + "</VOTABLE>",
		"Line 3, column 2: wrong number of cells: 1 instead of 2.": "a,b\n1,2\n3\n",
	} {
		if got := mustMake(t, fileOf("a.csv", "", content), 8).Note; !strings.Contains(got, want) {
			t.Errorf("got the note %q, want %q in it", got, want)
		}
	}
}

func TestNumbersAreNotCut(t *testing.T) {
	const number = "1.0122748792299594e-12"
	for shift := range len(number) + 1 {
		content := strings.Repeat("x", shift) + strings.Repeat(" "+number, maxText/len(number))
		cell := mustMake(t, fileOf("a.csv", "", "a,b\n1,"+content+"\n"), 8).Table.Rows[0][1]
		text := mustMake(t, fileOf("a.txt", "", content), 8).Text.Content
		for _, shown := range []string{strings.TrimSuffix(cell, cutMark), text} {
			if words := strings.Fields(shown); words[len(words)-1] != number {
				t.Errorf("a shortened text ends with %q, want %q", words[len(words)-1], number)
			}
		}
	}
}
