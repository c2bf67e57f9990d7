package definition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of the values that a code returns.
const (
	MaxReturned     = 100 // of one job
	MaxReturnedName = 64  // characters
)

// ErrorSuffix ends the name of the value that is the error of another one.
const ErrorSuffix = "_err"

// ReturnedValue describes a value in an output with Values. The code may also return values that are not described.
type ReturnedValue struct {
	Name        string  `toml:"name" json:"name"`
	Type        *string `toml:"type" json:"type,omitempty"` // "string": it is text, even if it looks like a number
	Unit        string  `toml:"unit" json:"unit,omitempty"`
	UCD         string  `toml:"ucd" json:"ucd,omitempty"`
	Description string  `toml:"description" json:"description,omitempty"`
}

// Returned returns what the definition declares about a value that the code returns. What it does not declare for an
// error follows from its value. A unit in the code's file comes before this one.
func (d *Definition) Returned(name string) (unit, ucd, description string) {
	v, _ := d.describedValue(name)
	base, isError := strings.CutSuffix(name, ErrorSuffix)
	if of, isDescribed := d.describedValue(base); isError && isDescribed {
		return cmp.Or(v.Unit, of.Unit), cmp.Or(v.UCD, strings.TrimSuffix("stat.error;"+of.UCD, ";")),
			cmp.Or(v.Description, "Error of "+base)
	}
	return v.Unit, v.UCD, v.Description
}

// ReturnsText reports whether a returned value is declared as text.
func (d *Definition) ReturnsText(name string) bool {
	v, _ := d.describedValue(name)
	return v.isText()
}

func (v ReturnedValue) isText() bool { return v.Type != nil }

func (d *Definition) describedValue(name string) (ReturnedValue, bool) {
	for i := range d.Outputs {
		for _, v := range d.Outputs[i].Described {
			if v.Name == name {
				return v, true
			}
		}
	}
	return ReturnedValue{}, false
}

// ReturnsValues reports whether an output has returned values.
func (d *Definition) ReturnsValues() bool {
	return slices.ContainsFunc(d.Outputs, func(o Output) bool { return o.Values || o.Described != nil })
}

// checkReturned checks the outputs with values.
func (l *lint) checkReturned(d *Definition) {
	seen := map[string]bool{}
	for i, o := range d.Outputs {
		path := fmt.Sprintf("output[%d]", i)
		switch {
		case o.Values && o.Stay:
			l.add(path+".stay", "cannot be used with values = true, because the coordinators need the file to "+
				"read the values")
		case o.Values && o.Multiplicity.Many():
			l.add(path+".values", "needs one file to read the values from, so multiplicity must be 1 or 0..1")
		case !o.Values && len(o.Described) > 0:
			l.add(path+".value", "needs values = true in output %s", clip(o.Name))
		}

		for n, v := range o.Described {
			key := fmt.Sprintf("%s.value[%d]", path, n)
			if seen[v.Name] {
				l.add(key+".name", "%q is a duplicate", clip(v.Name))
			}
			if seen[v.Name] = true; len(seen) > MaxReturned {
				l.add(key, "a code can return at most %d values", MaxReturned)
				return
			}
			if v.isText() && *v.Type != string(String) && *v.Type != "text" {
				l.add(key+".type", `can only be "string"; numbers and booleans need no type`)
			}
			l.checkReturnedValue(key, v)
		}
	}
}

func (l *lint) checkReturnedValue(path string, v ReturnedValue) {
	if v.Name == "" || utf8.RuneCountInString(v.Name) > MaxReturnedName {
		l.add(path+".name", "must have 1 to %d characters", MaxReturnedName)
	}
	l.checkLine(path+".name", v.Name)
	l.checkLine(path+".unit", v.Unit)
	l.checkUCD(path+".ucd", v.UCD)
	l.checkLongText(path+".description", v.Description)
}

func (l *lint) checkUCD(path, ucd string) {
	if ucd != "" && !ucdPattern.MatchString(ucd) {
		l.add(path, `must be a UCD, such as "time.period"`)
	}
}
