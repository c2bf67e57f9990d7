package leaks

import (
	"bytes"
	"io"
	"strings"

	"consort/shared/study"
)

const (
	windowSize = 128 << 10
	// A rule sees so many bytes around its keyword.
	reachBefore = 200
	reachAfter  = 2000
)

// A rule is applied only where its keyword occurs, in upper or lower case.
type rule struct {
	keyword string // at least three bytes
	match   func(hit) (what, value string)
}

// A hit is the text around a keyword.
type hit struct {
	before string
	rest   string // begins with the keyword
	isCode bool   // a word without quotes is a variable
}

// An index finds the keywords of all rules in one pass, by a hash of their first three bytes.
type index struct {
	isUsed [1 << 16]bool
	rules  map[uint16][]rule
}

func hash(a, b, c byte) uint16 {
	lowerCase := uint32(a)<<16 | uint32(b)<<8 | uint32(c) | 0x202020
	return uint16(lowerCase * 2654435761 >> 16)
}

func newIndex(rules []rule) *index {
	x := &index{rules: map[uint16][]rule{}}
	for _, r := range rules {
		h := hash(r.keyword[0], r.keyword[1], r.keyword[2])
		x.isUsed[h] = true
		x.rules[h] = append(x.rules[h], r)
	}
	return x
}

// A window searches a stream, whatever the length of its lines.
type window struct {
	rules  *index
	report func(Finding)
	isCode bool

	data  []byte
	done  int // the bytes of data that were searched
	lines int // the line ends before done
}

func (w *window) Write(p []byte) (int, error) {
	w.data = append(w.data, p...)
	if len(w.data) >= windowSize {
		w.search(len(w.data) - reachAfter)
		w.data = append(w.data[:0], w.data[w.done-reachBefore:]...)
		w.done = reachBefore
	}
	return len(p), nil
}

func (w *window) finish() { w.search(len(w.data) - 2) }

// search applies the rules whose keywords begin before end.
func (w *window) search(end int) {
	text := string(w.data)
	for i := w.done; i < end; i++ {
		h := hash(text[i], text[i+1], text[i+2])
		if w.rules.isUsed[h] {
			w.advance(i)
			w.apply(w.rules.rules[h], hit{text[max(0, i-reachBefore):i], text[i:min(len(text), i+reachAfter)], w.isCode})
		}
	}
	w.advance(max(w.done, end))
}

func (w *window) advance(to int) {
	w.lines += bytes.Count(w.data[w.done:to], []byte("\n"))
	w.done = to
}

func (w *window) apply(rules []rule, h hit) {
	for _, r := range rules {
		if len(h.rest) < len(r.keyword) || !strings.EqualFold(h.rest[:len(r.keyword)], r.keyword) {
			continue
		}
		if what, value := r.match(h); value != "" {
			w.report(Finding{What: what, IsSecret: what != homeDirectory, Line: w.lines + 1, Value: value})
		}
	}
}

// A narrower passes on the ASCII characters of UTF-16 and UTF-32, which it knows by the zeros next to them. Such text
// can begin anywhere: in an array of NumPy, or where PowerShell has appended to a file. Other data becomes one zero.
type narrower struct {
	to      io.Writer
	last    byte // a byte that is a character if a zero follows
	zeros   int
	isInGap bool
	buffer  []byte
}

func (n *narrower) Write(p []byte) (int, error) {
	if n.isInGap && bytes.IndexByte(p, 0) < 0 && len(p) > 0 {
		n.last = p[len(p)-1]
		n.zeros = 0
		return len(p), nil
	}

	text := n.buffer[:0]
	for _, c := range p {
		switch {
		case c == 0 && n.last != 0:
			text = append(text, n.last)
			n.isInGap = false
		case !n.isInGap && (n.last != 0 || n.zeros > 3):
			text = append(text, 0)
			n.isInGap = true
		}

		n.last = c
		n.zeros++
		if c != 0 {
			n.zeros = 0
		}
	}

	n.buffer = text
	_, err := n.to.Write(text)
	return len(p), err
}

// text searches content that is not an archive.
func (s *scan) text(at place, r io.Reader) error {
	plain := window{rules: s.rules, isCode: sourceNames.MatchString(at.name), report: func(f Finding) {
		f.Member = at.member
		s.add(f)
	}}
	wide := plain
	narrow := &narrower{to: &wide}

	_, err := io.Copy(io.MultiWriter(&plain, narrow), r)
	_, _ = narrow.Write([]byte{0}) // completes big-endian text; a window never fails

	plain.finish()
	wide.finish()
	return err
}

// label searches a name, the target of a link, or a comment.
func (s *scan) label(at place, text string) {
	if _, queries := study.Keys(text); len(queries) > 0 {
		s.add(Finding{What: "a key in the file's name", IsSecret: true, Member: at.member, Value: queries[0]})
		text = study.WithoutKeys(text)
	}

	w := window{rules: s.rules, data: []byte(text), report: func(f Finding) {
		if f.IsSecret {
			f.What += " in the file's name"
		}
		f.Member = at.member
		f.Line = 0
		s.add(f)
	}}
	w.finish()
}
