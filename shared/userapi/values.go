package userapi

import (
	"cmp"
	"encoding/json"
	"strings"

	"consort/shared/definition"
	"consort/shared/returned"
	"consort/shared/usertext"
)

// Value is a value that a code has returned.
type Value struct {
	Name string `json:"name"`
	// Value is a number with all its digits, a string, true, false or null. The numbers that JSON lacks are the strings
	// "NaN", "+Inf" and "-Inf".
	Value       json.RawMessage `json:"value"`
	Type        returned.Type   `json:"type"` // whole, number, boolean or text
	Unit        string          `json:"unit,omitempty"`
	UCD         string          `json:"ucd,omitempty"`
	Description string          `json:"description,omitempty"`
}

// NewValue returns a value with what the definition declares about it.
func NewValue(d *definition.Definition, v returned.Value) Value {
	view := Value{Name: v.Name, Value: json.RawMessage(cmp.Or(v.Text, "null")), Type: v.Type}
	if v.Text != "" && (v.Type == returned.Text || !json.Valid(view.Value)) {
		view.Value, _ = json.Marshal(v.Text) // a string cannot fail
	}
	view.Unit, view.UCD, view.Description = d.Returned(v.Name)
	view.Unit = cmp.Or(v.Unit, view.Unit)
	return view
}

// Text returns the value without quotes. It is empty for null.
func (v Value) Text() string {
	var text string
	if json.Unmarshal(v.Value, &text) != nil {
		return string(v.Value)
	}
	return text
}

// Measurement is a value with its error.
type Measurement struct {
	Value
	Error string // empty if there is none
}

// String returns, for example, "11.03 ± 0.02". It is "none" for null.
func (m Measurement) String() string {
	if m.Error != "" {
		return m.Text() + " ± " + m.Error
	}
	return cmp.Or(m.Text(), "none")
}

// Measurements joins each value NAME with NAME_err, if both are numbers with the same unit.
func Measurements(values []Value) []Measurement {
	numbers := map[string]Value{}
	for _, v := range values {
		if v.Type == returned.Whole || v.Type == returned.Number {
			numbers[v.Name] = v
		}
	}

	errors, isError := map[string]string{}, map[string]bool{}
	for _, v := range values {
		e, hasError := numbers[v.Name+definition.ErrorSuffix]
		_, isNumber := numbers[v.Name]
		_, errorHasError := numbers[e.Name+definition.ErrorSuffix] // it then needs a line of its own
		if isNumber && hasError && !errorHasError && e.Unit == v.Unit {
			errors[v.Name], isError[e.Name] = e.Text(), true
		}
	}

	var all []Measurement
	for _, v := range values {
		if !isError[v.Name] {
			all = append(all, Measurement{v, errors[v.Name]})
		}
	}
	return all
}

// Short returns the value for a list, such as "period = 11.03 yr". An ellipsis marks decimals that are left out.
func (v Value) Short() string {
	text := Measurement{Value: v}.String()
	if v.Type.IsNumber() {
		text = usertext.ShortenDecimals(text)
	}
	return strings.TrimSpace(v.Name + " = " + usertext.Shorten(text, 40) + " " + v.Unit)
}
