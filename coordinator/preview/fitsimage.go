package preview

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"math"
	"slices"
)

var (
	// ErrNoImage is returned for an HDU that does not exist, or has no image that can be shown.
	ErrNoImage = errors.New("no image that can be shown")

	// ErrStretch is returned for an unknown stretch.
	ErrStretch = errors.New("unknown stretch; supported: linear, asinh, log")
)

const (
	// MaxSide is the largest width and height of an image that FITSImage writes, in pixels.
	MaxSide = 1024

	maxPlane  = 256 << 20 // bytes read of an image; larger ones are shown from a part of their rows
	chunkSize = 128 << 10 // bytes; a multiple of all sizes of pixels
)

// stretches turn values from 0 to 1 into brightness from 0 to 1.
var stretches = map[string]func(float64) float64{
	"linear": func(v float64) float64 { return v },
	"asinh":  func(v float64) float64 { return math.Asinh(10*v) / math.Asinh(10) },
	"log":    func(v float64) float64 { return math.Log1p(1000*v) / math.Log1p(1000) },
}

// FITSImage writes the image of an HDU, or the middle plane of a cube, as a grey PNG. The first row is at the bottom.
// An image wider or higher than maxSide is reduced by a whole factor, by the mean of its pixels. Missing pixels are
// black. The stretch is "linear", "asinh" or "log". Nothing is written before an error of the file.
func FITSImage(ctx context.Context, w io.Writer, f File, hdu, maxSide int, stretch string) error {
	brightness := stretches[stretch]
	if brightness == nil {
		return fmt.Errorf("%w: not %.80q", ErrStretch, stretch)
	}
	in := newInput(ctx, f, maxPlane+maxRead)
	defer in.hold.Release()
	pixels, err := readImage(in, hdu, min(max(maxSide, 1), MaxSide))
	if err := in.failure(); err != nil {
		return fmt.Errorf("read HDU %d of %q: %w", hdu, f.Name, err)
	}
	if err != nil {
		return fmt.Errorf("HDU %d of %q: %w: %w", hdu, f.Name, ErrNoImage, err)
	}
	encoder := png.Encoder{CompressionLevel: png.BestSpeed}
	return encoder.Encode(w, pixels.draw(brightness))
}

// readImage finds an HDU and reads its image.
func readImage(in *input, hdu, maxSide int) (*pixelGrid, error) {
	in, err := in.unpacked(2 * maxPlane)
	if err != nil {
		return nil, err
	}
	hdus, err := readHDUs(in, min(hdu, maxHDUs-1)+1) // a damaged file can have an image, too
	if hdu < 0 || hdu >= len(hdus) {
		return nil, cmp.Or(err, errors.New("the file has no such HDU"))
	}
	if !hdus[hdu].HasImage {
		return nil, cmp.Or(err, errors.New(cmp.Or(hdus[hdu].Note, "it is a "+hdus[hdu].Kind)))
	}
	if hdus[hdu].Compressed {
		return readTiles(in, &hdus[hdu], int64(maxSide))
	}
	return readPixels(in, &hdus[hdu], int64(maxSide))
}

// pixelGrid is an image of reduced size. Missing pixels are NaN.
type pixelGrid struct {
	width, height int64
	values        []float64 // row by row, in the order of the file
}

// memory returns the bytes for making a grid and its picture.
func (g *pixelGrid) memory() int { return 2<<20 + int(10*g.width*g.height+8*g.width) }

// pixelReader reads an image in chunks, so that its size does not matter for the use of memory.
type pixelReader struct {
	in      *input
	start   int64 // offset of the image
	rowSize int64 // bytes
	bitpix  int64
	blank   float64 // NaN: there is none
	factor  int64   // each pixel of the grid is the mean of factor × factor pixels

	chunk  []byte
	values []float64 // of chunk
}

func readPixels(in *input, hdu *HDU, maxSide int64) (*pixelGrid, error) {
	h := hdu.header
	r := &pixelReader{in: in, start: hdu.data, rowSize: hdu.Width * h.BytesPerValue(), bitpix: h.Integer("BITPIX", 0)}
	r.start += hdu.Plane * r.rowSize * hdu.Height
	r.chunk, r.values = make([]byte, min(chunkSize, r.rowSize)), make([]float64, min(chunkSize, hdu.Width))
	r.blank = math.NaN()
	if r.bitpix > 0 && h.Text("BLANK") != "" {
		r.blank = h.Float("BLANK", math.NaN())
	}
	rowStep := ceilDiv(r.rowSize*hdu.Height, maxPlane)
	r.factor = max(ceilDiv(max(hdu.Width, hdu.Height), maxSide), rowStep)

	g := &pixelGrid{width: ceilDiv(hdu.Width, r.factor), height: ceilDiv(hdu.Height, r.factor)}
	if err := in.hold.Add(g.memory()); err != nil {
		return nil, err
	}
	g.values = make([]float64, g.width*g.height)
	counts := make([]int, g.width)
	scale, zero := h.Float("BSCALE", 1), h.Float("BZERO", 0)
	for y := int64(0); y < hdu.Height; y += rowStep {
		line := y / r.factor
		sums := g.values[line*g.width:][:g.width]
		if err := r.addRow(sums, counts, y); err != nil {
			return nil, err
		}
		if isLast := y+rowStep >= hdu.Height || (y+rowStep)/r.factor > line; isLast {
			for i, n := range counts {
				sums[i] = zero + scale*(sums[i]/float64(n)) // NaN without pixels
			}
			clear(counts)
		}
	}
	return g, nil
}

// addRow adds the pixels of row y to a row of the grid. What is missing at the end of the file counts as no pixels.
func (r *pixelReader) addRow(sums []float64, counts []int, y int64) error {
	for x, at := int64(0), int64(0); at < r.rowSize; at += int64(len(r.chunk)) {
		n, err := r.in.ReadAt(r.chunk[:min(int64(len(r.chunk)), r.rowSize-at)], r.start+y*r.rowSize+at)
		if err != nil && err != io.EOF {
			return err
		}
		pixels := decodePixels(r.values, r.chunk[:n], r.bitpix)
		addPixels(sums, counts, pixels, x, r.factor, r.blank)
		x += int64(len(pixels))
	}
	return nil
}

func ceilDiv(a, b int64) int64 { return (a + b - 1) / b }

// decodePixels returns the numbers in data. It uses the memory of values.
func decodePixels(values []float64, data []byte, bitpix int64) []float64 {
	switch bitpix {
	case 8:
		values = values[:len(data)]
		for i := range values {
			values[i] = float64(data[i])
		}
	case 16:
		values = values[:len(data)/2]
		for i := range values {
			values[i] = float64(int16(binary.BigEndian.Uint16(data[2*i:])))
		}
	case 32:
		values = values[:len(data)/4]
		for i := range values {
			values[i] = float64(int32(binary.BigEndian.Uint32(data[4*i:])))
		}
	case 64:
		values = values[:len(data)/8]
		for i := range values {
			values[i] = float64(int64(binary.BigEndian.Uint64(data[8*i:])))
		}
	case -32:
		values = values[:len(data)/4]
		for i := range values {
			values[i] = float64(math.Float32frombits(binary.BigEndian.Uint32(data[4*i:])))
		}
	case -64:
		values = values[:len(data)/8]
		for i := range values {
			values[i] = math.Float64frombits(binary.BigEndian.Uint64(data[8*i:]))
		}
	}
	return values
}

// addPixels adds the pixels of a row from column x on to the sums of a row of the grid.
func addPixels(sums []float64, counts []int, pixels []float64, x, factor int64, blank float64) {
	for len(pixels) > 0 {
		column := x / factor
		n := min((column+1)*factor-x, int64(len(pixels)))
		sum, count := 0.0, 0
		for _, v := range pixels[:n] {
			if v != blank && v-v == 0 { // neither NaN nor infinite
				sum += v
				count++
			}
		}
		sums[column] += sum
		counts[column] += count
		pixels, x = pixels[n:], x+n
	}
}

// draw shows values between two percentiles, so that a few extreme pixels do not make the others invisible.
func (g *pixelGrid) draw(brightness func(float64) float64) *image.Gray {
	low, high := g.percentiles(0.005, 0.998)
	img := image.NewGray(image.Rect(0, 0, int(g.width), int(g.height)))
	for i, v := range g.values {
		if math.IsNaN(v) {
			continue
		}
		level := 0.5 // of an image with only one value
		if high > low {
			level = min(max((v/2-low/2)/(high/2-low/2), 0), 1) // halves do not overflow
		}
		x, y := i%int(g.width), int(g.height)-1-i/int(g.width)
		img.Pix[y*img.Stride+x] = uint8(255*brightness(level) + 0.5)
	}
	return img
}

// percentiles uses up to 100,000 pixels from all over the image.
func (g *pixelGrid) percentiles(low, high float64) (float64, float64) {
	var sample []float64
	step := len(g.values)/100_000 + 1
	for i := 0; i < len(g.values); i += step {
		if v := g.values[i]; v-v == 0 {
			sample = append(sample, v)
		}
	}
	if len(sample) == 0 {
		return 0, 0
	}
	slices.Sort(sample)
	last := float64(len(sample) - 1)
	return sample[int(low*last)], sample[int(math.Ceil(high*last))]
}
