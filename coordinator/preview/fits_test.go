package preview

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/fits"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// hduOf returns a header with the given lines, and its data. Both are padded to blocks.
func hduOf(data string, lines ...string) string {
	var b strings.Builder
	for _, line := range append(lines, "END") {
		fmt.Fprintf(&b, "%-80s", line)
	}
	return pad(b.String(), " ") + pad(data, "\x00")
}

func pad(text, with string) string {
	return text + strings.Repeat(with, int(fits.RoundUp(int64(len(text))))-len(text))
}

// imageOf returns a file with one image.
func imageOf(bitpix, width, height int, data string, more ...string) string {
	return hduOf(data, append([]string{"SIMPLE  = T", fmt.Sprint("BITPIX  = ", bitpix), "NAXIS   = 2",
		fmt.Sprint("NAXIS1  = ", width), fmt.Sprint("NAXIS2  = ", height)}, more...)...)
}

func fitsFileOf(content string) File { return fileOf("a.fits", "application/fits", content) }

var primary = hduOf("", "SIMPLE  =                    T / standard", "BITPIX  = 8", "NAXIS   = 0")

func TestCards(t *testing.T) {
	p := mustMake(t, fitsFileOf(hduOf("", "SIMPLE  = T", "BITPIX  = 8", "NAXIS   = 0",
		"NAME    = 'O''Hara / x '       / who [m/s]",
		"EXP     =              1.5D-03 / short",
		"LONG    = 'one &'  / first", "CONTINUE  'two &' / second", "CONTINUE  'three'",
		"HIERARCH ESO DET CHIP1 NAME = 'e2v' / detector",
		"HISTORY = not a value", "COMMENT   caf\xe9 \x1b", "", "EMPTY   = ''", "AMP     = 'a&'", "CONTINUE", "NONE    =")), 8)
	want := []Card{
		{"NAME", "O'Hara / x", "who [m/s]"}, {"EXP", "1.5D-03", "short"}, {"LONG", "one two three", "first second"},
		{"ESO DET CHIP1 NAME", "e2v", "detector"}, {"HISTORY", "", "= not a value"}, {"COMMENT", "", "café ␛"},
		{"EMPTY", "", ""}, {"AMP", "a", ""}, {"NONE", "", ""},
	}
	if diff := cmp.Diff(want, p.FITS.HDUs[0].Cards[3:]); diff != "" || p.Note != "" {
		t.Errorf("%s %s", p.Note, diff)
	}
}

func TestHDUs(t *testing.T) {
	const extension = "XTENSION= 'IMAGE   '"
	tile := []string{"XTENSION= 'BINTABLE'", "BITPIX  = 8", "NAXIS   = 2", "NAXIS1  = 8", "NAXIS2  = 1", "PCOUNT  = 0",
		"TFIELDS = 1", "TFORM1  = '1PB(3)'", "ZIMAGE  = T", "ZNAXIS  = 2", "ZNAXIS1 = 100", "ZNAXIS2 = 50", "ZBITPIX = 16",
		"ZCMPTYPE= 'BZIP2_1'"}
	file := primary +
		hduOf("12345678", extension, "BITPIX  = 8", "NAXIS   = 3", "NAXIS1  = 2", "NAXIS2  = 2", "NAXIS3  = 2",
			"EXTNAME = 'cube'") +
		hduOf("1234", extension, "BITPIX  = 16", "NAXIS   = 1", "NAXIS1  = 2") +
		hduOf("12345678", tile...) +
		"anything may follow"

	p := mustMake(t, fitsFileOf(file), 8)
	want := []HDU{
		{Kind: "header"},
		{Kind: "image", Name: "cube", Width: 2, Height: 2, Planes: 2, HasImage: true},
		{Kind: "image", Width: 2, Height: 1, Planes: 1, HasPlot: true},
		{Kind: "image", Width: 100, Height: 50, Planes: 1, Compressed: true,
			Note: `No image: the compression "BZIP2_1" is not supported; supported: RICE_1, GZIP_1, GZIP_2, HCOMPRESS_1, PLIO_1.`},
	}
	ignore := cmp.Options{cmpopts.IgnoreUnexported(HDU{}), cmpopts.IgnoreFields(HDU{}, "Cards")}
	if diff := cmp.Diff(want, p.FITS.HDUs, ignore); diff != "" || p.Note != "" {
		t.Errorf("%s %s", p.Note, diff)
	}
}

// binaryTable returns a file with one table.
func binaryTable(width, rows int, data string, more ...string) string {
	return primary + hduOf(data, append([]string{"XTENSION= 'BINTABLE'", "BITPIX  = 8", "NAXIS   = 2",
		fmt.Sprint("NAXIS1  = ", width), fmt.Sprint("NAXIS2  = ", rows), "PCOUNT  = 0", "GCOUNT  = 1"}, more...)...)
}

func TestFITSTable(t *testing.T) {
	zeros := strings.Repeat("\x00", 8)
	for name, c := range map[string]struct {
		file string
		want Table
	}{
		"unsigned and scaled": {binaryTable(11, 2, "\x80\x00\x00\x00\x00\x00\x00\x01\x00\x0a\x05"+zeros+"\xff\xff\x00",
			"TFIELDS = 3", "TFORM1  = 'K'", "TZERO1  = 9223372036854775808", "TTYPE1  = 'id' / label for column 1",
			"TFORM2  = '1I'", "TSCAL2  = 0.5", "TZERO2  = 1", "TNULL2  = -1", "TTYPE2  = 'v' / Velocity", "TUNIT2  = 'km/s'",
			"TFORM3  = '3X'"),
			Table{Columns: []Column{{Name: "id", Numeric: true},
				{Name: "v", Unit: "km/s", Description: "Velocity", Numeric: true}, {Name: "column 3"}},
				Rows: [][]string{{"1", "6", "000"}, {"9223372036854775808", "", "000"}}, Total: 2}},
		"text": {strings.Replace(binaryTable(10, 1, "M 51  -1.5", "TFIELDS = 2", "TFORM1  = 'A6'", "TBCOL1  = 1",
			"TFORM2  = 'F4.1'", "TBCOL2  = 7"), "'BINTABLE'", "'TABLE'   ", 1),
			Table{Columns: []Column{{Name: "column 1"}, {Name: "column 2", Numeric: true}},
				Rows: [][]string{{"M 51", "-1.5"}}, Total: 1}},
		"more rows": {binaryTable(1, 5000, strings.Repeat("\x07", 5000), "TFIELDS = 1", "TFORM1  = 'B'"),
			Table{Columns: []Column{{Name: "column 1", Numeric: true}},
				Rows: [][]string{{"7"}, {"7"}}, Total: 5000, More: true}},
		"no columns": {binaryTable(0, 0, ""), Table{}},
	} {
		p := mustMake(t, fitsFileOf(c.file), 2)
		if diff := cmp.Diff(&c.want, p.FITS.HDUs[1].Table); diff != "" || p.Note != "" {
			t.Errorf("%s: %s %s", name, p.Note, diff)
		}
	}
}

// cubeOf returns a cube without data.
func cubeOf(width, height, planes string) string {
	return hduOf("", "SIMPLE  = T", "BITPIX  = 8", "NAXIS   = 3",
		"NAXIS1  = "+width, "NAXIS2  = "+height, "NAXIS3  = "+planes)
}

func TestDamagedFITS(t *testing.T) {
	const max = "9223372036854775807"
	for name, c := range map[string]struct{ file, note string }{
		"no end":             {"SIMPLE  = T", "HDU 0: header: the file is truncated"},
		"endless header":     {"SIMPLE  = T" + strings.Repeat(" ", 3*maxHeader), "too much of the file"},
		"no axes":            {hduOf("", "SIMPLE  = T"), "HDU 0: the size of the data is invalid"},
		"negative size":      {imageOf(16, -5, 5, ""), "HDU 0: the size"},
		"overflow":           {cubeOf(max, max, "1"), "HDU 0: the size"},
		"huge heap":          {imageOf(8, 5, 5, "", "PCOUNT  = "+max), "HDU 0: the size"},
		"negative groups":    {imageOf(8, 5, 5, "", "GCOUNT  = -1"), "HDU 0: the size"},
		"unknown BITPIX":     {imageOf(7, 5, 5, ""), "HDU 0: the size"},
		"huge image":         {imageOf(8, 1<<30, 1<<29, ""), "HDU 0: the file is truncated"},
		"column too wide":    {binaryTable(4, 1, "1234", "TFIELDS = 1", "TFORM1  = '5A'"), "column 1 lies outside"},
		"unknown column":     {binaryTable(4, 1, "1234", "TFIELDS = 1", "TFORM1  = '5'"), "HDU 1: TFORM1 has"},
		"huge column":        {binaryTable(4, 1, "1234", "TFIELDS = 1", "TFORM1  = '"+max+"D'"), "HDU 1: TFORM1 has"},
		"table cut short":    {binaryTable(4000, 3, "1234", "TFIELDS = 1", "TFORM1  = '4A'"), "HDU 1: the file is truncated"},
		"second is cut":      {primary + "XTENSION= 'IMAGE'", "HDU 1: header: the file is truncated"},
		"negative in a cube": {cubeOf("1", "1", "-1"), "HDU 0: the size"},
	} {
		p := mustMake(t, fitsFileOf(c.file), 8)
		if !strings.Contains(p.Note, c.note) || len(p.FITS.HDUs) == 0 {
			t.Errorf("%s: %d HDUs, %q", name, len(p.FITS.HDUs), p.Note)
		}
	}
}

// TestManyCells describes many cells with few bytes: columns of a text table may all be at the same place.
func TestManyCells(t *testing.T) {
	lines := []string{"TFIELDS = 300"}
	for i := range 300 {
		lines = append(lines, fmt.Sprintf("TFORM%-3d= 'A200'", i+1), fmt.Sprintf("TBCOL%-3d= 1", i+1))
	}
	table := binaryTable(200, 200, strings.Repeat("x", 200*200), lines...)
	hdu := strings.Replace(table[len(primary):], "'BINTABLE'", "'TABLE'   ", 1)
	p := mustMake(t, fitsFileOf(primary+strings.Repeat(hdu, 30)), 200)

	size := 0
	for _, hdu := range p.FITS.HDUs {
		if hdu.Table == nil {
			continue
		}
		for _, row := range hdu.Table.Rows {
			size += len(strings.Join(row, ""))
		}
		if !hdu.Table.More {
			t.Error("a table looks complete")
		}
	}
	if size > maxTables || size < maxTables/2 {
		t.Errorf("%d bytes of cells", size)
	}
}
