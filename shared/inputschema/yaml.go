package inputschema

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"consort/shared/lazyregexp"
	"consort/shared/meter"
	"consort/shared/usertext"
)

// maxSearched is how many bytes are parsed again to find the line of an error.
const maxSearched = 4 << 20

// maxTree is the most bytes that the tree of a file may need.
const maxTree = 200 << 20

// lineReader reads at most one line at a time, so it shows how far a parser has come.
type lineReader struct {
	lines        [][]byte
	line, offset int // of the next byte
}

// Read implements io.Reader.
func (r *lineReader) Read(p []byte) (int, error) {
	if r.line < len(r.lines) && r.offset == len(r.lines[r.line]) {
		r.line, r.offset = r.line+1, 0
	}
	if r.line == len(r.lines) {
		return 0, io.EOF
	}
	n := copy(p, r.lines[r.line][r.offset:])
	r.offset += n
	return n, nil
}

// decodeYAML returns the only document of a text.
func decodeYAML(text io.Reader) (*yaml.Node, error) {
	root := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
	for decoder, n := yaml.NewDecoder(text), 0; ; n++ {
		var next yaml.Node
		switch err := decoder.Decode(&next); {
		case err == io.EOF:
			return root, nil
		case err != nil:
			return nil, err
		case n == 0:
			root = next.Content[0]
		default:
			return nil, errors.New("a second YAML document begins here; the file must have only one")
		}
	}
}

var yamlPlace = lazyregexp.New(`^(?:yaml: (?:line (\d+): )?)?`)

func parseYAML(hold *meter.Hold, text []byte) (*yaml.Node, *Mistake) {
	if memory := meter.YAMLMemory(text); memory > maxTree || hold.Add(memory) != nil {
		return nil, &Mistake{Why: "has too many of the characters , : - ? [ and { to be checked as YAML"}
	}
	r := &lineReader{lines: slices.Collect(bytes.Lines(text))}
	root, err := decodeYAML(r)
	if err == nil {
		return root, nil
	}

	line, isExact := findError(r.lines[:min(r.line+1, len(r.lines))], err)
	why := "not valid YAML: " + usertext.ShortenBytes(yamlPlace.ReplaceAllString(err.Error(), ""), 200)
	if !isExact {
		why += "; the cause can be in an earlier line"
	} else if bytes.HasPrefix(bytes.TrimLeft(r.lines[line-1], " "), []byte("\t")) {
		why += "; indent with spaces, not with tabs"
	}
	return nil, &Mistake{Line: line, Why: why}
}

// findError returns the first line up to which a text has an error, because the library names the start of the enclosing
// block, or no line. It is a binary search that begins with the likely lines: the named one, and the last ones that the
// parser has read.
func findError(lines [][]byte, err error) (line int, isExact bool) {
	named, _ := strconv.Atoi(yamlPlace.FindStringSubmatch(err.Error())[1])
	good, bad := 0, len(lines)
	likely := []int{named, named - 1, bad - 1, bad - 2, bad - 4, bad - 16}
	for left := maxSearched; bad-good > 1; {
		n := (good + bad) / 2
		if i := slices.IndexFunc(likely, func(n int) bool { return good < n && n < bad }); i >= 0 {
			n = likely[i]
		}
		text := bytes.Join(lines[:n], nil)
		if left -= len(text); left < 0 {
			return bad, false
		}
		if _, other := decodeYAML(bytes.NewReader(text)); other != nil && other.Error() == err.Error() {
			bad = n
		} else {
			good = n
		}
	}
	return bad, true
}
