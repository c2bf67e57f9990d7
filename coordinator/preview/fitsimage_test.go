package preview

import (
	"bytes"
	"encoding/binary"
	"errors"
	"image"
	"image/png"
	"io"
	"math"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"consort/shared/fits"
	"consort/shared/testenv"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

const m51 = "../../examples/pipeline/m51/m51.fits"

// grey returns the brightness of all pixels, from the top.
func grey(t testing.TB, f File, hdu, maxSide int) [][]uint8 {
	t.Helper()
	var out bytes.Buffer
	if err := FITSImage(t.Context(), &out, f, hdu, maxSide, "linear"); err != nil {
		t.Fatal(err)
	}
	img, err := png.Decode(&out)
	if err != nil {
		t.Fatal(err)
	}
	var rows [][]uint8
	for y := range img.Bounds().Dy() {
		rows = append(rows, img.(*image.Gray).Pix[y*img.Bounds().Dx():][:img.Bounds().Dx()])
	}
	return rows
}

func bigEndian(t testing.TB, values any) string {
	data, err := binary.Append(nil, binary.BigEndian, values)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestFITSImage(t *testing.T) {
	nan := math.NaN()
	upsideDown := [][]uint8{{170, 255}, {0, 85}}
	for name, c := range map[string]struct {
		file string
		want [][]uint8
	}{
		"8":   {imageOf(8, 2, 2, "\x00\x55\xaa\xff"), upsideDown},
		"16":  {imageOf(16, 2, 2, bigEndian(t, []int16{-3, -2, -1, 0})), upsideDown},
		"32":  {imageOf(32, 2, 2, bigEndian(t, []int32{-3e6, -2e6, -1e6, 0})), upsideDown},
		"64":  {imageOf(64, 2, 2, bigEndian(t, []int64{-3e12, -2e12, -1e12, 0})), upsideDown},
		"-32": {imageOf(-32, 2, 2, bigEndian(t, []float32{0, .25, .5, .75})), upsideDown},
		"-64": {imageOf(-64, 2, 2, bigEndian(t, []float64{-1.5e308, -.5e308, .5e308, 1.5e308})), upsideDown},

		"negative scale": {imageOf(8, 2, 2, "\x00\x55\xaa\xff", "BSCALE  = -1", "BZERO   = 5"),
			[][]uint8{{85, 0}, {255, 170}}},
		"blank": {imageOf(8, 2, 2, "\x01\x02\x03\xff", "BLANK   = 255"), [][]uint8{{255, 0}, {0, 128}}},
		"NaN and infinity": {imageOf(-64, 2, 2, bigEndian(t, []float64{1, nan, 2, math.Inf(1)})),
			[][]uint8{{255, 0}, {0, 0}}},
		"only NaN":  {imageOf(-64, 2, 2, bigEndian(t, []float64{nan, nan, nan, nan})), [][]uint8{{0, 0}, {0, 0}}},
		"one value": {imageOf(8, 2, 2, "\x05\x05\x05\x05"), [][]uint8{{128, 128}, {128, 128}}},
		"means of blocks": {imageOf(8, 5, 3, "\x00\x02\x04\x04\x09"+"\x00\x02\x04\x04\x09"+"\x09\x09\x09\x09\x01"),
			[][]uint8{{255, 255, 0}, {0, 96, 255}}},
		"cut short": {imageOf(8, 2, 2000, "")[:2880] + "\x00\x01", nil},
	} {
		side := 3
		if name == "cut short" {
			side = MaxSide
		}
		got := grey(t, fitsFileOf(c.file), 0, side)
		if name == "cut short" {
			if last := got[len(got)-1]; len(got) != 1000 || last[0] != 128 {
				t.Errorf("%s: %d rows, the last is %v", name, len(got), last)
			}
			continue
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("BITPIX or case %s: %s", name, diff)
		}
	}
}

func TestNoFITSImage(t *testing.T) {
	image := fitsFileOf(imageOf(8, 2, 2, "1234"))
	_, huge := newLargeImage(1<<28, 1<<20)
	for name, c := range map[string]struct {
		file    File
		hdu     int
		stretch string
		want    error
	}{
		"no such HDU": {image, 1, "log", ErrNoImage}, "negative HDU": {image, -1, "log", ErrNoImage},
		"huge HDU": {image, math.MaxInt, "log", ErrNoImage}, "no data": {fitsFileOf(primary), 0, "log", ErrNoImage},
		"only a line":       {fitsFileOf(imageOf(8, 2, 5000, strings.Repeat("1", 10_000))), 0, "log", ErrNoImage},
		"beyond all limits": {huge, 0, "log", ErrNoImage},
		"not FITS":          {fileOf("a", "", "text"), 0, "log", ErrNoImage}, "stretch": {image, 0, "cubic", ErrStretch},
	} {
		var out bytes.Buffer
		if err := FITSImage(t.Context(), &out, c.file, c.hdu, 100, c.stretch); !errors.Is(err, c.want) || out.Len() > 0 {
			t.Errorf("%s: %v, %d bytes", name, err, out.Len())
		}
	}
}

// TestPixelsAreRight compares the pixels of a real image with those that Astropy reads, in all formats.
func TestPixelsAreRight(t *testing.T) {
	python := testenv.Python(t)
	folder := t.TempDir()
	cmd := exec.Command(python, "testdata/convert.py", m51, folder)
	cmd.Stderr = t.Output()
	data, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	want := decodePixels(make([]float64, len(data)/8), data, -64)

	for _, format := range []string{"int16", "uint16", "int32", "int64", "float32", "float64"} {
		in := newInput(t.Context(), readFile(t, filepath.Join(folder, format+".fits")), maxPlane)
		got, err := readImage(in, 0, MaxSide)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(want, got.values) {
			t.Errorf("%s: the pixels differ", format)
		}
	}

	// Each compressed file has a plain one with the pixels that Astropy reads from it.
	compressed, _ := filepath.Glob(filepath.Join(folder, "*.fz"))
	if len(compressed) != 10 {
		t.Fatalf("Astropy wrote %d compressed files, want 10", len(compressed))
	}
	for _, path := range compressed {
		got, want := pixelsOf(t, readFile(t, path), 1), pixelsOf(t, readFile(t, path+".plain"), 0)
		if diff := cmp.Diff(want, got, cmpopts.EquateNaNs(), cmpopts.EquateApprox(1e-6, 0)); diff != "" {
			t.Errorf("%s: the pixels differ from Astropy's: %.500s", filepath.Base(path), diff)
		}
	}
}

func pixelsOf(t *testing.T, f File, hdu int) []float64 {
	t.Helper()
	grid, err := readImage(newInput(t.Context(), f, maxPlane), hdu, MaxSide)
	if err != nil {
		t.Fatalf("%s: %v", f.Name, err)
	}
	return grid.values
}

// largeImage is a FITS image whose pixels need no memory. It counts the bytes that are read.
type largeImage struct {
	header string
	read   int64
}

// ReadAt implements io.ReaderAt.
func (l *largeImage) ReadAt(p []byte, offset int64) (int, error) {
	l.read += int64(len(p))
	n := 0
	if offset < int64(len(l.header)) {
		n = copy(p, l.header[offset:])
	}
	for i := n; i < len(p); i++ {
		p[i] = byte((offset + int64(i)) >> 12)
	}
	return len(p), nil
}

func newLargeImage(width, height int) (*largeImage, File) {
	l := &largeImage{header: imageOf(-32, width, height, "")}
	return l, File{ReaderAt: l, Size: fits.RoundUp(int64(len(l.header)) + 4*int64(width)*int64(height))}
}

func TestLargeFITSImage(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ width, height, shownWidth, shownHeight int }{
		{20_000, 20_000, 1000, 1000}, {500_000, 500_000, 135, 135}, {1 << 20, 1 << 10, 1024, 1}, {1 << 10, 1 << 20, 1, 1024},
	} {
		large, f := newLargeImage(c.width, c.height)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := grey(t, f, 0, 10_000)
		runtime.ReadMemStats(&after)

		if len(got) != c.shownHeight || len(got[0]) != c.shownWidth {
			t.Errorf("%d × %d: shown are %d × %d", c.width, c.height, len(got[0]), len(got))
		}
		if large.read > maxPlane+maxRead {
			t.Errorf("%d × %d: %d bytes read", c.width, c.height, large.read)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 16<<20 {
			t.Errorf("%d × %d: %d bytes allocated", c.width, c.height, allocated)
		}
	}
}

func BenchmarkFITSImage(b *testing.B) {
	_, f := newLargeImage(4096, 4096)
	data := make([]byte, f.Size)
	if _, err := f.ReadAt(data, 0); err != nil {
		b.Fatal(err)
	}
	f.ReaderAt = bytes.NewReader(data)
	b.SetBytes(f.Size)
	b.ReportAllocs()
	for b.Loop() {
		if err := FITSImage(b.Context(), io.Discard, f, 0, 1024, "asinh"); err != nil {
			b.Fatal(err)
		}
	}
}
