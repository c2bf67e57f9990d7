package jobpage

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/coordinator/api/page"
	"consort/shared/terminal"
	"consort/shared/usertext"
)

const (
	logWindow  = 200      // lines on one page
	maxMatches = 100      // lines that a search finds
	around     = 2        // lines shown before and after a match
	maxLine    = 64 << 10 // bytes of a line that are searched
	shownLine  = 2000     // bytes of a line that are shown
)

// logLine is a line of a log, ready to show.
type logLine struct {
	Number int64
	Text   string
	Match  bool   // the line has the text of the search
	URL    string // of a match: its place in the log
	Gap    bool   // lines are missing between this line and the one before it
}

// rawLine is a line as the code wrote it.
type rawLine struct {
	number int64
	text   []byte // the first maxLine bytes; valid until the next line is read
	size   int64  // bytes of the whole line
}

// readLines yields the lines of a log, from the number first on. If the code redraws a line, as progress bars do, only
// its last state counts.
func readLines(r io.Reader, first int64) iter.Seq2[rawLine, error] {
	return func(yield func(rawLine, error) bool) {
		in := bufio.NewReaderSize(r, maxLine)
		line := rawLine{number: first}
		redraw := false
		for {
			piece, err := in.ReadSlice('\n')
			isWhole := err == nil
			if err != nil && !errors.Is(err, bufio.ErrBufferFull) && !errors.Is(err, io.EOF) {
				yield(rawLine{}, fmt.Errorf("read a log: %w", err))
				return
			}

			redraw = line.add(bytes.TrimSuffix(piece, []byte("\n")), redraw)
			if isWhole || errors.Is(err, io.EOF) && line.size > 0 {
				if !yield(line, nil) {
					return
				}
				line, redraw = rawLine{number: line.number + 1, text: line.text[:0]}, false
			}
			if errors.Is(err, io.EOF) {
				return
			}
		}
	}
}

// add adds a piece. redraw means that the text so far ends with a carriage return.
func (l *rawLine) add(piece []byte, redraw bool) bool {
	for len(piece) > 0 {
		text, rest, found := bytes.Cut(piece, []byte("\r"))
		if redraw && len(text) > 0 {
			l.text, l.size, redraw = l.text[:0], 0, false
		}
		l.text = append(l.text, text[:min(len(text), maxLine-len(l.text))]...)
		l.size += int64(len(text))
		redraw = redraw || found
		piece = rest
	}
	return redraw
}

// clean returns the text of a line as valid UTF-8 without control characters.
func (l rawLine) clean() string {
	text := string(l.text)
	if strings.IndexByte(text, 0x1b) >= 0 {
		text = terminal.Escapes.ReplaceAllString(text, "")
	}
	if utf8.ValidString(text) && strings.IndexFunc(text, isControl) < 0 {
		return text
	}
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return utf8.RuneError
		}
		return r
	}, strings.ToValidUTF8(text, "\uFFFD"))
}

func isControl(r rune) bool {
	return r != '\t' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
}

// show returns a line ready to show. It cuts long ones.
func (l rawLine) show() logLine {
	text := l.clean()
	if l.size > shownLine && len(text) > shownLine {
		text = usertext.Clip(text, shownLine) + fmt.Sprintf(" … (%s in this line)", page.Bytes(l.size))
	}
	return logLine{Number: l.number, Text: text}
}

// lastLines returns the last n lines of a log, and the number of the last one.
func lastLines(r io.Reader, first int64, n int) (lines []logLine, last int64, err error) {
	kept := make([]rawLine, 0, n)
	last = first - 1
	for line, err := range readLines(r, first) {
		if err != nil {
			return nil, 0, err
		}
		last = line.number
		if len(kept) < n {
			line.text = slices.Clone(line.text)
			kept = append(kept, line)
			continue
		}
		oldest := &kept[(line.number-first)%int64(n)]
		line.text = append(oldest.text[:0], line.text...)
		*oldest = line
	}

	for i := range kept {
		lines = append(lines, kept[(last+1-first+int64(i))%int64(len(kept))].show())
	}
	return lines, last, nil
}

// linesFrom returns at most n lines of a log from the line with the number from, and the number of the last line of the
// log.
func linesFrom(r io.Reader, first, from int64, n int) (lines []logLine, last int64, err error) {
	last = first - 1
	for line, err := range readLines(r, first) {
		if err != nil {
			return nil, 0, err
		}
		last = line.number
		if line.number >= from && len(lines) < n {
			lines = append(lines, line.show())
		}
	}
	return lines, last, nil
}

// lineFinder looks for a text in lines, in any case.
type lineFinder struct {
	text  string // in lower case
	lower []byte // the line in lower case
}

// matches reports whether a line contains the text. Most lines are printable ASCII: for them it allocates nothing.
func (f *lineFinder) matches(l rawLine) bool {
	f.lower = f.lower[:0]
	for _, c := range l.text {
		if c < ' ' && c != '\t' || c > '~' {
			return strings.Contains(strings.ToLower(l.clean()), f.text)
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		f.lower = append(f.lower, c)
	}
	return bytes.Contains(f.lower, []byte(f.text))
}

// keepLast adds a copy of a line to the last lines. It uses the memory of the line that it drops.
func keepLast(lines []rawLine, l rawLine) []rawLine {
	var memory []byte
	if len(lines) == around {
		memory = lines[0].text[:0]
		lines = append(lines[:0], lines[1:]...)
	}
	l.text = append(memory, l.text...)
	return append(lines, l)
}

// findLines returns the lines that contain a text in any case, with some lines around each. more means that there are
// further ones. With an error, it also returns what it found before.
func findLines(r io.Reader, first int64, text string) (lines []logLine, matches int, more bool, err error) {
	finder := lineFinder{text: strings.ToLower(text)}
	var before []rawLine // lines that are shown if a match follows
	shown, after := first-1, 0
	add := func(l logLine) {
		l.Gap = l.Number > shown+1 && len(lines) > 0
		lines, shown = append(lines, l), l.Number
	}

	for line, err := range readLines(r, first) {
		if err != nil {
			return lines, matches, false, err
		}
		isMatch := finder.matches(line)
		switch {
		case isMatch && matches == maxMatches:
			return lines, matches, true, nil
		case isMatch:
			for _, l := range before {
				add(l.show())
			}
			found := line.show()
			found.Match = true
			add(found)
			before, matches, after = before[:0], matches+1, around
		case after > 0:
			add(line.show())
			after--
		default:
			before = keepLast(before, line)
		}
	}
	return lines, matches, false, nil
}
