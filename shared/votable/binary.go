package votable

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"consort/shared/usertext"
)

// Binary describes values in VOTable's binary formats. Those of FITS binary tables are the same.
type Binary struct {
	Datatype Datatype
	Null     *int64 // the integer that means "no value"; nil: there is none

	// FITS tables may store numbers as (value - Zero) / Scale. A Scale of 0 means that they are stored as they are.
	Scale, Zero float64
}

// Limits of numbers as text, which can be far longer than their bytes.
const (
	MaxCellText = 32 << 20 // bytes
	MaxRowText  = 64 << 20
)

// ErrLongRow is returned for a row over these limits.
var ErrLongRow = fmt.Errorf("as text, a row is longer than %d bytes, or a cell is longer than %d", MaxRowText, MaxCellText)

// Memory returns at least how many bytes Text needs for data of a size.
func (b *Binary) Memory(size int64) int {
	perByte := int64(8) // a bit, and a boolean or a float with its blank, have no more
	switch {
	case b.Datatype == Char || b.Datatype == UnicodeChar:
		perByte = 3
	case b.Scale != 0 && (b.Scale != 1 || b.Zero != 0):
		perByte = 32
	}
	return int(size + 3*min(perByte*size, MaxCellText))
}

// bitsOf has the size of each datatype.
var bitsOf = map[Datatype]int64{
	Bit: 1, Boolean: 8, UnsignedByte: 8, Char: 8, Short: 16, UnicodeChar: 16, Int: 32, Float: 32, Long: 64, Double: 64,
	FloatComplex: 64, DoubleComplex: 128,
}

// Size returns the number of bytes of n values, which is 0 for an unknown datatype. n must be less than 1<<55.
func (d Datatype) Size(n int64) int64 { return (bitsOf[d]*n + 7) / 8 }

// Text returns n values as they would be in TABLEDATA: an array has spaces between its values. It ignores values that
// are not completely in data, and ends after more than MaxCellText bytes.
func (b *Binary) Text(data []byte, n int64) string {
	switch b.Datatype {
	case Char:
		text, _, _ := strings.Cut(string(data), "\x00")
		if !utf8.ValidString(text) {
			text = usertext.Decode([]byte(text))
		}
		return strings.TrimRight(text, " ")
	case UnicodeChar:
		return utf16Text(data)
	case Bit:
		return bitText(data, n)
	}

	size := int(b.Datatype.Size(1))
	var text []byte
	for isArray := n > 1; size > 0 && len(data) >= size && n > 0 && len(text) <= MaxCellText; {
		if len(text) > 0 {
			text = append(text, ' ')
		}
		before := len(text)
		if text = b.appendValue(text, data[:size]); isArray && len(text) == before {
			text = append(text, '?') // keeps the other values in their places
		}
		data = data[size:]
		n--
	}
	return string(text)
}

func utf16Text(data []byte) string {
	var units []uint16
	for ; len(data) >= 2; data = data[2:] {
		units = append(units, binary.BigEndian.Uint16(data))
	}
	text, _, _ := strings.Cut(string(utf16.Decode(units)), "\x00")
	return strings.TrimRight(text, " ")
}

func bitText(data []byte, n int64) string {
	var text []byte
	for i := range min(n, 8*int64(len(data)), MaxCellText+1) {
		text = append(text, '0'+data[i/8]>>(7-i%8)&1)
	}
	return string(text)
}

func (b *Binary) appendValue(dst, data []byte) []byte {
	switch b.Datatype {
	case Boolean:
		return appendBoolean(dst, data[0])
	case UnsignedByte:
		return b.appendInteger(dst, int64(data[0]))
	case Short:
		return b.appendInteger(dst, int64(int16(binary.BigEndian.Uint16(data))))
	case Int:
		return b.appendInteger(dst, int64(int32(binary.BigEndian.Uint32(data))))
	case Long:
		return b.appendInteger(dst, int64(binary.BigEndian.Uint64(data)))
	case Float, FloatComplex:
		dst = b.appendNumber(dst, float64(math.Float32frombits(binary.BigEndian.Uint32(data))), 32)
	case Double, DoubleComplex:
		dst = b.appendNumber(dst, math.Float64frombits(binary.BigEndian.Uint64(data)), 64)
	}

	switch b.Datatype {
	case FloatComplex:
		return b.appendNumber(append(dst, ' '), float64(math.Float32frombits(binary.BigEndian.Uint32(data[4:]))), 32)
	case DoubleComplex:
		return b.appendNumber(append(dst, ' '), math.Float64frombits(binary.BigEndian.Uint64(data[8:])), 64)
	}
	return dst
}

func appendBoolean(dst []byte, c byte) []byte {
	switch c {
	case 'T', 't', '1':
		return append(dst, "true"...)
	case 'F', 'f', '0':
		return append(dst, "false"...)
	}
	return dst // no value
}

func (b *Binary) appendInteger(dst []byte, v int64) []byte {
	switch {
	case b.Null != nil && v == *b.Null:
		return dst
	case b.Scale == 0 || b.Scale == 1 && b.Zero == 0:
		return strconv.AppendInt(dst, v, 10)
	case b.Scale == 1 && b.Zero == math.Trunc(b.Zero) && math.Abs(b.Zero) < 1e30:
		// That is how FITS stores unsigned integers. A float64 would lose digits.
		zero, _ := big.NewFloat(b.Zero).Int(nil)
		return zero.Add(zero, big.NewInt(v)).Append(dst, 10)
	}
	return b.appendNumber(dst, float64(v), 64)
}

// Scaled returns the text of a stored number, after scaling.
func (b *Binary) Scaled(v float64) string { return string(b.appendNumber(nil, v, 64)) }

// appendNumber avoids exponents for numbers of usual size, such as Julian dates.
func (b *Binary) appendNumber(dst []byte, v float64, bits int) []byte {
	if b.Scale != 0 && (b.Scale != 1 || b.Zero != 0) {
		v, bits = b.Zero+b.Scale*v, 64
	}
	if size := math.Abs(v); size == 0 || size >= 1e-4 && size < 1e15 {
		return strconv.AppendFloat(dst, v, 'f', -1, bits)
	}
	return strconv.AppendFloat(dst, v, 'g', -1, bits)
}
