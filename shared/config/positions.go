package config

import (
	"bytes"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"

	"consort/shared/usertext"
)

// MaxDepth is the maximum nesting of tables and arrays. It limits the memory that a malicious file can use.
const MaxDepth = 32

// More limits for malicious files. Decoding takes time by the square of the number of keys.
const (
	maxEntries = 30_000 // keys and elements of arrays
	maxKey     = 1000   // bytes of a key with all its tables
)

// Positions has the positions of all keys in a TOML text. With it, checks after decoding can report the line of a
// problem.
type Positions struct {
	entries []entry
	byPath  map[string]int
	lines   []int // offsets of the lines' first bytes
}

// entry is one key or array element of the text.
type entry struct {
	path   []string // names, and "[2]" for the element of an array
	offset int      // in bytes
	kind   unstable.Kind
	text   string // value of a scalar, for UnmarshalText
	latex  string // the first command of LaTeX that a string has lost to an escape, such as \theta
}

// Locate finds the positions of all keys in a TOML text. If the text has a syntax error, it returns the error and the
// positions before it.
func Locate(data []byte) (*Positions, error) {
	data = usertext.TrimMark(data)
	expected := min(bytes.Count(data, []byte("\n")), 1000) // about one key per line
	p := &Positions{entries: make([]entry, 0, expected), byPath: make(map[string]int, expected), lines: []int{0}}
	for i, c := range data {
		if c == '\n' {
			p.lines = append(p.lines, i+1)
		}
	}
	if at := tooDeep(data); at >= 0 {
		return p, &syntaxError{at, fmt.Sprintf("tables or arrays are nested deeper than %d levels", MaxDepth)}
	}
	w := walker{Positions: p, last: map[string]int{}}
	w.parser.Reset(data)

	for w.parser.NextExpression() {
		if err := w.visitExpression(w.parser.Expression()); err != nil {
			return p, err
		}
	}
	err := w.parser.Error()
	var pe *unstable.ParserError
	if errors.As(err, &pe) {
		at := int(w.parser.Range(pe.Highlight).Offset)
		return p, &syntaxError{at, explainSyntax(pe.Message, data[at:])}
	}
	return p, err
}

// Find returns the position of a path such as "parameter[2].unit". If the text does not contain it, Find returns the
// position of the closest enclosing key, or line 0 if there is none either.
func (p *Positions) Find(path string) (line, column int) {
	for path != "" {
		if i, ok := p.byPath[path]; ok {
			return p.position(p.entries[i].offset)
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return 0, 0
}

// Has reports whether the text contains the path.
func (p *Positions) Has(path string) bool {
	_, ok := p.byPath[path]
	return ok
}

// Text returns a string, or a number as it is written. It returns false for other values, and without the path.
func (p *Positions) Text(path string) (string, bool) {
	i, ok := p.byPath[path]
	if !ok {
		return "", false
	}
	e := p.entries[i]
	return e.text, e.kind == unstable.String || e.kind == unstable.Float || e.kind == unstable.Integer
}

// position converts an offset to line and column.
func (p *Positions) position(offset int) (line, column int) {
	line = sort.SearchInts(p.lines, offset+1)
	return line, offset - p.lines[line-1] + 1
}

// keyAt returns the path of the last entry that starts on the line, at the column or before it.
func (p *Positions) keyAt(line, column int) string {
	path := ""
	for _, e := range p.entries {
		if l, c := p.position(e.offset); l == line && c <= column {
			path = pathString(e.path)
		}
	}
	return path
}

// toError returns an error of Locate with its position.
func (p *Positions) toError(file string, err error) *Error {
	e := &Error{File: file, Problem: err.Error()}
	var b *syntaxError
	if errors.As(err, &b) {
		e.Line, e.Column = p.position(b.offset)
	}
	return e
}

// syntaxError is a place where the text is not valid TOML.
type syntaxError struct {
	offset  int
	problem string
}

func (e *syntaxError) Error() string { return e.problem }

// walker goes through the expressions of a text and records the positions of keys.
type walker struct {
	*Positions
	parser unstable.Parser
	table  []string       // path of the current [table]
	last   map[string]int // index of the last element of each [[array of tables]]
}

func (w *walker) visitExpression(n *unstable.Node) error {
	switch n.Kind {
	case unstable.KeyValue:
		return w.visitKeyValue(w.table, n)
	case unstable.Table, unstable.ArrayTable:
		return w.visitHeader(n)
	}
	return nil
}

// visitHeader handles a [header] or [[header]]: following keys belong to that table. In a header, the name of an array of
// tables refers to its last element.
func (w *walker) visitHeader(n *unstable.Node) error {
	var path []string
	at := 0
	for it := n.Key(); it.Next(); {
		at = int(it.Node().Raw.Offset)
		path = append(path, string(it.Node().Data))
		if err := w.checkLimits(path, at); err != nil {
			return err
		}
		name := pathString(path)
		last, isArray := w.last[name]
		if it.IsLast() && n.Kind == unstable.ArrayTable {
			w.record(path, at, unstable.Array, "")
			if isArray {
				last++
			}
			w.last[name], isArray = last, true
		}
		if isArray {
			path = append(path, index(last))
		}
	}

	w.table = path
	w.record(path, at, unstable.InlineTable, "")
	return nil
}

func (w *walker) visitKeyValue(parent []string, n *unstable.Node) error {
	path := append([]string(nil), parent...)
	at := -1
	for it := n.Key(); it.Next(); {
		if at < 0 {
			at = int(it.Node().Raw.Offset)
		}
		path = append(path, string(it.Node().Data))
		if err := w.checkLimits(path, at); err != nil {
			return err
		}
		if !it.IsLast() {
			w.record(path, at, unstable.InlineTable, "")
		}
	}
	return w.visitValue(path, n.Value(), at)
}

func (w *walker) visitValue(path []string, n *unstable.Node, at int) error {
	if err := w.checkLimits(path, at); err != nil {
		return err
	}
	w.record(path, at, n.Kind, string(n.Data))

	switch n.Kind {
	case unstable.String:
		w.entries[len(w.entries)-1].latex = lostLaTeX(w.parser.Raw(n.Raw))
	case unstable.InlineTable:
		for it := n.Children(); it.Next(); {
			if err := w.visitKeyValue(path, it.Node()); err != nil {
				return err
			}
		}
	case unstable.Array:
		i := 0
		for it := n.Children(); it.Next(); {
			child := it.Node()
			if child.Kind == unstable.Comment {
				continue
			}
			if child.Raw.Length > 0 {
				at = int(child.Raw.Offset)
			}
			if err := w.visitValue(append(path[:len(path):len(path)], index(i)), child, at); err != nil {
				return err
			}
			i++
		}
	}
	return nil
}

func (w *walker) checkLimits(path []string, at int) error {
	switch {
	case len(path) > MaxDepth:
		return &syntaxError{at, fmt.Sprintf("tables or arrays are nested deeper than %d levels", MaxDepth)}
	case len(w.entries) >= maxEntries:
		return &syntaxError{at, fmt.Sprintf("the file has more than %d keys and values", maxEntries)}
	case pathLen(path) > maxKey:
		return &syntaxError{at, fmt.Sprintf("a key is longer than %d bytes", maxKey)}
	}
	return nil
}

// record adds a key, unless it is known already.
func (w *walker) record(path []string, offset int, kind unstable.Kind, text string) {
	name := pathString(path)
	if _, known := w.byPath[name]; known {
		return
	}
	w.byPath[name] = len(w.entries)
	w.entries = append(w.entries, entry{path: append([]string(nil), path...), offset: offset, kind: kind, text: text})
}

func index(i int) string { return "[" + strconv.Itoa(i) + "]" }

// pathString returns a path in the form of Error.Key.
func pathString(path []string) string {
	var b strings.Builder
	b.Grow(pathLen(path))
	for i, part := range path {
		if i > 0 && !strings.HasPrefix(part, "[") {
			b.WriteByte('.')
		}
		b.WriteString(part)
	}
	return b.String()
}

// pathLen returns the length of pathString(path).
func pathLen(path []string) int {
	n := 0
	for i, part := range path {
		if i > 0 && !strings.HasPrefix(part, "[") {
			n++
		}
		n += len(part)
	}
	return n
}

// tooDeep returns the offset at which brackets are nested too deeply, or -1. It runs before the parser, which is
// recursive and would use much memory.
func tooDeep(data []byte) int {
	depth := 0
	for i := 0; i < len(data); i++ {
		switch c := data[i]; c {
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case '#':
			i += lineLen(data[i:])
		case '"', '\'':
			i += stringLen(data[i:]) - 1
		}
		if depth > 2*MaxDepth {
			return i
		}
	}
	return -1
}

func lineLen(data []byte) int {
	if n := bytes.IndexByte(data, '\n'); n >= 0 {
		return n
	}
	return len(data)
}

// stringLen returns the length of the TOML string that data begins with, quotes included.
func stringLen(data []byte) int {
	quote := data[:1]
	if triple := bytes.Repeat(quote, 3); bytes.HasPrefix(data, triple) {
		quote = triple
	}
	for i := len(quote); i < len(data); i++ {
		switch {
		case data[i] == '\\' && quote[0] == '"':
			i++
		case bytes.HasPrefix(data[i:], quote):
			return i + len(quote)
		case data[i] == '\n' && len(quote) == 1:
			return i
		}
	}
	return len(data)
}
