// Package terminal turns what a code printed into the text that a terminal would show. It knows what progress bars
// use: carriage returns, backspaces, and codes that move the cursor or erase. It has no width and no colours.
package terminal

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/shared/lazyregexp"
)

// Escapes matches the ANSI codes for colours and the cursor.
var Escapes = lazyregexp.New(`\x1b(\[[0-?]*[ -/]*[@-~]?|\][^\x07\x1b]*(\x07|\x1b\\)?|[ -/]*[0-~]?)`)

// maxJump limits how far a code moves the cursor beyond the end of a line, and so the memory that Lines needs.
const maxJump = 80

// Lines returns the lines on the screen, as valid UTF-8 without control characters and without blanks at their end.
// A tab is one blank.
func Lines(printed []byte) []string {
	s := &screen{lines: [][]rune{nil}}
	text, at := string(printed), 0
	for _, code := range Escapes.FindAllStringIndex(text, -1) {
		s.print(text[at:code[0]])
		s.apply(text[code[0]:code[1]])
		at = code[1]
	}
	s.print(text[at:])

	lines := make([]string, len(s.lines))
	for i, line := range s.lines {
		lines[i] = strings.TrimRightFunc(string(line), unicode.IsSpace)
	}
	return lines
}

// Text returns the Lines as one line, without blanks around it.
func Text(printed []byte) string { return strings.TrimSpace(strings.Join(Lines(printed), " ")) }

type screen struct {
	lines       [][]rune
	row, column int
}

func (s *screen) print(text string) {
	for _, r := range text {
		switch {
		case r == '\n':
			s.row, s.column = s.row+1, 0
			if s.row == len(s.lines) {
				s.lines = append(s.lines, nil)
			}
		case r == '\r':
			s.column = 0
		case r == '\b':
			s.column = max(0, s.column-1)
		case r == '\t':
			s.put(' ')
		case r == 0xFFFE || r == 0xFFFF: // XML cannot have them
			s.put(utf8.RuneError)
		case !unicode.IsControl(r) && !unicode.Is(unicode.Bidi_Control, r):
			s.put(r)
		}
	}
}

func (s *screen) put(r rune) {
	for len(s.lines[s.row]) <= s.column {
		s.lines[s.row] = append(s.lines[s.row], ' ')
	}
	s.lines[s.row][s.column] = r
	s.column++
}

// apply applies an escape code, if it moves the cursor or erases.
func (s *screen) apply(code string) {
	if len(code) < 3 || code[1] != '[' {
		return
	}
	number, _ := strconv.ParseUint(code[2:len(code)-1], 10, 16) // 0 if it is missing
	steps, line := max(1, int(number)), s.lines[s.row]

	switch code[len(code)-1] {
	case 'A':
		s.row = max(0, s.row-steps)
	case 'B':
		s.row = min(len(s.lines)-1, s.row+steps)
	case 'C':
		s.column += steps
	case 'D':
		s.column = max(0, s.column-steps)
	case 'F':
		s.row, s.column = max(0, s.row-steps), 0
	case 'G':
		s.column = steps - 1
	case 'J':
		if number == 0 {
			s.lines = append(s.lines[:s.row], line[:min(len(line), s.column)])
		}
	case 'K':
		s.erase(number)
	}
	s.column = min(s.column, len(s.lines[s.row])+maxJump)
}

// erase erases the line after the cursor (0), up to the cursor (1), or all of it (2).
func (s *screen) erase(mode uint64) {
	line := s.lines[s.row]
	switch mode {
	case 0:
		s.lines[s.row] = line[:min(len(line), s.column)]
	case 1:
		for i := range min(len(line), s.column+1) {
			line[i] = ' '
		}
	case 2:
		s.lines[s.row] = nil
	}
}
