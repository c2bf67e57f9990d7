package definition

import (
	"slices"
	"strings"
)

// This file has the key "as_text": an input takes files or text. The text is the value of a parameter with the input's
// name, which is not in Definition.Parameters.

// IsText reports whether a reference is text for the code, and no file.
func (in *Input) IsText(r Reference) bool { return in.AsText && r.Kind == FromID }

// textParameter returns the parameter that has the text of an input.
func (in *Input) textParameter() *Parameter {
	p := &Parameter{
		Name: in.Name, Type: String, Title: in.Title, Description: in.Description, Group: "common",
		Multiplicity: Multiplicity{0, 1},
	}
	if in.Default != "" && in.IsText(in.ParseReference(in.Default)) {
		p.Default = []string{in.Default}
	}
	return p
}

// textOf returns the text among what was sent for an input. Several texts become one, with blanks between them.
func (in *Input) textOf(given []string) []string {
	isNoText := func(s string) bool { return s == "" || !in.IsText(in.ParseReference(s)) }
	texts := slices.DeleteFunc(slices.Clone(given), isNoText)
	if len(texts) == 0 {
		return nil
	}
	return []string{strings.Join(texts, " ")}
}

// ParameterOfValue is Parameter for the name of a Value, which can also be the text of an input.
func (d *Definition) ParameterOfValue(name string) *Parameter {
	if in := d.Input(name); in != nil && in.AsText {
		return in.textParameter()
	}
	return d.Parameter(name)
}

// valueParameters returns the parameters, and then those with the texts of inputs.
func (d *Definition) valueParameters() []Parameter {
	all := slices.Clip(d.Parameters)
	for i := range d.Inputs {
		if d.Inputs[i].AsText {
			all = append(all, *d.Inputs[i].textParameter())
		}
	}
	return all
}

// WithoutText returns the values without the text of an input. It is for each input for which the job has a file.
func (v Values) WithoutText(input string) Values {
	if _, isSet := v.Get(input); !isSet {
		return v
	}
	return Values{slices.DeleteFunc(slices.Clone(v.list), func(e Value) bool { return e.Name == input })}
}
