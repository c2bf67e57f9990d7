package preview

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"consort/shared/meter"
	"consort/shared/testenv"
)

// addSeeds adds a file of each kind.
func addSeeds(f *testing.F) {
	vot, err := os.ReadFile("testdata/every_type.vot")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(vot)
	for _, name := range []string{"rice.fits.fz", "scaled-text-table.fits", "two-tables.vot"} {
		data, err := os.ReadFile("testdata/variants/" + name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	for _, content := range []string{
		"a,b\n1,\"x\"\n", "# %ECSV 1.0\n# - {name: a, unit: m}\na b\n1 2\n", pngOf(f, 3),
		"<svg/>", svgOf(gnuplotHead + matplotlibHead), "text \x1b", compress(f, "a\n"),
		imageOf(16, 2, 2, "12345678", "BLANK   = 3", "BSCALE  = 2.5"), imageOf(-32, 3, 2, strings.Repeat("@\x00\x00\x01", 6)),
		hduOf("", "SIMPLE  = T", "BITPIX  = 8", "NAXIS   = 0", "LONG    = 'a&'", "CONTINUE  'b'", "HIERARCH ESO A = 1 / b"),
		binaryTable(12, 2, strings.Repeat("x", 24), "TFIELDS = 3", "TFORM1  = 'K'",
			"TZERO1  = 1.5", "TFORM2  = '3A'", "TFORM3  = 'L'"),
	} {
		f.Add([]byte(content))
	}
}

// FuzzMake also checks what pages rely on: clean text, and as many cells as columns.
func FuzzMake(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, content []byte) {
		testenv.CheckAllocations(t, meter.MaxMemory, func() {
			start := time.Now()
			p, err := Make(t.Context(), fileOf("a.csv", "", string(content)), 5)
			if err != nil {
				t.Fatal(err)
			}
			if took := time.Since(start); took > time.Minute {
				t.Errorf("took %s", took)
			}

			checkLine(t, p.Note)
			checkTable(t, p.Table)
			if p.FITS == nil {
				return
			}
			for _, hdu := range p.FITS.HDUs {
				checkLine(t, hdu.Name)
				checkTable(t, hdu.Table)
				for _, c := range hdu.Cards {
					checkLine(t, c.Key+c.Value+c.Comment)
				}
			}
		})
	})
}

func checkTable(t *testing.T, table *Table) {
	if table == nil {
		return
	}
	for _, c := range table.Columns {
		checkLine(t, c.Name+c.Unit+c.Description)
	}
	for _, row := range table.Rows {
		if len(row) != len(table.Columns) {
			t.Errorf("%d cells for %d columns", len(row), len(table.Columns))
		}
		checkLine(t, strings.Join(row, ""))
	}
}

func checkLine(t *testing.T, text string) {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		t.Errorf("not clean: %q", text)
	}
}

func FuzzFITSImage(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, content []byte) {
		testenv.CheckAllocations(t, meter.MaxMemory, func() {
			for hdu := range 2 {
				err := FITSImage(t.Context(), io.Discard, fitsFileOf(string(content)), hdu, 20, "log")
				if err != nil && !errors.Is(err, ErrNoImage) {
					t.Error(err)
				}
			}
		})
	})
}
