// Package inputschema checks an input in YAML or JSON against the JSON Schema that its definition names, and finds the
// line of each mistake. It is apart from package definition, so that the agent does not contain the libraries.
package inputschema

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"consort/shared/config"
	"consort/shared/definition"
)

const (
	// MaxSize is the size in bytes of the largest schema, and of the largest file that is checked.
	MaxSize = 1 << 20

	maxValues = 200_000   // of a file, with each use of an alias
	maxText   = 8 << 20   // bytes of its keys and values, likewise
	maxSteps  = 1_000_000 // comparisons of a value with a part of the schema; alternatives can multiply them
	maxDepth  = 100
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

	mu    sync.Mutex // one check at a time, because they share steps
	steps stepCounter
}

// Compile reads the schema of an input. files are those of the definition, which are all that "$ref" can name.
func Compile(in *definition.Input, files map[string]definition.File) (*Schema, error) {
	s, loader := &Schema{isJSON: in.IsJSON()}, &fileLoader{files: files}
	c := jsonschema.NewCompiler()
	c.UseLoader(loader)
	c.AssertVocabs()
	c.RegisterVocabulary(&jsonschema.Vocabulary{
		URL:     "urn:consort:steps",
		Compile: func(*jsonschema.CompilerContext, map[string]any) (jsonschema.SchemaExt, error) { return &s.steps, nil },
	})

	var err error
	s.compiled, err = c.Compile(base + (&url.URL{Path: in.Schema}).EscapedPath())
	switch {
	case loader.err != nil:
		return nil, loader.err
	case err != nil:
		text := strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), base, "")), " ")
		return nil, &config.Error{File: in.Schema, Problem: "is not a valid JSON Schema: " + clip(text, 1000)}
	}
	return s, nil
}

// fileLoader gives the library the files of a definition, and nothing of the network or the disk.
type fileLoader struct {
	files map[string]definition.File
	err   error // the last one; the library hides its type
}

// Load implements jsonschema.URLLoader.
func (l *fileLoader) Load(address string) (any, error) {
	name, isOurs := strings.CutPrefix(address, base)
	name, _ = url.PathUnescape(name)
	file, exists := l.files[name]
	if !isOurs || !exists {
		return nil, errors.New(`it is not one of the files that "files" lists`)
	}
	data, err := readStart(file)
	if l.err = err; err != nil {
		return nil, err
	}
	d, mistake := read(data, strings.HasSuffix(name, ".json"), false)
	if mistake != nil {
		l.err = &config.Error{File: name, Line: mistake.Line, Key: mistake.Key, Problem: mistake.Why}
		return nil, l.err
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

// stepCounter ends a check that needs too long. The library has no other way to stop than a panic.
type stepCounter struct{ left int }

var errSteps = errors.New("checking the file against the schema needs too many steps")

// Validate implements jsonschema.SchemaExt.
func (c *stepCounter) Validate(*jsonschema.ValidatorContext, any) {
	if c.left--; c.left < 0 {
		panic(errSteps)
	}
}

// CheckFrom is Check for a file that is not in memory. Its errors are those of r.
func (s *Schema) CheckFrom(r io.Reader) ([]Mistake, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if err != nil {
		return nil, err
	}
	return s.Check(data), nil
}

// Check returns the first mistakes of a file, in the order of its lines.
func (s *Schema) Check(data []byte) []Mistake {
	d, mistake := read(data, s.isJSON, false)
	if mistake != nil {
		return []Mistake{*mistake}
	}
	mistakes := s.validate(d)
	if len(mistakes) > 0 && d.hasOldBooleans { // PyYAML reads "yes" and "off" as YAML 1.1 does
		old, _ := read(data, false, true)
		if others := s.validate(old); len(others) < len(mistakes) {
			mistakes = others
		}
	}
	return firstOf(mistakes)
}

func (s *Schema) validate(d *document) (mistakes []Mistake) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		if cause := recover(); cause == errSteps {
			mistakes = []Mistake{{Why: errSteps.Error()}}
		} else if cause != nil {
			panic(cause)
		}
	}()

	s.steps.left = maxSteps
	if wrong, ok := errors.AsType[*jsonschema.ValidationError](s.compiled.Validate(d.value)); ok {
		for _, f := range explain(wrong) {
			mistakes = append(mistakes, d.locate(f))
		}
	}
	return mistakes
}

// CheckBundle checks the schemas of a definition, and its examples against them. Problems of the definition are
// returned as config.Errors.
func CheckBundle(b *definition.Bundle) error {
	var problems config.Errors
	for i := range b.Definition.Inputs {
		in := &b.Definition.Inputs[i]
		if in.Schema == "" {
			continue
		}
		s, err := Compile(in, b.ByPath())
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
		for _, m := range s.Check(example) {
			problems = append(problems, &config.Error{File: in.Example, Line: m.Line, Key: m.Key, Problem: m.Why})
		}
	}
	return problems.Err()
}
