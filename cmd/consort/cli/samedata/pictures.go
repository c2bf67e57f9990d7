package samedata

import (
	"bufio"
	"encoding/binary"
	"image"
	"image/png"
	"iter"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/table"
)

const (
	pngStart  = "\x89PNG\r\n\x1a\n"
	maxPixels = 50_000_000
)

func (s *source) beginsWith(start string) bool {
	head, _ := s.Peek(len(start))
	return string(head) == start
}

// readPNG returns the size and the pixels of a picture.
func readPNG(s *source) (size image.Point, pixels iter.Seq[[]uint32], _ error) {
	head, _ := s.Peek(table.SniffBytes)
	if len(head) < 24 || uint64(binary.BigEndian.Uint32(head[16:]))*uint64(binary.BigEndian.Uint32(head[20:])) > maxPixels {
		return size, nil, malformed("the image is too large to be compared")
	}
	if strings.Contains(string(head), "\x00\x00\x00\x08acTL") {
		return size, nil, malformed("only the first frame of an animation can be read")
	}
	picture, err := png.Decode(s)
	if err != nil {
		return size, nil, malformed("%v", err)
	}
	size = picture.Bounds().Size()
	return size, func(yield func([]uint32) bool) {
		var line []uint32
		for y := range size.Y {
			line = line[:0]
			for x := range size.X {
				r, g, b, a := picture.At(x, y).RGBA()
				line = append(line, r, g, b, a)
			}
			if !yield(line) {
				return
			}
		}
	}, nil
}

func comparePNG(x, y *source) Result {
	sizeA, a, errA := readPNG(x)
	sizeB, b, errB := readPNG(y)
	if errA != nil || errB != nil {
		return bytesDiffer
	} else if sizeA != sizeB {
		return different("the images have different sizes")
	}
	next, stop := iter.Pull(b)
	defer stop()
	pixels := 0
	for p := range a {
		q, _ := next()
		for i := 0; i < len(p); i += 4 {
			if !slices.Equal(p[i:i+4], q[i:i+4]) {
				pixels++
			}
		}
	}
	if pixels > 0 {
		return different("%d of %d pixels differ", pixels, sizeA.X*sizeA.Y)
	}
	return remarks{"metadata or compression"}.result()
}

func (s *source) isSVG() bool {
	head, _ := s.Peek(table.SniffBytes)
	return strings.EqualFold(table.RootElement(string(head)), "svg")
}

var svgNames = lazyregexp.New(`( id="|href="#|url\(#)((?:[mph]|\w*image|C\w+_)[0-9a-f]{10})\b|<dc:date>[^<]*`)

// svgIDs numbers the ids that Matplotlib chooses at random, in the order in which they appear.
type svgIDs map[string]int

// numbered returns a line with these numbers, and without the time of writing.
func (ids svgIDs) numbered(line string) string {
	const most = 2_000_000
	return svgNames.ReplaceAllStringFunc(line, func(found string) string {
		m := svgNames.FindStringSubmatch(found)
		if ids[m[2]] == 0 && len(ids) == most {
			return found
		} else if ids[m[2]] == 0 {
			ids[strings.Clone(m[2])] = len(ids) + 1
		}
		return m[1] + "\x00" + strconv.Itoa(ids[m[2]])
	})
}

func compareSVG(x, y *source) Result {
	a, b, idsA, idsB := bufio.NewScanner(x), bufio.NewScanner(y), svgIDs{}, svgIDs{}
	a.Buffer(nil, maxTokenBytes) // a line can have a whole image
	b.Buffer(nil, maxTokenBytes)
	for n := 1; ; n++ {
		switch hasA, hasB := a.Scan(), b.Scan(); {
		case a.Err() != nil || b.Err() != nil:
			return bytesDiffer
		case hasA != hasB || idsA.numbered(a.Text()) != idsB.numbered(b.Text()):
			return different("the bytes differ in line %d", n)
		case !hasA:
			return remarks{"random ids, the date or line endings"}.result()
		}
	}
}
