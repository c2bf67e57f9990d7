package inputschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"consort/shared/config"
	"consort/shared/meter"
	"consort/shared/usertext"
)

// document is a file in the types of package encoding/json.
type document struct {
	root           *yaml.Node
	value          any
	place          *place
	hasOldBooleans bool
	parts          int // objects and booleans
}

// place is where a value is. The place of a member of an object is the line of its key.
type place struct {
	line     int
	isList   bool
	children map[string]*place // by key or index
}

// read reads JSON or YAML. If hold fails, so does read.
func read(hold *meter.Hold, data []byte, isJSON bool) (*document, *Mistake) {
	if len(data) > MaxSize {
		return nil, &Mistake{Why: "is larger than " + config.Size(MaxSize).String() + ", which is the limit for " +
			"checking against a schema"}
	}
	text := []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(usertext.Decode(data)))
	parse := parseYAML
	if isJSON || json.Valid(text) { // the library for YAML refuses some JSON
		parse = parseJSON
	}
	root, mistake := parse(hold, text)
	if mistake != nil {
		return nil, mistake
	}

	d := &document{root: root}
	return d, d.convert(hold, false)
}

// convert sets the value. With oldBooleans, words such as yes and off are booleans.
func (d *document) convert(hold *meter.Hold, oldBooleans bool) *Mistake {
	c := converter{hold: hold, oldBooleans: oldBooleans}
	d.value, d.place = nil, &place{line: max(1, d.root.Line)}
	d.value = c.convert(d.root, d.place, 0)
	if d.hasOldBooleans, d.parts = c.hasOldBooleans, c.parts; !d.hasOldBooleans {
		d.root = nil
	}
	return c.mistake
}

var tooManyValues = fmt.Sprintf("the file has more than %d values, or more than %d levels", maxValues, maxDepth)

// parseJSON returns JSON as the nodes of YAML, which have lines.
func parseJSON(hold *meter.Hold, text []byte) (*yaml.Node, *Mistake) {
	if wrong, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		before := bytes.TrimRight(text[:wrong.Offset], "\n")
		return nil, &Mistake{Line: 1 + bytes.Count(before, []byte("\n")), Why: "not valid JSON: " + wrong.Error()}
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	open := []*yaml.Node{{}}
	nodes := 0
	for line, offset := 1, int64(0); ; offset = decoder.InputOffset() {
		token, err := decoder.Token()
		if err != nil { // the end, because the text is valid
			return open[0].Content[0], nil
		}
		line += bytes.Count(text[offset:decoder.InputOffset()], []byte("\n"))
		if token == json.Delim('}') || token == json.Delim(']') {
			open = open[:len(open)-1]
			continue
		}

		if nodes++; nodes > 2*maxValues || hold.Add(200) != nil {
			return nil, &Mistake{Line: line, Why: tooManyValues}
		}
		n, parent := nodeOf(token), open[len(open)-1]
		n.Line, parent.Content = line, append(parent.Content, n)
		if n.Kind != yaml.ScalarNode {
			open = append(open, n)
		}
	}
}

func nodeOf(token json.Token) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: fmt.Sprint(token)}
	switch token := token.(type) {
	case json.Delim:
		n.Kind, n.Tag = map[json.Delim]yaml.Kind{'{': yaml.MappingNode, '[': yaml.SequenceNode}[token], ""
	case string:
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	case json.Number:
		n.Tag = "!!float"
	case bool:
		n.Tag = "!!bool"
	}
	return n
}

// converter turns nodes into values, and stops at the first mistake.
type converter struct {
	hold                        *meter.Hold
	oldBooleans, hasOldBooleans bool
	values, bytes, parts        int
	mistake                     *Mistake
}

func (c *converter) convert(n *yaml.Node, at *place, depth int) any {
	bytes := 150
	if len(n.Content) > 0 {
		bytes += 250 // the smallest maps
	}
	if c.values++; c.mistake == nil && (c.values > maxValues || depth > maxDepth || c.hold.Add(bytes) != nil) {
		c.mistake = &Mistake{Line: at.line, Why: tooManyValues}
	}
	if c.bytes += len(n.Value); c.mistake == nil && c.bytes > maxText {
		why := "with its aliases expanded, the file has more than " + config.Size(maxText).String() + " of text"
		c.mistake = &Mistake{Line: at.line, Why: why}
	}
	if c.mistake != nil {
		return nil
	}

	if n.Kind == yaml.MappingNode || n.Tag == "!!bool" {
		c.parts++
	}
	switch n.Kind {
	case yaml.AliasNode:
		return c.convert(n.Alias, at, depth+1)
	case yaml.MappingNode:
		return c.object(n, at, depth)
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		at.isList, at.children = true, map[string]*place{}
		for i, element := range n.Content {
			if c.mistake != nil {
				break
			}
			child := &place{line: element.Line}
			list[i], at.children[strconv.Itoa(i)] = c.convert(element, child, depth+1), child
		}
		return list
	}
	return c.scalar(n)
}

func (c *converter) object(n *yaml.Node, at *place, depth int) map[string]any {
	object, merged := map[string]any{}, []*yaml.Node(nil)
	at.children = map[string]*place{}
	for i := 0; i+1 < len(n.Content) && c.mistake == nil; i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		c.bytes += len(key.Value)
		switch first := at.children[key.Value]; {
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.Tag == "!!merge":
			merged = append(merged, value)
		case first != nil:
			why := fmt.Sprintf("this key already appears in line %d", first.line)
			c.mistake = &Mistake{key.Line, usertext.ShortenBytes(key.Value, 100), why}
		default:
			child := &place{line: key.Line}
			object[key.Value], at.children[key.Value] = c.convert(value, child, depth+1), child
		}
	}

	for _, other := range merged {
		from := &place{line: other.Line}
		members, _ := c.convert(other, from, depth+1).(map[string]any)
		for key, value := range members {
			if at.children[key] == nil {
				object[key], at.children[key] = value, from.children[key]
			}
		}
	}
	return object
}

var oldBooleans = map[string]bool{"yes": true, "on": true, "no": false, "off": false}

func (c *converter) scalar(n *yaml.Node) any {
	switch n.Tag {
	case "!!null":
		return nil
	case "!!bool":
		return strings.EqualFold(n.Value, "true")
	case "!!int", "!!float":
		return number(n)
	}
	if b, isOld := oldBooleans[strings.ToLower(n.Value)]; isOld && n.Style == 0 {
		if c.hasOldBooleans = true; c.oldBooleans {
			return b
		}
	}
	return n.Value
}

// number returns a finite number, because the library computes all digits. NaN is text, as JSON has no such number.
func number(n *yaml.Node) any {
	if whole, err := strconv.ParseInt(n.Value, 10, 64); err == nil {
		return whole
	}
	x, err := strconv.ParseFloat(n.Value, 64)
	if errors.Is(err, strconv.ErrSyntax) && n.Decode(&x) != nil || math.IsNaN(x) {
		return n.Value
	}
	return max(-math.MaxFloat64, min(x, math.MaxFloat64))
}
