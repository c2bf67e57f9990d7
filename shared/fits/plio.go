package fits

import "encoding/binary"

// DecodePLIO fills pixels from a tile that is compressed with PLIO_1 (section 10.4.3), as masks are. The tile is a
// list of instructions, each with a code of 4 bits and a number of 12.
func DecodePLIO(pixels []float64, tile []byte) error {
	word := func(i int) int { return int(int16(binary.BigEndian.Uint16(tile[2*i:]))) }
	if len(tile) < 6 {
		return ErrTile
	}
	first, end := 3, word(2)
	if end <= 0 && len(tile) >= 10 { // the newer header
		first, end = word(1), word(4)<<15+word(3)
	}
	if first < 0 || end > len(tile)/2 {
		return ErrTile
	}

	clear(pixels)
	value := 1
	put := func(n, v int) {
		n = max(0, min(n, len(pixels)))
		for i := range pixels[:n] {
			pixels[i] = float64(v)
		}
		pixels = pixels[n:]
	}
	for i := first; i < end; i++ {
		switch code, n := word(i)>>12, word(i)&0xfff; {
		case code == 0:
			put(n, 0)
		case code == 4:
			put(n, value)
		case code == 5:
			put(n-1, 0)
			put(1, value)
		case code == 1 && i+1 < end:
			i++
			value = word(i)<<12 + n
		case code == 2 || code == 6:
			value += n
			put(code/6, value)
		case code == 3 || code == 7:
			value -= n
			put(code/7, value)
		default:
			return ErrTile
		}
	}
	return nil
}
