// Package fits reads the structure of FITS files (FITS 4.0): headers, the columns of tables, and compressed tiles.
// Package table turns rows into text, and the coordinator's package preview draws images.
//
// Files may come from anybody, so each size is checked before it is used. No library for Go does that.
package fits

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"strconv"
	"strings"

	"consort/shared/usertext"
)

// The layout of FITS files (section 3.1): blocks of 2880 bytes, headers of cards of 80.
const (
	BlockSize = 2880
	CardSize  = 80
)

// A file begins with FileStart, and each further HDU with ExtensionStart.
const (
	FileStart      = "SIMPLE  ="
	ExtensionStart = "XTENSION"
)

var (
	// ErrShort is returned for a file that ends too early.
	ErrShort = errors.New("the file is truncated")

	// ErrLongHeader is returned for a header that does not end within the caller's limit.
	ErrLongHeader = errors.New("the header is too long")

	// ErrSize is returned for a header whose axes and BITPIX give no size.
	ErrSize = errors.New("the size of the data is invalid")
)

// Card is a keyword with its value, which can continue over several lines. Comments and history have no Value.
type Card struct {
	Key, Value, Comment string
	Lines               string // as they are in the file
}

// Header contains the cards of one HDU, without END and without empty lines.
type Header struct {
	Cards []Card
	Size  int64 // bytes, with the padding

	first map[string]int // the first card of each keyword
}

// ReadHeader reads a header of at most limit bytes, and its padding. With an error, it returns the cards before it.
func ReadHeader(r io.Reader, limit int64) (*Header, error) {
	h := &Header{first: map[string]int{}}
	var lines []byte // of the open card
	line := make([]byte, CardSize)
	for ; h.Size < limit; h.Size += CardSize {
		_, err := io.ReadFull(r, line)
		if err != nil || !continues(lines, line) {
			h.add(string(lines))
			lines = lines[:0]
		}
		if err != nil {
			return h, fmt.Errorf("header: %w", Short(err))
		}
		if string(line[:8]) == "END     " {
			read := h.Size + CardSize
			h.Size = RoundUp(read)
			return h, SkipPadding(r, read)
		}
		lines = append(lines, line...)
	}
	return h, ErrLongHeader
}

// Short returns ErrShort for the end of a file, and any other error as it is.
func Short(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return ErrShort
	}
	return err
}

// SkipPadding reads the rest of the block after size bytes. Some writers omit it at the end of the file.
func SkipPadding(r io.Reader, size int64) error {
	if _, err := io.CopyN(io.Discard, r, RoundUp(size)-size); err != io.EOF {
		return err
	}
	return nil
}

// continues reports whether a line continues the text in the lines before it (section 4.2.1.2).
func continues(lines, line []byte) bool {
	return len(lines) > 0 && bytes.HasPrefix(line, []byte("CONTINUE")) &&
		strings.HasSuffix(parseCard(string(lines[len(lines)-CardSize:])).Value, "&")
}

func (h *Header) add(lines string) {
	if strings.TrimLeft(lines, " ") == "" {
		return
	}
	var value, comment strings.Builder
	for at := 0; at < len(lines); at += CardSize {
		part := parseCard(lines[at : at+CardSize])
		if at+CardSize < len(lines) {
			part.Value = strings.TrimSuffix(part.Value, "&")
		}
		value.WriteString(part.Value)
		if part.Comment != "" {
			comment.WriteString(" " + part.Comment)
		}
	}

	key := parseCard(lines[:CardSize]).Key
	if _, repeated := h.first[key]; !repeated {
		h.first[key] = len(h.Cards)
	}
	h.Cards = append(h.Cards, Card{key, value.String(), strings.TrimSpace(comment.String()), lines})
}

// parseCard reads a card with a fixed keyword, or one of ESO's with HIERARCH.
func parseCard(line string) Card {
	key, rest := strings.TrimSpace(line[:8]), line[8:]
	switch {
	case key == "HISTORY" || key == "COMMENT" || key == "":
		return Card{Key: key, Comment: decode(rest)}
	case key == "HIERARCH" && strings.Contains(rest, "="):
		key, rest, _ = strings.Cut(rest, "=")
		key = strings.TrimSpace(key)
	case strings.HasPrefix(rest, "= "), key == "CONTINUE":
		rest = strings.TrimPrefix(rest, "=")
	default:
		return Card{Key: decode(key), Comment: decode(rest)}
	}
	value, comment := parseValue(strings.TrimSpace(rest))
	return Card{Key: decode(key), Value: decode(value), Comment: decode(comment)}
}

// parseValue separates a value from its comment. Texts are in quotes, with two for one.
func parseValue(text string) (value, comment string) {
	if !strings.HasPrefix(text, "'") {
		value, comment, _ = strings.Cut(text, "/")
		return value, comment
	}
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		if text[i] == '\'' {
			if i++; i == len(text) || text[i] != '\'' {
				_, comment, _ = strings.Cut(text[i:], "/")
				break
			}
		}
		b.WriteByte(text[i])
	}
	return strings.TrimRight(b.String(), " "), comment
}

// decode reads a text of FITS, which must be ASCII. Other bytes are mostly Latin-1.
func decode(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r >= 0x80 }) {
		text = usertext.Decode([]byte(text))
	}
	return strings.TrimSpace(text)
}

// Card returns the first card with a keyword, or an empty one.
func (h *Header) Card(key string) Card {
	if i, ok := h.first[key]; ok {
		return h.Cards[i]
	}
	return Card{}
}

// Text returns the value of a keyword, or "".
func (h *Header) Text(key string) string { return h.Card(key).Value }

// Integer returns the value of a keyword, or a default if the keyword is missing or is not an integer.
func (h *Header) Integer(key string, missing int64) int64 {
	if n, err := strconv.ParseInt(h.Text(key), 10, 64); err == nil {
		return n
	}
	return missing
}

// Float returns the value of a keyword, or a default. FORTRAN writes exponents with D.
func (h *Header) Float(key string, missing float64) float64 {
	v, err := strconv.ParseFloat(strings.Replace(h.Text(key), "D", "E", 1), 64)
	if err != nil || math.IsNaN(v) || math.IsInf(v, 0) {
		return missing
	}
	return v
}

// DataSize returns the number of bytes of the data after a header (FITS 4.0, sections 4.4.1.1, 6 and 7).
func (h *Header) DataSize() (int64, error) {
	axes := h.Integer("NAXIS", -1)
	if axes < 0 || axes > 999 {
		return 0, ErrSize
	}
	if axes == 0 {
		return 0, nil
	}
	values := int64(1)
	for i := int64(1); i <= axes; i++ {
		n := h.Integer("NAXIS"+strconv.FormatInt(i, 10), -1)
		if i == 1 && n == 0 && h.Text("GROUPS") == "T" {
			n = 1 // random groups
		}
		values = Multiply(values, n)
	}
	pcount, gcount := h.Integer("PCOUNT", 0), h.Integer("GCOUNT", 1)
	if values < 0 || pcount < 0 || pcount > MaxSize {
		return 0, ErrSize
	}
	size := Multiply(Multiply(values+pcount, gcount), h.BytesPerValue())
	if size < 0 {
		return 0, ErrSize
	}
	return size, nil
}

// BytesPerValue returns the size that BITPIX states, or -1.
func (h *Header) BytesPerValue() int64 {
	switch n := h.Integer("BITPIX", 0); n {
	case 8, 16, 32, 64:
		return n / 8
	case -32, -64:
		return -n / 8
	}
	return -1
}

// MaxSize is the largest size of data in bytes. Twice of it is no overflow.
const MaxSize = 1 << 60

// Multiply returns -1 if a factor is negative or the product is larger than MaxSize.
func Multiply(a, b int64) int64 {
	if a < 0 || b < 0 {
		return -1
	}
	high, low := bits.Mul64(uint64(a), uint64(b))
	if high > 0 || low > MaxSize {
		return -1
	}
	return int64(low)
}

// RoundUp returns the first offset of a block at or after an offset.
func RoundUp(offset int64) int64 { return (offset + BlockSize - 1) / BlockSize * BlockSize }
