package request

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
)

// shape is what decoding needs to know of a Go type.
type shape struct {
	kind    reflect.Kind
	size    int
	element *shape            // of a slice or a map
	fields  map[string]*shape // of a struct, by their names in lower case
	pointed bool              // it is behind a pointer
	isOwn   bool              // it decodes itself
}

var (
	shapes   sync.Map // reflect.Type to *shape
	anyShape = &shape{kind: reflect.Interface, size: 16}
)

func shapeOf(t reflect.Type) *shape {
	s, isKnown := shapes.Load(t)
	if !isKnown {
		s, _ = shapes.LoadOrStore(t, newShape(t, map[reflect.Type]*shape{}))
	}
	return s.(*shape)
}

// newShape gets the shapes that it has begun, because a type can contain itself.
func newShape(t reflect.Type, begun map[reflect.Type]*shape) *shape {
	if s := begun[t]; s != nil {
		return s
	}
	s := new(shape)
	for begun[t] = s; t.Kind() == reflect.Pointer; t = t.Elem() {
		s.pointed = true
	}
	s.kind, s.size = t.Kind(), int(t.Size())
	s.isOwn = reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
	switch {
	case s.kind == reflect.Slice, s.kind == reflect.Array, s.kind == reflect.Map:
		s.element = newShape(t.Elem(), begun)
	case s.kind == reflect.Struct && !s.isOwn:
		s.fields = map[string]*shape{}
		for _, f := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			isInlined := f.Anonymous && name == ""
			if f.IsExported() && name != "-" && !isInlined {
				s.fields[strings.ToLower(cmp.Or(name, f.Name))] = newShape(f.Type, begun)
			}
		}
	}
	return s
}

// survey is what decoding a text would do. It is found without decoding, because two bytes of JSON can become hundreds
// in memory. For a malformed text it means nothing.
type survey struct {
	kept    int     // bytes of the decoded value
	passing int     // bytes that are needed in addition while it is decoded
	unknown *string // the first field that its struct lacks

	text []byte // what is not read yet
	// values counts all values, and notStrings those that are neither a string nor an array.
	values, notStrings int
}

// Estimates in bytes.
const (
	mapMemory   = 64  // of a map, without its first eight entries
	entryMemory = 24  // of the key of an entry, without its text
	anyMemory   = 160 // of a value that is decoded without a type
)

// maxNesting is the depth at which package json refuses a text.
const maxNesting = 10_000

func surveyJSON(text []byte, v any) *survey {
	s := &survey{text: text}
	s.value(shapeOf(reflect.TypeOf(v)), true, 0)
	return s
}

// next skips to the next token and returns its first byte, or 0 at the end.
func (s *survey) next() byte {
	for ; len(s.text) > 0; s.text = s.text[1:] {
		if c := s.text[0]; c > ' ' && c != ',' && c != ':' {
			return c
		}
	}
	return 0
}

// value reads one value for a shape, which is nil if nothing keeps the value.
func (s *survey) value(to *shape, isStrict bool, depth int) {
	first := s.next()
	if first == 0 || depth > maxNesting {
		s.text = nil
		return
	}
	before, isOwn := *s, to != nil && to.isOwn && isStrict
	if s.values++; to != nil && to.pointed {
		s.kept += to.size
	}
	switch isStrict = isStrict && !isOwn; first {
	case '[':
		s.array(to, isStrict, depth)
	case '{':
		s.notStrings++
		s.object(to, isStrict, depth)
	default:
		if text := s.scalar(); to != nil && (to.kind == reflect.String || to.kind == reflect.Interface) {
			s.kept += len(text) + len(text)/8 // the allocator rounds up
		} else if to != nil && to.kind == reflect.Slice {
			s.kept += len(text)
		}
	}
	if to != nil && to.kind == reflect.Interface {
		s.kept += anyMemory
	}
	if isOwn && s.notStrings > before.notStrings { // our types then use a decoder of their own, which copies the text
		s.passing = max(s.passing, 3*(len(before.text)-len(s.text))+anyMemory*(s.values-before.values))
	}
}

func (s *survey) scalar() (text []byte) {
	end := 1
	if s.text[0] == '"' {
		for ; end < len(s.text) && s.text[end] != '"'; end++ {
			if s.text[end] == '\\' {
				end++
			}
		}
		end++
	} else {
		for s.notStrings++; end < len(s.text) && s.text[end] > ' ' && strings.IndexByte(",]}", s.text[end]) < 0; {
			end++
		}
	}
	end = min(end, len(s.text))
	text, s.text = s.text[:end], s.text[end:]
	return text
}

// more reports whether an array or an object has another element. At its end, it skips the bracket.
func (s *survey) more() bool {
	c := s.next()
	if c == ']' || c == '}' {
		s.text = s.text[1:]
		return false
	}
	return c != 0
}

func (s *survey) array(to *shape, isStrict bool, depth int) {
	element := to.elementOrSelf(isStrict)
	for s.text = s.text[1:]; s.more(); {
		if element != nil {
			s.kept += element.size * 7 / 4 // a slice grows in steps
		}
		s.value(element, isStrict, depth+1)
	}
}

func (s *survey) object(to *shape, isStrict bool, depth int) {
	if to != nil && to.fields != nil {
		for s.text = s.text[1:]; s.more(); {
			s.value(s.field(to, s.scalar(), isStrict), isStrict, depth+1)
		}
		return
	}
	element := to.elementOrSelf(isStrict)
	if element != nil {
		s.kept += mapMemory + 8*(entryMemory+element.size)
	}
	for s.text = s.text[1:]; s.more(); {
		if key := s.scalar(); element != nil {
			s.kept += len(key) + 2*(entryMemory+element.size)
		}
		s.value(element, isStrict, depth+1)
	}
}

// elementOrSelf returns the shape of the values in an array or an object. A type that decodes itself can make anything
// of them.
func (to *shape) elementOrSelf(isStrict bool) *shape {
	switch {
	case to == nil:
		return nil
	case to.element != nil:
		return to.element
	case to.kind == reflect.Interface || !isStrict:
		return anyShape
	}
	return nil
}

// field returns the shape of the field with a quoted name, or nil.
func (s *survey) field(to *shape, quoted []byte, isStrict bool) *shape {
	if found := to.fields[string(bytes.Trim(quoted, `"`))]; found != nil {
		return found
	}
	const longest = 1000 // no field is longer, even with escapes
	name := "…"
	if len(quoted) <= longest && json.Unmarshal(quoted, &name) == nil {
		if found := to.fields[strings.ToLower(name)]; found != nil {
			return found
		}
		for known, found := range to.fields { // package json folds more letters
			if strings.EqualFold(known, name) {
				return found
			}
		}
	}
	if isStrict && s.unknown == nil {
		s.unknown = new(name)
	}
	return nil
}
