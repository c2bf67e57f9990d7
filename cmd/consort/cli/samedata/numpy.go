package samedata

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"consort/shared/fits"
	"consort/shared/lazyregexp"
)

const numPyStart = "\x93NUMPY"

var (
	numPyHeader = lazyregexp.New(`^\{'descr': (.*), 'fortran_order': \w+, 'shape': \(([\d, ]*)\)`)
	numPyField  = lazyregexp.New(`^\('[^'\\]*', '([<>|])([biufcSUVMm])(\d{1,9})(?:\[\w+\])?'(?:, \(([\d, ]*)\))?\)(?:, )?`)
)

func (c *comparer) compareNumPy(x, y *source) (Result, error) {
	header := readNumPyHeader(x)
	if header != readNumPyHeader(y) {
		return different("the arrays have different types or shapes"), nil
	}
	l := numPyLayout(header)
	if l == nil {
		return onlyBytes("the array has objects or nested fields"), nil
	}

	result, err := c.compareArrays(x, y, l.end, l)
	if !haveSameRest(x, y) {
		result.worsen(different("the bytes after the first array differ"))
	}
	return result, err
}

func readNumPyHeader(s *source) string {
	before := 12
	if s.beginsWith(numPyStart + "\x01") {
		before = 10
	}
	_, _ = s.Discard(before) // a damaged header has no layout
	header, _ := s.ReadSlice('\n')
	return strings.TrimSpace(string(header))
}

// numPyLayout returns nil for a header that it does not understand.
func numPyLayout(header string) *layout {
	parts := numPyHeader.FindStringSubmatch(header)
	if parts == nil {
		return nil
	}
	rest, isList := strings.CutPrefix(parts[1], "[")
	if !isList {
		rest = "('', " + rest + ")]"
	}

	l := &layout{}
	for rest != "]" {
		m := numPyField.FindStringSubmatch(rest)
		if m == nil {
			return nil
		}
		rest = rest[len(m[0]):]

		f := field{offset: l.rowSize, kind: m[2][0], width: product(1, m[3]), order: binary.LittleEndian}
		f.size = product(f.width, m[4])
		if m[1] == ">" {
			f.order = binary.BigEndian
		}
		switch f.kind {
		case 'U':
			f.size = fits.Multiply(f.size, 4)
		case 'c':
			f.kind = 'f'
			f.width /= 2
		}
		if f.size < 0 || f.size > 1<<32 {
			return nil
		}
		if slices.Contains(numberWidths[f.kind], f.width) {
			l.fields = append(l.fields, f)
		}
		l.rowSize += f.size
	}

	l.end = product(l.rowSize, parts[2])
	if l.end < 0 {
		return nil
	}
	return l
}

var numberWidths = map[byte][]int64{'f': {4, 8}, 'i': {1, 2, 4, 8}, 'u': {1, 2, 4, 8}}

// product multiplies n by the lengths of a shape such as "3, 4".
func product(n int64, shape string) int64 {
	for word := range strings.FieldsSeq(strings.ReplaceAll(shape, ",", " ")) {
		length, _ := strconv.ParseInt(word, 10, 64) // only digits
		n = fits.Multiply(n, length)
	}
	return n
}
