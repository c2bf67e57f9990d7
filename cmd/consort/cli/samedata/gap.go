package samedata

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"math"
	"regexp"
	"strconv"
	"strings"

	"consort/shared/fits"
	"consort/shared/table"
)

// Gap is a number of one file, and the number in its place in another. The zero value is no difference.
type Gap struct{ a, b number }

// number is exact also for whole numbers of 64 bits, such as nanoseconds and ids.
type number struct {
	value float64
	rest  int64
}

func whole(n int64) number { return number{float64(n &^ 0xfff), n & 0xfff} }

func (n number) String() string {
	if n.rest != 0 {
		return strconv.FormatInt(int64(n.value)+n.rest, 10)
	}
	return strconv.FormatFloat(n.value, 'g', -1, 64)
}

func (g Gap) size() float64 {
	if g.a == g.b || math.IsNaN(g.a.value) && math.IsNaN(g.b.value) {
		return 0
	} else if d := math.Abs(g.a.value - g.b.value + float64(g.a.rest-g.b.rest)); !math.IsNaN(d) {
		return d
	}
	return math.Inf(1)
}

// Exceeds compares the absolute differences.
func (g Gap) Exceeds(other Gap) bool { return g.size() > other.size() }

// String returns the difference and both numbers.
func (g Gap) String() string { return fmt.Sprintf("%.3g (%v, now %v)", g.size(), g.a, g.b) }

// numbers yields those of a file, as far as it can be read.
type numbers func(s *source, yield func(number) bool)

// LargestGap compares the numbers in texts, tables, FITS images and arrays of NumPy. It finds none in other formats,
// and where the files have different counts of numbers.
func LargestGap(a, b *io.SectionReader) (largest Gap) {
	for _, read := range []numbers{ofTables, ofImages, ofText, ofNumPy} {
		of := func(f *io.SectionReader) iter.Seq[number] {
			return func(yield func(number) bool) {
				if s, err := newSource(io.NewSectionReader(f, 0, f.Size())).unpacked(); err == nil {
					read(s, yield)
				}
			}
		}
		if gap := largestOf(of(a), of(b)); gap.Exceeds(largest) {
			largest = gap
		}
	}
	return largest
}

func largestOf(a, b iter.Seq[number]) (largest Gap) {
	next, stop := iter.Pull(b)
	defer stop()
	for x := range a {
		if y, ok := next(); !ok {
			return Gap{}
		} else if gap := (Gap{x, y}); gap.Exceeds(largest) {
			largest = gap
		}
	}
	if _, hasMore := next(); hasMore {
		return Gap{}
	}
	return largest
}

var fortranExponent = strings.NewReplacer("D", "e", "d", "e")

func inText(text string, yield func(number) bool) bool {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(" \t,;|=:()[]{}\"'", r) }) {
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			if !yield(whole(n)) {
				return false
			}
		} else if x, err := strconv.ParseFloat(fortranExponent.Replace(word), 64); err == nil && !yield(number{value: x}) {
			return false
		}
	}
	return true
}

func ofText(s *source, yield func(number) bool) {
	if format := s.format(); format != table.Text && format != table.ECSV || s.isSVG() || s.isNotebook() || s.beginsWith("%PDF") {
		return
	}
	lines := bufio.NewScanner(s)
	lines.Buffer(nil, maxTokenBytes)
	for lines.Scan() && (strings.HasPrefix(lines.Text(), "#") && isWritingTime(lines.Text()) || inText(lines.Text(), yield)) {
	}
}

func ofTables(s *source, yield func(number) bool) {
	if format := s.format(); format != table.FITS && format != table.VOTable {
		return
	}
	r, err := table.NewReader(s, table.Options{})
	for ; err == nil; err = r.NextTable() {
		for row, err := r.Next(); err == nil; row, err = r.Next() {
			for _, cell := range row.Cells {
				if !inText(cmp.Or(cell, "NaN"), yield) {
					return
				}
			}
		}
	}
}

func ofImages(s *source, yield func(number) bool) {
	kinds := map[int64]string{8: "u1", 16: "i2", 32: "i4", 64: "i8", -32: "f4", -64: "f8"}
	for hdu := 0; hdu > 0 || s.format() == table.FITS; hdu++ {
		h, _ := readHeader(s, hdu)
		if h == nil {
			return
		}
		size, err := h.DataSize()
		data, scale, zero := io.LimitReader(s, size), h.Float("BSCALE", 1), h.Float("BZERO", 0)
		scaled := func(n number) bool { return yield(number{value: zero + scale*(n.value+float64(n.rest))}) }
		if isImage := hdu == 0 && h.Text("VOTMETA") == "" || h.Text("XTENSION") == "IMAGE"; err != nil ||
			isImage && !inArray(data, binary.BigEndian, kinds[h.Integer("BITPIX", 0)], scaled) {
			return
		}
		if _, err := io.Copy(io.Discard, data); err != nil || fits.SkipPadding(s, size) != nil {
			return
		}
	}
}

var numPyType = regexp.MustCompile(`'descr': '([<>|])(\w+)'`)

func ofNumPy(s *source, yield func(number) bool) {
	if !s.beginsWith("\x93NUMPY") {
		return
	}
	_, _ = s.Discard(10) // the length of the header can look like its end
	header, _ := s.ReadSlice('\n')
	if m := numPyType.FindStringSubmatch(string(header)); m != nil && m[1] == ">" {
		inArray(s, binary.BigEndian, m[2], yield)
	} else if m != nil {
		inArray(s, binary.LittleEndian, m[2], yield)
	}
}

// inArray reads numbers of a type of NumPy to the end of r.
func inArray(r io.Reader, order binary.ByteOrder, kind string, yield func(number) bool) bool {
	decode := map[string]func([]byte) number{
		"u1": func(b []byte) number { return whole(int64(b[0])) },
		"u2": func(b []byte) number { return whole(int64(order.Uint16(b))) },
		"i2": func(b []byte) number { return whole(int64(int16(order.Uint16(b)))) },
		"i4": func(b []byte) number { return whole(int64(int32(order.Uint32(b)))) },
		"i8": func(b []byte) number { return whole(int64(order.Uint64(b))) },
		"f4": func(b []byte) number { return number{value: float64(math.Float32frombits(order.Uint32(b)))} },
		"f8": func(b []byte) number { return number{value: math.Float64frombits(order.Uint64(b))} },
	}[kind]
	if decode == nil {
		return false
	}
	for one := make([]byte, kind[1]-'0'); ; {
		if _, err := io.ReadFull(r, one); err != nil || !yield(decode(one)) {
			return err == io.EOF
		}
	}
}
