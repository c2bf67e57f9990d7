package fits

import (
	"testing"

	"consort/shared/testenv"
)

// FuzzTiles checks that no tile makes a decoder panic. Package preview compares the pixels with those of funpack.
func FuzzTiles(f *testing.F) {
	f.Add([]byte("\xdd\x99\x00\x00\x00\x04\x00\x00\x00\x05\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x40\x01\x01\x00" +
		"\xf0\x01\x23\x45\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("\x00\x00\x00\x07\xff\x9c\x00\x0a\x00\x00\x00\x00\x00\x00\x50\x03\x10\x01\x00\x02"))
	f.Fuzz(func(t *testing.T, tile []byte) {
		testenv.CheckAllocations(t, 1<<20+100*len(tile), func() {
			for _, decode := range []func([]float64, []byte) error{DecodeHCompress, DecodePLIO} {
				if err := decode(make([]float64, 20), tile); err != nil && err != ErrTile {
					t.Errorf("got %v, want ErrTile", err)
				}
			}
		})
	})
}
