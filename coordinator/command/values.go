package command

import "consort/shared/returned"

var valueTypes = map[returned.Type]Value_Type{
	returned.Text: Value_TEXT, returned.Whole: Value_WHOLE, returned.Number: Value_NUMBER, returned.Boolean: Value_BOOLEAN,
}

// NewValue converts a value for the log.
func NewValue(v returned.Value) *Value {
	return &Value{Name: v.Name, Text: v.Text, Type: valueTypes[v.Type], Unit: v.Unit}
}

// Returned is the reverse of NewValue.
func (v *Value) Returned() returned.Value {
	return returned.Value{Name: v.Name, Text: v.Text, Type: v.Type.Returned(), Unit: v.Unit}
}

// Returned returns the same type of package returned.
func (t Value_Type) Returned() returned.Type {
	for name, other := range valueTypes {
		if other == t {
			return name
		}
	}
	return returned.Text
}
