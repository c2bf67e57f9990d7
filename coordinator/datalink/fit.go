package datalink

import (
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/votable"
)

// maxServices limits the descriptors of one table, because clients show them in one menu.
const maxServices = 50

// Catalogue has the codes that the reader of a table may run.
type Catalogue struct {
	Base  string // address of the server
	Codes []*definition.Definition
}

// NewCatalogue returns the codes that p may use, except closed and deprecated ones.
func NewCatalogue(all *definitions.Service, p auth.Principal, base string) (Catalogue, error) {
	list, err := all.List(p)
	c := Catalogue{Base: base}
	for _, published := range list {
		if published.Closed == "" && published.Record.Notice() == "" {
			c.Codes = append(c.Codes, published.Definition)
		}
	}
	return c, err
}

// Column is a column of one of our tables. Its name must be an ID for votable.IsID.
type Column struct {
	Name     string
	Unit     string
	IsNumber bool
	Result   *definition.Output // the cells are links to this result, or to its files
	JobOf    string             // the cells are the ids of jobs of the code with this name
}

// Fitting returns a descriptor for each code and each column that can fill its form. They have only what the row
// gives; the form asks for the rest. Codes that name the type of a result come before those that take any file.
func (c Catalogue) Fitting(columns ...Column) []votable.Service {
	var again, typed, untyped []votable.Service
	for _, d := range c.Codes {
		for _, column := range columns {
			if column.JobOf == d.Name {
				again = append(again, c.runAgain(d, column))
			}
			switch in := inputFor(d, column.Result); {
			case in == nil:
			case len(in.ContentType) > 0:
				typed = append(typed, c.runOn(d, in, column, columns))
			default:
				untyped = append(untyped, c.runOn(d, in, column, columns))
			}
		}
	}
	all := slices.Concat(again, typed, untyped)
	if left := len(all) - maxServices; left > 0 {
		all = all[:maxServices]
		all[maxServices-1].Description += fmt.Sprintf(". %d more services are left out; see %s/", left, c.Base)
	}
	return all
}

// inputFor returns the first input of a code that is meant for a result, or nil. An input that names no type counts
// only if it is a main one: nearly every code would fit otherwise.
func inputFor(d *definition.Definition, result *definition.Output) *definition.Input {
	if result == nil {
		return nil
	}
	for i := range d.Inputs {
		in := &d.Inputs[i]
		if in.Takes(definition.FromJob) && in.IsMeantFor(result.TypeOf(result.File)) &&
			(len(in.ContentType) > 0 || in.Usage == "Main") {
			return in
		}
	}
	return nil
}

func (c Catalogue) runAgain(d *definition.Definition, job Column) votable.Service {
	s := formService(c.Base, d.Name, d)
	s.Name += " again"
	s.Params = []votable.Param{{Field: textField("from", "Job whose values fill the form"), Column: job.Name}}
	return s
}

func (c Catalogue) runOn(d *definition.Definition, in *definition.Input, file Column, all []Column) votable.Service {
	s := formService(c.Base, d.Name, d)
	s.Name += " on " + file.Result.Name
	s.Params = []votable.Param{inputParam(in, file.Name)}
	for i := range d.Parameters {
		p := &d.Parameters[i]
		if n := slices.IndexFunc(all, func(column Column) bool { return column.fills(p) }); n >= 0 {
			s.Params = append(s.Params, parameterParam(p, all[n].Name))
		}
	}
	return s
}

// fills reports whether a column has numbers with the name and the unit of a parameter.
func (c Column) fills(p *definition.Parameter) bool {
	return c.IsNumber && p.Type.Numeric() && p.ArraySize == "" && !p.Secret && strings.EqualFold(c.Name, p.Name) &&
		c.Unit == p.Unit
}
