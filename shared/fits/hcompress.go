package fits

import (
	"encoding/binary"
	"math/bits"
)

// hTile has the coefficients of the H-transform of a tile, and at the end its pixels.
type hTile struct {
	width, height int
	values        []int64
	in            bitReader
}

// DecodeHCompress fills pixels from a tile that is compressed with HCOMPRESS_1 (section 10.4.4). The tile has the
// coefficients of a Haar wavelet transform: their bit planes as quadtrees, and then their signs. A tile that has lost
// precision is not smoothed.
func DecodeHCompress(pixels []float64, tile []byte) error {
	const headerSize = 25
	if len(tile) < headerSize || tile[0] != 0xdd || tile[1] != 0x99 {
		return ErrTile
	}
	number := func(at int) int { return int(int32(binary.BigEndian.Uint32(tile[at:]))) }
	t := hTile{height: number(2), width: number(6), in: bitReader{data: tile[headerSize:]}}
	if t.width < 1 || t.height < 1 || t.width*t.height != len(pixels) || max(tile[22], tile[23], tile[24]) > 62 {
		return ErrTile
	}
	t.values = make([]int64, len(pixels))

	left, top := (t.width+1)/2, (t.height+1)/2
	isWhole := t.readQuadrant(0, left, top, tile[22]) &&
		t.readQuadrant(left, t.width/2, top, tile[23]) &&
		t.readQuadrant(top*t.width, left, t.height/2, tile[23]) &&
		t.readQuadrant(top*t.width+left, t.width/2, t.height/2, tile[24]) && t.in.read(4) == 0
	t.in.read(t.in.count % 8) // the signs begin with a new byte
	for i, v := range t.values {
		if v != 0 && t.in.read(1) == 1 {
			t.values[i] = -v
		}
	}
	if !isWhole || t.in.isShort {
		return ErrTile
	}

	t.values[0] = int64(binary.BigEndian.Uint64(tile[14:]))
	for i := range t.values {
		t.values[i] *= int64(max(1, number(10)))
	}
	t.invert()
	for i, v := range t.values {
		pixels[i] = float64(v)
	}
	return nil
}

// halved returns a length after it was halved n times, each time rounded up.
func halved(length, n int) int { return (length + 1<<n - 1) >> n }

// readQuadrant reads the bit planes of a quarter of the coefficients, which begins at an index.
func (t *hTile) readQuadrant(start, width, height int, planes byte) bool {
	levels := bits.Len(uint(max(width, height, 1) - 1))
	for bit := int(planes) - 1; bit >= 0 && !t.in.isShort; bit-- {
		var codes []byte // for each block of 2 × 2 bits
		switch t.in.read(4) {
		case 0:
			codes = make([]byte, halved(width, 1)*halved(height, 1))
			for i := range codes {
				codes[i] = byte(t.in.read(4))
			}
		case 15:
			codes = []byte{t.readCode()}
			for n := levels - 1; n > 0; n-- {
				codes = t.refine(codes, halved(width, n), halved(height, n))
			}
		default:
			return false
		}
		for y := range height {
			for x := range width {
				t.values[start+y*t.width+x] |= int64(bitOf(codes, width, x, y)) << bit
			}
		}
	}
	return true
}

// bitOf returns one bit of a plane with a width, of which codes has the blocks.
func bitOf(codes []byte, width, x, y int) byte {
	return codes[y/2*halved(width, 1)+x/2] >> (3 - 2*(y%2) - x%2) & 1
}

// refine reads the next level of a quadtree: a code for each bit that is set, from the last to the first.
func (t *hTile) refine(codes []byte, width, height int) []byte {
	finer := make([]byte, width*height)
	for i := len(finer) - 1; i >= 0; i-- {
		if bitOf(codes, width, i%width, i/width) != 0 {
			finer[i] = t.readCode()
		}
	}
	return finer
}

// huffman has the values of the codes of 3 to 6 bits, and the first code of each length.
var huffman = []struct {
	first  uint32
	values []byte
}{{0, []byte{1, 2, 4, 8}}, {8, []byte{3, 5, 10, 12, 15}}, {26, []byte{6, 7, 9, 11, 13}}, {62, []byte{0, 14}}}

func (t *hTile) readCode() byte {
	code := t.in.read(2)
	for _, length := range huffman {
		if code = code<<1 | t.in.read(1); int(code-length.first) < len(length.values) {
			return length.values[code-length.first]
		}
	}
	return 0
}

// invert turns the coefficients into pixels. Each level doubles the resolution.
func (t *hTile) invert() {
	levels := bits.Len(uint(max(t.width, t.height) - 1))
	if levels == 0 {
		return
	}
	t.values[0] = roundTo(t.values[0], 2<<levels)
	line := make([]int64, max(t.width, t.height))
	for level := levels - 1; level >= 0; level-- {
		width, height := halved(t.width, level), halved(t.height, level)
		for y := range height {
			interleave(t.values[y*t.width:], line[:width], 1)
		}
		for x := range width {
			interleave(t.values[x:], line[:height], t.width)
		}
		for y := 0; y < height; y += 2 {
			for x := 0; x < width; x += 2 {
				t.invertBlock(y*t.width+x, x+1 < width, y+1 < height, level)
			}
		}
	}
}

// interleave moves the first half of len(line) values, which are step apart, to the even places.
func interleave(values, line []int64, step int) {
	for i := range line {
		line[i] = values[(i/2+i%2*halved(len(line), 1))*step]
	}
	for i, v := range line {
		values[i*step] = v
	}
}

// roundTo rounds to a multiple of a power of two, and halves away from zero.
func roundTo(v, unit int64) int64 {
	if v < 0 {
		return -roundTo(-v&(1<<63-1), unit)
	}
	return (v + unit/2) & -unit
}

// invertBlock turns a sum and three differences into 2 × 2 values. At the edges, a column or row is missing. The
// encoder has dropped the lowest bits, which follow from the others.
func (t *hTile) invertBlock(at int, hasRight, hasBelow bool, level int) {
	bit := int64(1) << level
	sum, across, down, cross := t.values[at], int64(0), int64(0), int64(0)
	if hasRight {
		across = roundTo(t.values[at+1], 2*bit)
	}
	if hasBelow {
		down = roundTo(t.values[at+t.width], 2*bit)
	}
	if hasRight && hasBelow {
		cross = roundTo(t.values[at+t.width+1], bit)
	}

	low := cross & bit
	towardsZero := func(v int64) int64 {
		if v < 0 {
			return v + low
		}
		return v - low
	}
	across, down = towardsZero(across), towardsZero(down)
	if next := (cross ^ across ^ down) & (2 * bit); sum < 0 && low == 0 {
		sum += next
	} else {
		sum += low - next
	}

	shift := 1
	if level == 0 {
		shift = 2
	}
	t.values[at] = (sum - down - across + cross) >> shift
	if hasRight {
		t.values[at+1] = (sum - down + across - cross) >> shift
	}
	if hasBelow {
		t.values[at+t.width] = (sum + down - across - cross) >> shift
	}
	if hasRight && hasBelow {
		t.values[at+t.width+1] = (sum + down + across + cross) >> shift
	}
}
