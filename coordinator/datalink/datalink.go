// Package datalink describes codes as services of IVOA DataLink, so that a row of a table can open the form of a code.
// Clients call such a service by GET, so its address is that of the form, and starts no job. Only a code that declares
// SODA is called directly. Package votable writes the descriptors.
package datalink

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/uws"
	"consort/shared/votable"
)

// Describe returns the descriptor of a code with all its inputs and parameters. ref is its name, or name@version.
// columns has, by the name of an input or parameter, the ID of the column with its values.
//
// It leaves out secrets, which must not be in an address, and inputs that only an upload can fill.
func Describe(base, ref string, d *definition.Definition, columns map[string]string) votable.Service {
	s := formService(base, ref, d)
	s.ID = "consort-" + d.Name
	for i := range d.Inputs {
		if in := &d.Inputs[i]; TakesText(in) {
			s.Params = append(s.Params, inputParam(in, columns[in.Name]))
		}
	}
	for i := range d.Parameters {
		if p := &d.Parameters[i]; !p.Secret {
			s.Params = append(s.Params, parameterParam(p, columns[p.Name]))
		}
	}
	return s
}

// AsSODA turns the descriptor of a code with that standard into one whose address, syncURL, returns the cutout.
func AsSODA(s votable.Service, d *definition.Definition, syncURL string) votable.Service {
	main := d.Main()
	s.StandardID, s.AccessURL, s.ContentType = uws.StandardSODASync, syncURL, main.TypeOf(main.File)
	s.Description = d.Title

	s.Params = slices.Clone(s.Params)
	for i := range s.Params {
		p := &s.Params[i]
		if field := d.SODAField(p.Name); field != nil {
			p.Name, p.UCD, p.Unit = field.Name, field.UCD, field.Unit
		}
	}
	return s
}

// TakesText reports whether a cell of a table can name the file of an input.
func TakesText(in *definition.Input) bool {
	return in.Takes(definition.FromURL) || in.Takes(definition.FromID) || in.Takes(definition.FromJob)
}

func formService(base, ref string, d *definition.Definition) votable.Service {
	return votable.Service{
		Name:        d.Name,
		Description: d.Title + ": opens the form of this code, filled in from the row",
		AccessURL:   base + "/codes/" + url.PathEscape(ref),
		ContentType: "text/html",
	}
}

func textField(name, description string) votable.Field {
	return votable.Field{Name: name, Datatype: votable.Char, Arraysize: "*", Description: description}
}

func inputParam(in *definition.Input, column string) votable.Param {
	p := votable.Param{Field: textField(in.Name, cmp.Or(in.Title, in.Description)), Column: column}
	p.UCD = "meta.ref.url"
	if in.Takes(definition.FromID) {
		p.UCD = "meta.id"
	}
	return p
}

// parameterParam has the default only in its description: clients must send a value that a descriptor has.
func parameterParam(p *definition.Parameter, column string) votable.Param {
	about := cmp.Or(p.Title, p.Description)
	if usual := strings.Join(p.Default, ", "); usual != "" {
		about = strings.TrimSpace(about + " (default: " + usual + ")")
	}
	param := votable.Param{Field: textField(p.Name, about), Column: column}
	param.Unit, param.UCD, param.Utype, param.XType = p.Unit, p.UCD, p.UType, p.XType
	if p.Type.Numeric() || p.Type == definition.Boolean { // these types have the names of VOTable
		param.Datatype, param.Arraysize = votable.Datatype(p.Type), p.ArraySize
	}
	if column == "" && p.ArraySize == "" && (p.Type == definition.Float || p.Type == definition.Double) {
		param.Arraysize = "1*" // none or one: pyvo fails on an empty scalar of these types, and would send NaN
	}
	if column != "" {
		return param // limits are for what users type
	}
	param.Min, param.Max = p.Min.String(), p.Max.String()
	for _, o := range p.Options {
		o.Value = p.Standard(o.Value)
		param.Options = append(param.Options, votable.Option(o))
	}
	return param
}
