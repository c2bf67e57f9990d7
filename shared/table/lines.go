package table

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"consort/shared/meter"
	"consort/shared/usertext"
)

// Limits in bytes.
const (
	maxLine = 4 << 20  // also of a cell with several lines
	maxRow  = 16 << 20 // of all lines of a row, or of the cells of a row of FITS, whose columns can share bytes

	lineBytes = 8 // what each line counts besides its text
)

var errLongRow = fmt.Errorf("a row is longer than %d bytes", maxRow)

// ErrLongLine is returned for a line that is too long to keep in memory.
var ErrLongLine = fmt.Errorf("a line is longer than %d bytes", maxLine)

// Lines reads the lines of a text, in any encoding that package usertext reads and with any line ends.
type Lines struct {
	in    *bufio.Reader
	ahead []string // lines that were read, but not yet used
	used  int64    // number of lines before ahead
	err   error    // after ahead
	end   string   // of the line that was read last

	bytes int             // of ahead
	need  func(int) error // counts memory
}

// NewLines returns a reader of the lines of r.
func NewLines(r io.Reader) *Lines { return newLines(r, nil) }

func newLines(r io.Reader, hold *meter.Hold) *Lines {
	return &Lines{in: bufio.NewReader(usertext.NewReader(r)), need: hold.Peak()}
}

// Next returns the next line without its end, or io.EOF.
func (l *Lines) Next() (string, error) {
	line, ok := l.peek(0)
	if !ok {
		return "", l.err
	}
	l.skip(1)
	return line, nil
}

// End returns the characters that ended the line of the last call of Next. The last line may have none.
func (l *Lines) End() string { return l.end }

// peek returns the line that comes after i others. If there is none, l.err is the reason.
func (l *Lines) peek(i int) (string, bool) {
	for len(l.ahead) <= i && l.err == nil {
		var line []byte
		if line, l.err = l.read(); l.err == nil || l.err == io.EOF && len(line) > 0 {
			l.ahead, l.bytes = append(l.ahead, string(line)), l.bytes+len(line)+lineBytes
		}
	}
	if i >= len(l.ahead) {
		return "", false
	}
	return l.ahead[i], true
}

func (l *Lines) skip(n int) {
	l.bytes -= l.size(0, n)
	clear(l.ahead[:n])
	l.ahead, l.used = l.ahead[n:], l.used+int64(n)
}

// size returns the bytes of n lines that were peeked at, after i others.
func (l *Lines) size(i, n int) (bytes int) {
	for _, line := range l.ahead[i : i+n] {
		bytes += len(line) + lineBytes
	}
	return bytes
}

// memoryOfLines returns what lines need with their cells and columns, whose number is limited.
func memoryOfLines(bytes int) int { return 5*bytes + 40*min(bytes, 2*sampleBytes) }

func (l *Lines) read() ([]byte, error) {
	var line []byte
	l.end = ""
	for len(line) <= maxLine {
		if _, err := l.in.Peek(1); err != nil {
			return bytes.TrimSuffix(line, []byte("\x1a")), err // DOS marks the end of a file so
		}
		data, _ := l.in.Peek(l.in.Buffered())
		end := bytes.IndexAny(data, "\r\n")
		if err := l.need(memoryOfLines(l.bytes + len(line) + len(data))); err != nil {
			return nil, err
		}
		if end < 0 {
			line = append(line, data...)
			_, _ = l.in.Discard(len(data))
			continue
		}

		line = append(line, data[:end]...)
		_, _ = l.in.Discard(end)
		l.end = "\n"
		if c, _ := l.in.ReadByte(); c == '\r' {
			l.end = "\r"
			if next, _ := l.in.Peek(1); string(next) == "\n" {
				l.end = "\r\n"
				_, _ = l.in.Discard(1)
			}
		}
		return line, nil
	}
	return nil, ErrLongLine
}
