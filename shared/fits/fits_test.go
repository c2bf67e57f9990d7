package fits

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func headerOf(lines ...string) []byte {
	var text []byte
	for _, line := range append(lines, "END") {
		text = fmt.Appendf(text, "%-80s", line)
	}
	return text
}

func TestLongValueIsWhole(t *testing.T) {
	lines := append([]string{"L       = 'a&'"}, slices.Repeat([]string{"CONTINUE  '0123456789&'"}, 500)...)
	data := headerOf(append(lines, "CONTINUE  'z'")...)
	h, err := ReadHeader(bytes.NewReader(data), 1<<20)
	if want := "a" + strings.Repeat("0123456789", 500) + "z"; err != nil || h.Text("L") != want {
		t.Errorf("got %d characters, %v; want %d", len(h.Text("L")), err, len(want))
	}
	if _, err := ReadHeader(bytes.NewReader(data), BlockSize); !errors.Is(err, ErrLongHeader) {
		t.Errorf("with a limit of one block: got %v, want ErrLongHeader", err)
	}
}

// riceTile has the first pixel 5, the code 2 (one plain bit), and the differences 0, +1 and -2: 010 10 010 011.
var riceTile = []byte{5, 0b010_10_010, 0b011_00000}

func TestDecodeRice(t *testing.T) {
	got := make([]float64, 3)
	if err := DecodeRice(got, riceTile, 1, 32); err != nil || !slices.Equal(got, []float64{5, 6, 4}) {
		t.Errorf("got %v, %v; want 5, 6, 4", got, err)
	}
	if err := DecodeRice(got, riceTile[:2], 1, 32); !errors.Is(err, ErrTile) {
		t.Errorf("a tile that is cut short: got %v, want ErrTile", err)
	}
}

func FuzzDecodeRice(f *testing.F) {
	f.Add(riceTile, 1, 32)
	f.Fuzz(func(t *testing.T, tile []byte, size, block int) {
		if err := DecodeRice(make([]float64, 40), tile, size, block); err != nil && !errors.Is(err, ErrTile) {
			t.Errorf("got %v, want ErrTile", err)
		}
	})
}

func FuzzReadHeader(f *testing.F) {
	f.Add(headerOf("XTENSION= 'BINTABLE'", "BITPIX  = 8", "NAXIS   = 1", "NAXIS1  = 8", "TFIELDS = 1", "TFORM1  = 'PE'"))
	f.Fuzz(func(t *testing.T, data []byte) {
		testenv.CheckAllocations(t, 1<<20+100*len(data), func() {
			h, _ := ReadHeader(bytes.NewReader(data), 1<<20)
			if size, _ := h.DataSize(); size < 0 || size > MaxSize {
				t.Errorf("the size %d is out of range", size)
			}
			columns, _ := h.Columns()
			for _, c := range columns {
				if c.Offset < 0 || c.Size < 0 || c.Offset+c.Size > h.Integer("NAXIS1", 0) {
					t.Errorf("column %+v is outside of the rows", c)
				}
			}
		})
	})
}
