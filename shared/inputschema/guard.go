package inputschema

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"regexp/syntax"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"golang.org/x/text/message"

	"consort/shared/definition"
	"consort/shared/meter"
)

// The library has no limits, and checks a value again for each alternative around it. So each part of a compiled schema
// is replaced by a guard, which counts steps and memory, and remembers results.

// Limits of one check.
const (
	maxSteps   = 10_000_000 // comparisons of a value with a part of the schema; large ones count several times
	maxNesting = 2000       // parts of the schema inside of each other
	minRoom    = 1 << 20    // bytes for mistakes, also of alternatives, at the first try
	maxRoom    = 128 << 20

	costly = 100 // steps from which a result is remembered
)

var (
	errSteps   = fmt.Errorf("checking the file against the schema needs more than %d steps", maxSteps)
	errNesting = fmt.Errorf("checking the file needs more than %d levels of nesting in the schema", maxNesting)
	errRoom    = fmt.Errorf("listing the file's errors needs more than %d MiB of memory", maxRoom>>20)
)

// stop ends a check. The library has no other way than a panic.
type stop struct{ error }

// check is the state of one check.
type check struct {
	document *document
	hold     *meter.Hold
	parsing  func(bytes int) error // counts the memory for reading a pattern, while the schema is compiled
	steps    int
	nesting  int
	depth    int // of the value of the innermost guard

	room, errorBytes, knownBytes int
	known                        map[question]*explained // nil for a value that fits
}

// question is a part of the schema with a list or an object of the file.
type question struct {
	guard     *guard
	value     uintptr
	isYesOrNo bool // the library wants no causes
}

// explained is the kind of an error whose causes were reduced to findings.
type explained struct {
	findings []finding
	bytes    int
}

func (*explained) KeywordPath() []string                   { return nil }
func (*explained) LocalizedString(*message.Printer) string { return "does not match the schema" }

func (c *check) count(steps int) {
	if c.steps += steps; c.steps > maxSteps {
		panic(stop{errSteps})
	}
	if err := c.hold.Err(); err != nil {
		panic(stop{err})
	}
}

// guard checks values against one part of a schema.
type guard struct {
	schema *Schema
	part   jsonschema.Schema
	names  int // of keys that the part can require
	steps  int // for any value
}

// addGuards replaces the parts in a value of the library, and all that they lead to.
func (s *Schema) addGuards(v reflect.Value, done map[*jsonschema.Schema]bool) {
	switch v.Kind() {
	case reflect.Interface:
		s.addGuards(v.Elem(), done)
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			s.addGuards(element, done)
		}
	case reflect.Pointer:
		if ref, _ := v.Interface().(*jsonschema.DynamicRef); ref != nil {
			s.addGuards(reflect.ValueOf(ref.Ref), done)
		} else if part, _ := v.Interface().(*jsonschema.Schema); part != nil && !done[part] {
			done[part] = true
			s.addGuard(part, done)
		}
	}
}

func (s *Schema) addGuard(part *jsonschema.Schema, done map[*jsonschema.Schema]bool) {
	g := &guard{schema: s, part: *part, names: len(part.Required)}
	for _, names := range part.DependentRequired {
		g.names += 20 + len(names) // each list can give an error
	}
	for _, dependency := range part.Dependencies {
		names, _ := dependency.([]string)
		g.names += 20 + len(names)
	}
	if g.steps = 1 + g.names/16; part.Enum != nil {
		g.steps += len(part.Enum.Values) / 16
	}
	s.isDynamic = s.isDynamic || part.DynamicRef != nil || part.RecursiveRef != nil
	s.tracksMembers = s.tracksMembers || part.UnevaluatedItems != nil || part.UnevaluatedProperties != nil

	for _, field := range reflect.ValueOf(part).Elem().Fields() {
		if field.CanSet() {
			s.addGuards(field, done)
			field.SetZero()
		}
	}
	// The library reads these of the target of a reference.
	part.Location, part.DynamicAnchor, part.RecursiveAnchor = g.part.Location, g.part.DynamicAnchor, g.part.RecursiveAnchor
	part.Extensions = []jsonschema.SchemaExt{g}
}

var never = &jsonschema.Schema{Bool: new(false)}

// Validate implements jsonschema.SchemaExt.
func (g *guard) Validate(ctx *jsonschema.ValidatorContext, v any) {
	c, depth := &g.schema.check, len(ctx.ValueLocation())
	members := 0
	switch v := v.(type) {
	case []any:
		members = len(v)
	case map[string]any:
		members = len(v)
	}
	// For the value of the guard around it, the library also needs to know which members were looked at.
	if members == 0 || depth <= c.depth || g.schema.isDynamic {
		ctx.AddErr(g.compare(ctx, v, members))
		return
	}

	refusal, _ := errors.AsType[*jsonschema.ValidationError](ctx.Validate(never, v, nil))
	q := question{g, reflect.ValueOf(v).Pointer(), refusal.ErrorKind == nil}
	result, isKnown := c.known[q]
	if c.count(1); !isKnown {
		steps, bytes := c.steps, c.errorBytes
		err := g.compare(ctx, v, members)
		if c.steps-steps < costly {
			ctx.AddErr(err)
			return
		}
		result, c.errorBytes = c.remember(q, err), bytes
	}
	if result != nil {
		c.errorBytes += errorSize(depth)
		if !isKnown {
			c.errorBytes += result.bytes
		}
		ctx.AddError(result)
	}
}

// errorSize returns the bytes of the errors that the library makes for one part of a schema.
func errorSize(depth int) int { return 300 + 32*depth }

// compare returns the errors of the library for a value with a number of members.
func (g *guard) compare(ctx *jsonschema.ValidatorContext, v any, members int) error {
	c := &g.schema.check
	steps := g.steps + members/16
	if text, isText := v.(string); isText {
		steps += len(text) / 512
	} else if g.part.UniqueItems {
		steps += weight(v)
	}
	switch c.count(steps); {
	case c.nesting == maxNesting:
		panic(stop{errNesting})
	case c.errorBytes > c.room/2:
		panic(stop{errRoom})
	}

	outer, bytes, depth := c.depth, c.errorBytes, len(ctx.ValueLocation())
	if g.schema.tracksMembers {
		c.errorBytes += 80 * members
	}
	c.depth, c.nesting = depth, c.nesting+1
	err := ctx.Validate(&g.part, v, nil)
	c.depth, c.nesting = outer, c.nesting-1
	if err == nil {
		c.errorBytes = bytes
	} else if c.errorBytes += errorSize(depth) + 16*g.names; g.part.AdditionalProperties == false {
		c.errorBytes += 16 * members
	}
	return err
}

// weight returns the steps for reading a value with all that it contains.
func weight(v any) (steps int) {
	switch v := v.(type) {
	case string:
		steps = len(v) / 512
	case []any:
		for _, element := range v {
			steps += weight(element)
		}
	case map[string]any:
		for key, member := range v {
			steps += len(key)/512 + weight(member)
		}
	}
	return steps + 1
}

// remember keeps a result while there is room.
func (c *check) remember(q question, err error) (result *explained) {
	bytes := 100
	if wrong, ok := errors.AsType[*jsonschema.ValidationError](err); ok {
		if result = new(explained); !q.isYesOrNo {
			result.findings = condense(c.explain(wrong))
		}
		for _, f := range result.findings {
			result.bytes += 64 + len(f.Key) + len(f.Why)
		}
		bytes += result.bytes
	}
	if c.knownBytes += bytes; c.knownBytes > c.room/2 {
		if c.room < maxRoom {
			panic(stop{errRoom})
		}
		c.known, c.knownBytes = map[question]*explained{}, bytes
	}
	c.known[q] = result
	return result
}

// pattern is a regular expression whose work counts as steps.
type pattern struct {
	*regexp.Regexp
	schema *Schema
	size   int
}

// compilePattern is the jsonschema.RegexpEngine of a schema. The library also calls it for values of the format regex.
func (s *Schema) compilePattern(text string) (jsonschema.Regexp, error) {
	const maxPattern, stepsOfClass = 100_000, 200
	s.check.count(len(text) / 8)
	if len(text) > maxPattern {
		return nil, fmt.Errorf("the pattern is longer than %d bytes", maxPattern)
	}
	cost := definition.CostOfPattern(text)
	switch {
	case s.compiled == nil:
		if err := s.check.parsing(cost.Memory); err != nil {
			panic(stop{err})
		}
	case cost.Memory > maxRoom/2:
		return nil, fmt.Errorf("reading the pattern needs more than %d MiB of memory", maxRoom/2>>20)
	case cost.Memory > s.check.room/2:
		panic(stop{errRoom})
	}
	s.check.count(stepsOfClass * cost.Classes)
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	p := pattern{schema: s, size: instructions(tree)}
	if s.compiled != nil {
		return p, nil
	}
	if err := s.check.hold.Add(400 * p.size); err != nil {
		panic(stop{err})
	}
	p.Regexp, err = regexp.Compile(text)
	return p, err
}

// instructions returns the size of an expression after its repetitions are written out.
func instructions(e *syntax.Regexp) int {
	size := 1 + len(e.Rune)/8
	if e.Op == syntax.OpLiteral {
		size = len(e.Rune)
	}
	for _, part := range e.Sub {
		size += instructions(part)
	}
	return size * max(e.Min, e.Max, 1)
}

// MatchString implements jsonschema.Regexp.
func (p pattern) MatchString(text string) bool {
	p.schema.check.count(1 + int(min(int64(len(text))*int64(p.size)/256, maxSteps)))
	return p.Regexp.MatchString(text)
}
