package datalink

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
)

func code(name string, in definition.Input, parameters ...definition.Parameter) *definition.Definition {
	in.Name = "in"
	if in.From == nil {
		in.From = []definition.Source{definition.FromJob}
	}
	return &definition.Definition{Name: name, Inputs: []definition.Input{in}, Parameters: parameters}
}

func TestFitting(t *testing.T) {
	number := func(name, unit string) definition.Parameter {
		return definition.Parameter{Name: name, Type: definition.Double, Unit: unit}
	}
	c := Catalogue{Codes: []*definition.Definition{
		code("any", definition.Input{Usage: "Main"}),
		code("side", definition.Input{Usage: "Calibration"}),
		code("image", definition.Input{ContentType: []string{"image/fits"}}),
		code("upload", definition.Input{Usage: "Main", From: []definition.Source{definition.FromUpload}}),
		code("fold", definition.Input{ContentType: []string{"text/CSV; header=present"}},
			number("period", "d"), number("epoch", "d"), number("phase", "")),
	}}
	curve := Column{Name: "curve_url", Result: &definition.Output{Name: "curve", File: "*.csv", TypeByEnding: true}}

	var got []string
	for _, s := range c.Fitting(curve, Column{Name: "job", JobOf: "upload"}, Column{Name: "phase"},
		Column{Name: "Period", Unit: "d", IsNumber: true}, Column{Name: "epoch", Unit: "yr", IsNumber: true}) {
		text := s.Name + ":"
		for _, p := range s.Params {
			text += fmt.Sprintf(" %s=%s", p.Name, p.Column)
		}
		got = append(got, text)
	}
	want := []string{"upload again: from=job", "fold on curve: in=curve_url period=Period", "any on curve: in=curve_url"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("descriptors (-want +got):\n%s", diff)
	}

	c.Codes = slices.Repeat(c.Codes, maxServices)
	if all := c.Fitting(curve); len(all) != maxServices || all[maxServices-1].Name != "fold on curve" ||
		!strings.Contains(all[maxServices-1].Description, "more services are left out") {
		t.Errorf("got %d descriptors, want the %d that name the type", len(all), maxServices)
	}
}
