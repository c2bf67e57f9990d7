// Package inputschema checks an input in YAML or JSON against the JSON Schema that its definition names, and finds the
// line of each mistake. It is apart from package definition, so that the agent does not contain the libraries.
package inputschema

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/url"
	"reflect"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/usertext"
)

const (
	// MaxSize is the size in bytes of the largest schema, and of the largest file that is checked.
	MaxSize = 1 << 20

	maxValues = 200_000 // of a file, with each use of an alias
	maxText   = 8 << 20 // bytes of its keys and values, likewise
	maxDepth  = 100

	// maxParts limits the objects and booleans of a new schema. The library needs time by the square of their number.
	maxParts = 20_000
)

// base is the address under which schemas find each other.
const base = "definition:///"

// Mistake is what is wrong at one place of a file.
type Mistake struct {
	Line int    // from 1; 0: the whole file
	Key  string // such as "datasets[0].name"; "" for the top level
	Why  string
}

// Error returns the mistake in one line.
func (m Mistake) Error() string {
	text := m.Why
	if m.Key != "" {
		text = m.Key + ": " + text
	}
	if m.Line > 0 {
		text = fmt.Sprintf("line %d: %s", m.Line, text)
	}
	return text
}

// Schema checks the files of one input. It is safe for concurrent use.
type Schema struct {
	isJSON   bool
	compiled *jsonschema.Schema

	isDynamic     bool // what a reference means depends on the way to it, so results cannot be remembered
	tracksMembers bool // the library notes which members of a value were looked at

	mu    sync.Mutex // one check at a time
	check check
}

// countParts is the vocabulary by which the library reports each part of a schema that it compiles.
const countParts = "urn:consort:parts"

// Compile reads the schema of an input. files are those of the definition, which are all that "$ref" can name. Its
// errors are a *config.Error, or those of the files and of the meter.
func Compile(ctx context.Context, in *definition.Input, files map[string]definition.File) (*Schema, error) {
	return compile(ctx, in, files, math.MaxInt) // it is published
}

func compile(
	ctx context.Context, in *definition.Input, files map[string]definition.File, mostParts int,
) (_ *Schema, err error) {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	s, loader := &Schema{isJSON: in.IsJSON(), check: check{hold: hold}}, &fileLoader{files: files, hold: hold, partsLeft: mostParts}
	s.check.parsing = hold.Peak()
	defer catch(&err)

	var parts []*jsonschema.Schema
	c := jsonschema.NewCompiler()
	c.UseLoader(loader)
	c.UseRegexpEngine(s.compilePattern)
	c.AssertVocabs()
	c.RegisterVocabulary(&jsonschema.Vocabulary{
		URL: countParts,
		Compile: func(part *jsonschema.CompilerContext, _ map[string]any) (jsonschema.SchemaExt, error) {
			parts = append(parts, part.Enqueue(nil))
			return nil, hold.Add(2 << 10)
		},
	})

	s.compiled, err = c.Compile(base + (&url.URL{Path: in.Schema}).EscapedPath())
	switch {
	case hold.Err() != nil:
		return nil, hold.Err()
	case loader.err != nil:
		return nil, loader.err
	case err != nil:
		text := strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), base, "")), " ")
		text = usertext.ShortenBytes(text, 1000)
		return nil, &config.Error{File: in.Schema, Problem: "is not a valid JSON Schema: " + text}
	}
	s.addGuards(reflect.ValueOf(append(parts, s.compiled)), map[*jsonschema.Schema]bool{})
	s.check = check{}
	return s, nil
}

// catch turns a stop into an error.
func catch(err *error) {
	switch cause := recover().(type) {
	case nil:
	case stop:
		*err = cause.error
	default:
		panic(cause)
	}
}

// fileLoader gives the library the files of a definition, and nothing of the network or the disk.
type fileLoader struct {
	files     map[string]definition.File
	hold      *meter.Hold
	partsLeft int
	err       error // the last one; the library hides its type
}

// Load implements jsonschema.URLLoader.
func (l *fileLoader) Load(address string) (any, error) {
	name, isOurs := strings.CutPrefix(address, base)
	name, _ = url.PathUnescape(name)
	file, exists := l.files[name]
	if !isOurs || !exists {
		return nil, errors.New(`the file is not listed in the definition's "files"`)
	}
	data, err := readStart(file)
	if l.err = err; err != nil {
		return nil, err
	}
	d, mistake := read(l.hold, data, strings.HasSuffix(name, ".json"))
	if mistake != nil {
		l.err = &config.Error{File: name, Line: mistake.Line, Key: mistake.Key, Problem: mistake.Why}
		return nil, l.err
	}
	if l.partsLeft -= d.parts; l.partsLeft < 0 {
		l.err = &config.Error{File: name, Problem: fmt.Sprintf("the schema has more than %d objects and booleans", maxParts)}
		return nil, l.err
	}
	// A schema of schemas can leave out vocabularies.
	if object, ok := d.value.(map[string]any); ok {
		if vocabularies, ok := object["$vocabulary"].(map[string]any); ok {
			vocabularies[countParts] = true
		}
	}
	return d.value, nil
}

// readStart returns a file, or enough bytes to show that it is too large.
func readStart(f definition.File) ([]byte, error) {
	if f.Size > MaxSize {
		return make([]byte, MaxSize+1), nil
	}
	return f.Bytes()
}

// CheckFrom is Check for a file that is not in memory. It also has the errors of r.
func (s *Schema) CheckFrom(ctx context.Context, r io.Reader) ([]Mistake, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if err != nil {
		return nil, err
	}
	return s.Check(ctx, data)
}

// Check returns the first mistakes of a file, in the order of its lines. Its errors are those of ctx and of its meter.
func (s *Schema) Check(ctx context.Context, data []byte) ([]Mistake, error) {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	d, mistake := read(hold, data, s.isJSON)
	if mistake != nil {
		return []Mistake{*mistake}, hold.Err()
	}
	need := hold.Peak()
	found := s.validate(d, hold, need)
	if len(found) > 0 && d.hasOldBooleans { // PyYAML reads "yes" and "off" as YAML 1.1 does
		d.convert(nil, true)
		if others := s.validate(d, hold, need); len(others) < len(found) {
			found = others
		}
	}
	return firstOf(found), hold.Err()
}

// validate begins again if it needs more memory, because it must not wait for that while others wait for the schema.
func (s *Schema) validate(d *document, hold *meter.Hold, need func(int) error) []finding {
	for room := minRoom; ; room = min(16*room, maxRoom) {
		var found []finding
		err := need(room)
		if err == nil {
			found, err = s.try(check{document: d, hold: hold, room: room, known: map[question]*explained{}})
		}
		if err == nil {
			return found
		} else if err != errRoom || room == maxRoom {
			return []finding{{Mistake: Mistake{Why: err.Error()}}}
		}
	}
}

func (s *Schema) try(c check) (found []finding, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.check = check{} }()
	defer catch(&err)

	s.check = c
	if wrong, ok := errors.AsType[*jsonschema.ValidationError](s.compiled.Validate(c.document.value)); ok {
		found = s.check.explain(wrong)
	}
	return found, nil
}

// CheckBundle checks the schemas of a definition, and its examples against them. Problems of the definition are
// returned as config.Errors.
func CheckBundle(ctx context.Context, b *definition.Bundle) error {
	var problems config.Errors
	for i := range b.Definition.Inputs {
		in := &b.Definition.Inputs[i]
		if in.Schema == "" {
			continue
		}
		s, err := compile(ctx, in, b.ByPath(), maxParts)
		if problem, ok := errors.AsType[*config.Error](err); ok {
			problems = append(problems, problem)
			continue
		} else if err != nil {
			return err
		}
		if in.Example == "" {
			continue
		}

		example, err := readStart(*b.File(in.Example))
		if err != nil {
			return err
		}
		mistakes, err := s.Check(ctx, example)
		if err != nil {
			return err
		}
		for _, m := range mistakes {
			problems = append(problems, &config.Error{File: in.Example, Line: m.Line, Key: m.Key, Problem: m.Why})
		}
	}
	return problems.Err()
}
