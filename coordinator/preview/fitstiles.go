package preview

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"consort/shared/fits"
)

// Each pixel of a compressed image has to be decoded, and each tile is in memory.
const (
	maxTiledPixels = 128 << 20
	maxTilePixels  = 4 << 20
	maxTiles       = 1 << 18

	tilePixelMemory = 44 // bytes: compressed, unpacked, in order, and as a number
)

var tileMethods = []string{"RICE_1", "GZIP_1", "GZIP_2", "HCOMPRESS_1", "PLIO_1"}

// ditheredZero is the stored value of a pixel that is exactly 0 (FITS 4.0, section 10.2.1).
const ditheredZero = -2147483646

// tileReader reads an image that is compressed in tiles (FITS 4.0, section 10). Each tile is a row of a table.
type tileReader struct {
	hdu           *HDU
	method        string
	width, height int64 // of a tile
	depth         int64 // its planes
	columns       map[string]fits.Column

	pixelSize, block int // of Rice

	in  *input
	row int64 // offset of the current row
}

// newTileReader returns the reason if the image cannot be shown.
func newTileReader(hdu *HDU) (*tileReader, error) {
	h := hdu.header
	r := &tileReader{hdu: hdu, method: h.Text("ZCMPTYPE"), columns: map[string]fits.Column{}, pixelSize: 4, block: 32}
	r.width, r.height = min(h.Integer("ZTILE1", hdu.Width), hdu.Width), min(h.Integer("ZTILE2", 1), hdu.Height)
	r.depth = min(h.Integer("ZTILE3", 1), h.Integer("ZNAXIS3", 1))
	for _, n := range []string{"1", "2", "3"} {
		switch value := int(h.Integer("ZVAL"+n, 0)); h.Text("ZNAME" + n) {
		case "BYTEPIX":
			r.pixelSize = value
		case "BLOCKSIZE":
			r.block = value
		}
	}
	columns, err := h.Columns()
	for _, c := range columns {
		r.columns[h.Text("TTYPE"+c.Number)] = c
	}

	switch pixels := fits.Multiply(hdu.Width, hdu.Height); {
	case err != nil:
		return nil, err
	case r.method != "RICE_ONE" && !slices.Contains(tileMethods, r.method):
		return nil, fmt.Errorf("the compression %q is not supported; supported: %s", r.method, strings.Join(tileMethods, ", "))
	case r.width < 1 || r.height < 1 || r.depth < 1 || min(h.Integer("ZTILE4", 1), h.Integer("ZNAXIS4", 1)) > 1:
		return nil, errors.New("the tiles of the compressed image do not form one image or cube")
	case pixels < 0 || pixels > maxTiledPixels/r.depth || r.width*r.height > maxTilePixels/r.depth ||
		ceilDiv(hdu.Width, r.width)*ceilDiv(hdu.Height, r.height) > maxTiles:
		return nil, errors.New("the compressed image is too large")
	}
	return r, nil
}

// readTiles is readPixels for a compressed image. It does not subtract the dithering of quantised numbers, which is
// less than the noise.
func readTiles(in *input, hdu *HDU, maxSide int64) (*pixelGrid, error) {
	r, err := newTileReader(hdu)
	if err != nil {
		return nil, err
	}
	layer, tiles := hdu.Plane/r.depth, ceilDiv(hdu.Width, r.width)*ceilDiv(hdu.Height, r.height)
	skipped := fits.Multiply(fits.Multiply(layer, tiles), hdu.header.Integer("NAXIS1", 0))
	if skipped < 0 {
		return nil, fits.ErrTile
	}
	r.in, r.row = in, hdu.data+skipped
	depth := min(r.depth, hdu.Planes-layer*r.depth)
	if third := hdu.header.Integer("ZNAXIS3", 1); third > hdu.Plane {
		depth = min(depth, third-layer*r.depth)
	}
	factor := ceilDiv(max(hdu.Width, hdu.Height), maxSide)
	g := &pixelGrid{width: ceilDiv(hdu.Width, factor), height: ceilDiv(hdu.Height, factor)}
	if err := in.hold.Add(g.memory() + int(8*g.width*g.height+tilePixelMemory*r.width*r.height*depth)); err != nil {
		return nil, err
	}
	g.values = make([]float64, g.width*g.height)
	counts, buffer := make([]int, len(g.values)), make([]float64, r.width*r.height*depth)

	for top := int64(0); top < hdu.Height; top += r.height {
		for left := int64(0); left < hdu.Width; left += r.width {
			width, height := min(r.width, hdu.Width-left), min(r.height, hdu.Height-top)
			if err := r.next(buffer[:width*height*depth]); err != nil {
				return nil, err
			}
			plane := buffer[hdu.Plane%r.depth*width*height:]
			for y := range height {
				line := (top + y) / factor * g.width
				addPixels(g.values[line:], counts[line:], plane[y*width:][:width], left, factor, math.NaN())
			}
		}
	}
	scale, zero := hdu.header.Float("BSCALE", 1), hdu.header.Float("BZERO", 0)
	for i, n := range counts {
		g.values[i] = zero + scale*(g.values[i]/float64(n)) // NaN without pixels
	}
	return g, nil
}

// next reads the next tile.
func (r *tileReader) next(pixels []float64) error {
	defer func() { r.row += r.hdu.header.Integer("NAXIS1", 0) }()
	if err := r.in.ctx.Err(); err != nil {
		return err
	}
	bitpix := r.hdu.header.Integer("ZBITPIX", 0)
	tile, err := r.array("COMPRESSED_DATA", len(pixels))
	if err != nil {
		return err
	}
	if len(tile) == 0 { // its numbers could not be quantised
		if tile, err = r.array("GZIP_COMPRESSED_DATA", len(pixels)); err != nil {
			return err
		}
		return unpackTile(pixels, tile, bitpix < 0, false)
	}

	scale := r.number("ZSCALE", math.NaN())
	switch r.method {
	case "GZIP_1", "GZIP_2":
		isFloat := bitpix < 0 && (math.IsNaN(scale) || r.hdu.header.Text("ZQUANTIZ") == "NONE")
		if err = unpackTile(pixels, tile, isFloat, r.method == "GZIP_2"); isFloat {
			return err
		}
	case "HCOMPRESS_1":
		err = fits.DecodeHCompress(pixels, tile)
	case "PLIO_1":
		err = fits.DecodePLIO(pixels, tile)
	default:
		err = fits.DecodeRice(pixels, tile, r.pixelSize, r.block)
	}
	r.restore(pixels, scale)
	return err
}

// restore turns the stored integers of a tile into its values. A scale of NaN means that they are not quantised.
func (r *tileReader) restore(pixels []float64, scale float64) {
	blank, zero := r.number("ZBLANK", r.hdu.header.Float("BLANK", math.NaN())), r.number("ZZERO", 0)
	keepsZero := r.hdu.header.Text("ZQUANTIZ") == "SUBTRACTIVE_DITHER_2"
	for i, v := range pixels {
		switch {
		case v == blank:
			pixels[i] = math.NaN()
		case keepsZero && v == ditheredZero:
			pixels[i] = 0
		case !math.IsNaN(scale):
			pixels[i] = zero + scale*v
		}
	}
}

// cell returns the bytes of a column in the current row, or nil. What follows a failed read of the disk is not used.
func (r *tileReader) cell(c fits.Column) []byte {
	data := make([]byte, min(c.Size, 16))
	if n, _ := (cached{r.in}).ReadAt(data, r.row+c.Offset); n == 0 || n < len(data) {
		return nil
	}
	return data
}

// number returns a value of the tile, which is in a column, or for all tiles in the header.
func (r *tileReader) number(name string, missing float64) float64 {
	c := r.columns[name]
	bitpix := map[byte]int64{'I': 16, 'J': 32, 'K': 64, 'E': -32, 'D': -64}[c.Code]
	if data := r.cell(c); data != nil && bitpix != 0 && c.Length == 1 && !c.InHeap {
		return decodePixels(make([]float64, 1), data, bitpix)[0]
	}
	return r.hdu.header.Float(name, missing)
}

// array returns the bytes that a column has in the heap for a tile of n pixels.
func (r *tileReader) array(name string, n int) ([]byte, error) {
	c := r.columns[name]
	descriptor := r.cell(c)
	if !c.InHeap || descriptor == nil {
		return nil, fits.ErrTile
	}
	length, offset, err := r.hdu.header.Array(descriptor)
	if c.Code == 'I' { // of PLIO
		length *= 2
	}
	if err != nil || length > 9*int64(n)+1000 {
		return nil, fits.ErrTile
	}
	data := make([]byte, length)
	_, err = cached{r.in}.ReadAt(data, r.hdu.data+offset)
	return data, fits.Short(err)
}

// unpackTile reads a tile that gzip has compressed. Shuffled tiles have the first bytes of all pixels first.
func unpackTile(pixels []float64, tile []byte, isFloat, isShuffled bool) error {
	unpacked, err := gzip.NewReader(bytes.NewReader(tile))
	if err != nil {
		return fits.ErrTile
	}
	data, err := io.ReadAll(io.LimitReader(unpacked, 8*int64(len(pixels))))
	size := len(data) / len(pixels)
	if err != nil || len(data) != size*len(pixels) {
		return fits.ErrTile
	}
	if isShuffled {
		shuffled := bytes.Clone(data)
		for i := range data {
			data[i] = shuffled[i%size*len(pixels)+i/size]
		}
	}

	bitpix := int64(8 * size)
	if isFloat {
		bitpix = -bitpix
	}
	if size&(size-1) != 0 || size == 0 || isFloat && size < 4 {
		return fits.ErrTile
	}
	decodePixels(pixels, data, bitpix)
	return nil
}
