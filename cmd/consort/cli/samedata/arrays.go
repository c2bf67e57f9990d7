package samedata

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"sort"

	"consort/shared/fits"
)

// layout says where binary data have numbers. All other bytes must be equal.
type layout struct {
	rowSize int64
	end     int64   // of the last row
	fields  []field // ordered by their offsets
}

// field is a run of numbers in each row.
type field struct {
	offset, size int64
	width        int64 // of one number
	kind         byte  // as in NumPy: f, i or u; t for text
	order        binary.ByteOrder
	scale, zero  float64 // of FITS; a scale of 0 is none
}

// at returns the field that has a byte, or nil, and where the byte's number begins.
func (l *layout) at(position int64) (_ *field, start int64) {
	if position >= l.end || l.rowSize <= 0 {
		return nil, position
	}
	inRow := position % l.rowSize
	i := sort.Search(len(l.fields), func(i int) bool { return l.fields[i].offset > inRow }) - 1
	if i < 0 || inRow >= l.fields[i].offset+l.fields[i].size {
		return nil, position
	}
	f := &l.fields[i]
	return f, position - (inRow-f.offset)%f.width
}

func (f *field) decode(b []byte) (n number) {
	bits := uint64(b[0])
	switch f.width {
	case 2:
		bits = uint64(f.order.Uint16(b))
	case 4:
		bits = uint64(f.order.Uint32(b))
	case 8:
		bits = f.order.Uint64(b)
	}

	switch {
	case f.kind == 'f' && f.width == 4:
		n = single(float64(math.Float32frombits(uint32(bits))))
	case f.kind == 'f':
		n = double(math.Float64frombits(bits))
	case f.kind == 'i':
		unused := 64 - 8*f.width
		n = whole(int64(bits) << unused >> unused)
	case bits > math.MaxInt64:
		n = number{value: float64(bits), isWhole: true}
	default:
		n = whole(int64(bits))
	}

	if f.scale == 0 || f.scale == 1 && f.zero == 0 {
		return n
	}
	return number{value: f.zero + f.scale*n.float(), isWhole: n.isWhole}
}

// compareArrays compares the next size bytes.
func (c *comparer) compareArrays(x, y io.Reader, size int64, l *layout) (Result, error) {
	result := sameData
	a := make([]byte, min(size, 64<<10))
	b := make([]byte, len(a))
	for at := int64(0); at < size; {
		n := min(size-at, int64(len(a)))
		if _, start := l.at(at + n); start > at { // a piece ends between two numbers
			n = start - at
		}
		if _, err := io.ReadFull(x, a[:n]); err != nil {
			return Result{}, fits.Short(err)
		}
		if _, err := io.ReadFull(y, b[:n]); err != nil {
			return Result{}, fits.Short(err)
		}
		if !bytes.Equal(a[:n], b[:n]) {
			result.worsen(c.comparePiece(a[:n], b[:n], at, l))
		}
		at += n
	}
	return result, nil
}

func (c *comparer) comparePiece(a, b []byte, at int64, l *layout) Result {
	first := int64(-1)
	onlyNumbers := true
	for i := int64(0); i < int64(len(a)); i++ {
		if a[i] == b[i] {
			continue
		}
		if first < 0 {
			first = at + i
		}
		f, start := l.at(at + i)
		start -= at
		if f == nil || start < 0 || start+f.width > int64(len(a)) {
			onlyNumbers = false
			continue
		}

		end := start + f.width
		if f.kind != 't' {
			c.gaps.add(f.decode(a[start:end]), f.decode(b[start:end]))
		} else if !c.compareWords(string(a[start:end]), string(b[start:end])) {
			onlyNumbers = false
		}
		i = end - 1
	}
	return changed(onlyNumbers, "data at byte %d", first)
}
