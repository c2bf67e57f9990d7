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
	r := returned.Value{Name: v.Name, Text: v.Text, Type: returned.Text, Unit: v.Unit}
	for name, t := range valueTypes {
		if t == v.Type {
			r.Type = name
		}
	}
	return r
}

// usesValues reports whether a command has values that a code has returned, or a definition that declares some.
func (c *Command) usesValues() bool {
	m := c.GetCommit().GetManifest()
	return c.GetPublishDefinition().GetReturnsValues() || len(m.GetValues())+len(m.GetValueNotes()) > 0
}
