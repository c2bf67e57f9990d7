package config

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/pelletier/go-toml/v2/unstable"
)

// maxErrors is the maximum number of problems reported for one file.
const maxErrors = 50

var textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()

// check checks every key of a text, and the type of its value, against the Go type into which it will be decoded.
func check(file string, where *Positions, into reflect.Type) Errors {
	var errs Errors
	var bad [][]string // paths with a problem; keys below them are not reported
	ignored := 0
	for _, e := range where.entries {
		if len(errs)-ignored == maxErrors {
			break
		}
		if slices.ContainsFunc(bad, func(b []string) bool { return hasPrefix(e.path, b) }) {
			continue
		}
		problem, unknown := checkEntry(e, into)
		isIgnored := unknown > 0 && unknown < len(e.path) && !where.Has(pathString(e.path[:unknown]))
		if problem == "" || isIgnored && ignored == maxErrors {
			continue
		}
		if isIgnored {
			ignored++
		}
		if unknown > 0 {
			e.path = e.path[:unknown]
		}
		line, column := where.position(e.offset)
		errs = append(errs, &Error{
			File: file, Line: line, Column: column, Key: pathString(e.path), Problem: problem,
			Unknown: unknown > 0, ignored: isIgnored,
		})
		bad = append(bad, e.path)
	}
	return errs
}

func hasPrefix(path, prefix []string) bool {
	return len(path) >= len(prefix) && slices.Equal(path[:len(prefix)], prefix)
}

// checkEntry returns the problem of a key or its value, or "". If a part of the key does not exist, unknown is its
// number, from 1.
func checkEntry(e entry, into reflect.Type) (problem string, unknown int) {
	t := into
	for i, part := range e.path {
		t = deref(t)
		switch {
		case t.Kind() == reflect.Interface:
			return "", 0 // any value is allowed here; the caller of Decode checks it
		case t.Kind() == reflect.Map, t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
			t = t.Elem()
		case t.Kind() == reflect.Struct:
			f, allowed := field(t, part)
			if f == nil {
				return "unknown key; allowed: " + strings.Join(allowed, ", "), i + 1
			}
			t = f
		default:
			return "", 0
		}
	}
	return checkValue(e, deref(t)), 0
}

func deref(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// checkValue returns why a value cannot be decoded into type t, or "" if it can.
func checkValue(e entry, t reflect.Type) string {
	scalar := e.kind != unstable.Array && e.kind != unstable.InlineTable
	if reflect.PointerTo(t).Implements(textUnmarshaler) {
		if !scalar {
			return "must be a string"
		}
		if isTime(e.kind) {
			return "must be a string: put it in quotes"
		}
		if err := reflect.New(t).Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(e.text)); err != nil {
			return err.Error()
		}
		return ""
	}
	want, ok := expectedType(e.kind, t.Kind())
	if ok {
		return ""
	}
	return fmt.Sprintf("must be %s, not %s", want, kindName(e.kind))
}

// expectedType returns the TOML type for a Go kind, and whether the value has it.
func expectedType(got unstable.Kind, t reflect.Kind) (want string, ok bool) {
	switch t {
	case reflect.String:
		return "a string", got == unstable.String
	case reflect.Bool:
		return "true or false", got == unstable.Bool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "an integer", got == unstable.Integer
	case reflect.Float32, reflect.Float64:
		return "a number", got == unstable.Float || got == unstable.Integer
	case reflect.Slice, reflect.Array:
		return "an array", got == unstable.Array
	case reflect.Struct, reflect.Map:
		return "a table", got == unstable.InlineTable
	}
	return "", true
}

func isTime(k unstable.Kind) bool {
	return k == unstable.LocalTime || k == unstable.LocalDate || k == unstable.LocalDateTime || k == unstable.DateTime
}

func kindName(k unstable.Kind) string {
	switch k {
	case unstable.String:
		return "a string"
	case unstable.Bool:
		return "true or false"
	case unstable.Integer:
		return "an integer"
	case unstable.Float:
		return "a number with a fraction"
	case unstable.Array:
		return "an array"
	case unstable.InlineTable:
		return "a table"
	}
	return "a date or time"
}

// keysByType caches the TOML keys of struct types, because listing them by reflection is slow.
var keysByType sync.Map // reflect.Type to []key

type key struct {
	name string
	typ  reflect.Type
}

// field returns the type of the field for a TOML key. If there is none, it returns nil and all keys of the struct.
func field(t reflect.Type, name string) (reflect.Type, []string) {
	known := keysOf(t)
	for _, f := range known {
		if f.name == name {
			return f.typ, nil
		}
	}

	allowed := make([]string, len(known))
	for i, f := range known {
		allowed[i] = f.name
	}
	return nil, allowed
}

func keysOf(t reflect.Type) []key {
	if cached, ok := keysByType.Load(t); ok {
		return cached.([]key)
	}

	var all []key
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
		if !f.IsExported() || name == "-" || f.Anonymous && name == "" {
			continue
		}
		if name == "" {
			name = f.Name
		}
		all = append(all, key{name, f.Type})
	}
	keysByType.Store(t, all)
	return all
}
