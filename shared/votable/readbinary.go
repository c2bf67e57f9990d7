package votable

import (
	"bufio"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// binaryRows reads the rows of a STREAM element in the format BINARY or BINARY2.
type binaryRows struct {
	data    *bufio.Reader
	columns []binaryColumn
	flags   []byte // of BINARY2: a bit for each column, set if the cell has no value; nil for BINARY

	text int             // bytes of the cells of this row so far
	need func(int) error // counts memory
}

type binaryColumn struct {
	Binary
	length   int64 // number of values; unused if variable
	variable bool  // each cell begins with its number of values
}

func newBinaryRows(in *streamText, fields []Field, nulls []string, hasFlags bool) (*binaryRows, error) {
	b := &binaryRows{data: bufio.NewReader(base64.NewDecoder(base64.StdEncoding, in)), need: in.in.needRow}
	for i, f := range fields {
		if bitsOf[f.Datatype] == 0 {
			return nil, fmt.Errorf("%w: column %.80q has the unknown datatype %.80q", ErrDocument, f.Name, f.Datatype)
		}
		c := binaryColumn{Binary: Binary{Datatype: f.Datatype}}
		if null, err := strconv.ParseInt(nulls[i], 0, 64); err == nil {
			c.Null = &null
		}
		var ok bool
		if c.length, c.variable, ok = parseArraysize(f.Arraysize); !ok {
			return nil, fmt.Errorf("%w: column %.80q has the wrong arraysize %.80q", ErrDocument, f.Name, f.Arraysize)
		}
		b.columns = append(b.columns, c)
	}
	if hasFlags {
		b.flags = make([]byte, (len(fields)+7)/8)
	}
	return b, nil
}

// parseArraysize returns the number of values of, for example, "", "8" or "3x2". "*", "8*" and "3x*" are variable.
func parseArraysize(text string) (length int64, variable, ok bool) {
	if text == "" {
		return 1, false, true
	}
	if strings.HasSuffix(text, "*") {
		return 0, true, true
	}
	length = 1
	for axis := range strings.SplitSeq(text, "x") {
		n, err := strconv.ParseUint(strings.TrimSpace(axis), 10, 31)
		length *= int64(n)
		if err != nil || length >= 1<<31 {
			return 0, false, false
		}
	}
	return length, false, true
}

func (b *binaryRows) next() ([]string, error) {
	if _, err := b.data.Peek(1); err != nil {
		return nil, streamError(err, io.EOF)
	}
	if _, err := io.ReadFull(b.data, b.flags); err != nil {
		return nil, streamError(err, io.ErrUnexpectedEOF)
	}

	row := make([]string, len(b.columns))
	size := int64(len(b.flags))
	b.text = 0
	for i := range b.columns {
		text, n, err := b.cell(&b.columns[i])
		if err != nil {
			return nil, streamError(err, io.ErrUnexpectedEOF)
		}
		if b.text += len(text); len(text) > MaxCellText || b.text > MaxRowText {
			return nil, errLongRow
		}
		if size += n; b.flags == nil || b.flags[i/8]>>(7-i%8)&1 == 0 {
			row[i] = text
		}
	}
	if size == 0 {
		return nil, fmt.Errorf("%w: its columns give each row a size of zero bytes", ErrDocument) // there would be no end
	}
	return row, nil
}

// streamError returns atEnd for the end of the stream, and marks errors of the encoding as those of the document.
func streamError(err, atEnd error) error {
	var corrupt base64.CorruptInputError
	switch {
	case err == io.EOF && atEnd == io.EOF:
		return io.EOF
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return fmt.Errorf("%w: the rows are truncated: %w", ErrDocument, io.ErrUnexpectedEOF)
	case errors.As(err, &corrupt):
		return fmt.Errorf("%w: %w", ErrDocument, err)
	}
	return err
}

// cell returns a cell as text, and its size in bytes.
func (b *binaryRows) cell(c *binaryColumn) (string, int64, error) {
	length, head := c.length, int64(0)
	if c.variable {
		var count [4]byte
		if _, err := io.ReadFull(b.data, count[:]); err != nil {
			return "", 0, err
		}
		length, head = int64(binary.BigEndian.Uint32(count[:])), int64(len(count))
	}

	size := c.Datatype.Size(length)
	if size > maxToken {
		return "", 0, errLongText
	}
	if err := b.need(b.text + c.Memory(size)); err != nil {
		return "", 0, err
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(b.data, data); err != nil {
		return "", 0, err
	}
	if c.Datatype == Bit && length == 1 && data[0] != 0 {
		return "1", head + size, nil // Astropy sets another bit of the byte than the standard does
	}
	return c.Text(data, length), head + size, nil
}

// streamText reads the text of an element up to the next tag, without white space.
type streamText struct {
	in    *tokenReader
	ended bool
}

// Read implements io.Reader.
func (s *streamText) Read(p []byte) (int, error) {
	n := 0
	for n < len(p) && !s.ended {
		c, err := s.in.Reader.ReadByte()
		switch {
		case err == io.EOF:
			return n, io.ErrUnexpectedEOF
		case err != nil:
			return n, err
		case c == '<':
			s.ended = true
			_ = s.in.UnreadByte() // for the decoder; it cannot fail after ReadByte
		case c == '\n':
			s.in.streamLines++
		case c > ' ':
			p[n] = c
			n++
		}
	}
	if n == 0 && s.ended {
		return 0, io.EOF
	}
	return n, nil
}
