package samedata

import (
	"bufio"
	"encoding/binary"
	"image"
	"image/png"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/table"
)

const (
	pngStart  = "\x89PNG\r\n\x1a\n"
	maxPixels = 50_000_000
)

// readPNG returns nil for a picture that is damaged or too large, and for an animation, of which only the first frame
// could be read.
func readPNG(s *source) image.RGBA64Image {
	head := s.head(table.SniffBytes)
	if len(head) < 24 || uint64(binary.BigEndian.Uint32(head[16:]))*uint64(binary.BigEndian.Uint32(head[20:])) > maxPixels {
		return nil
	}
	if strings.Contains(string(head), "\x00\x00\x00\x08acTL") {
		return nil
	}
	decoded, _ := png.Decode(s) // nil after an error
	picture, _ := decoded.(image.RGBA64Image)
	return picture
}

func comparePNG(x, y *source) Result {
	a, b := readPNG(x), readPNG(y)
	if a == nil || b == nil {
		return bytesDiffer
	}
	size := a.Bounds().Size()
	if size != b.Bounds().Size() {
		return different("the images have different sizes")
	}

	pixels := 0
	for row := range size.Y {
		for column := range size.X {
			if a.RGBA64At(column, row) != b.RGBA64At(column, row) {
				pixels++
			}
		}
	}
	if pixels > 0 {
		return different("%d of %d pixels differ", pixels, size.X*size.Y)
	}
	return remarks{"metadata or compression"}.result()
}

func (s *source) isSVG() bool {
	return strings.EqualFold(table.RootElement(string(s.head(table.SniffBytes))), "svg")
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
