package allow

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"consort/agent/policy"
	"consort/shared/usertext"
)

// ErrExists means that the policy has a table for a software already.
var ErrExists = errors.New("the policy already lists this software")

// Software is a table for the policy.
type Software struct {
	Name        string
	Table       policy.Software
	Replace     bool   // a table with this name may exist
	ModulesInit string // for the key modules_init, if the policy has none; may be empty
}

// Text returns the table as lines for policy.toml.
func (s Software) Text() (string, error) {
	var text bytes.Buffer
	err := toml.NewEncoder(&text).Encode(map[string]any{"software": map[string]any{s.Name: s.Table}})
	if err != nil {
		return "", fmt.Errorf("write the table: %w", err)
	}
	return strings.TrimSpace(strings.TrimPrefix(text.String(), "[software]\n")) + "\n", nil
}

// Preview returns the policy at path as it would be with the table.
func (s Software) Preview(path string) (*policy.Policy, error) {
	text, err := s.insert(path)
	if err != nil {
		return nil, err
	}
	return policy.Parse(path, text)
}

// Add writes the table to the policy at path. The other keys and their comments stay. It fails with
// ErrNotOwner if this account may not change the file.
func (s Software) Add(path string) error { return change(path, s.insert) }

// insert returns the text of the policy at path with the table. Both texts must be valid.
func (s Software) insert(path string) ([]byte, error) {
	before, text, err := read(path)
	if err != nil {
		return nil, err
	}
	if _, exists := before.Software[s.Name]; exists && !s.Replace {
		return nil, fmt.Errorf("%w: [software.%s] in %s", ErrExists, s.Name, path)
	}
	table, err := s.Text()
	if err != nil {
		return nil, err
	}
	if bytes.Contains(text, []byte("\r\n")) {
		table = strings.ReplaceAll(table, "\n", "\r\n")
	}
	text = replaceTable(usertext.TrimMark(text), []string{"software", s.Name}, table)

	if s.ModulesInit != "" && s.ModulesInit != before.ModulesInit {
		if before.ModulesInit != "" {
			return nil, fmt.Errorf("all software in the policy %s shares the setting modules_init = %q; to use "+
				"another value, edit that file", path, before.ModulesInit)
		}
		line, _ := toml.Marshal(map[string]string{"modules_init": s.ModulesInit}) // a text has no error
		text = slices.Insert(text, statements(text)[0].start, line...)
	}
	if _, err := policy.Parse(path, text); err != nil {
		return nil, fmt.Errorf("the policy would not be valid with this table: %w", err)
	}
	return text, nil
}

// replaceTable removes all keys below path from a valid text, and puts table where their header was, or at the end.
func replaceTable(text []byte, path []string, table string) []byte {
	var out []byte
	copied := 0
	for _, s := range statements(text) {
		if len(s.path) < len(path) || !slices.Equal(s.path[:len(path)], path) {
			continue
		}
		out, copied = append(out, text[copied:s.start]...), s.end
		if s.isHeader {
			out, table = append(out, table...), ""
		}
	}
	out = append(out, text[copied:]...)
	if table != "" {
		out = append(append(out, '\n'), table...)
	}
	return out
}

// statement is the header of a table, or a key with its value.
type statement struct {
	path       []string // with the names of its tables
	isHeader   bool
	start, end int // offsets of its whole lines
}

// statements returns those of a valid TOML text that ends with a line feed.
func statements(text []byte) (all []statement) {
	var parser unstable.Parser
	var table []string
	for parser.Reset(text); parser.NextExpression(); {
		node := parser.Expression()
		s := statement{isHeader: node.Kind != unstable.KeyValue}
		if !s.isHeader {
			s.path = slices.Clone(table)
		}
		at := 0
		for keys := node.Key(); keys.Next(); {
			s.path, at = append(s.path, string(keys.Node().Data)), int(keys.Node().Raw.Offset)
		}
		last := max(at, int(node.Raw.Offset+node.Raw.Length)-1)
		s.start, s.end = bytes.LastIndexByte(text[:at], '\n')+1, last+bytes.IndexByte(text[last:], '\n')+1
		if s.isHeader {
			table = s.path
		}
		all = append(all, s)
	}
	return all
}
