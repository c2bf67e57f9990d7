package definition

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/shared/units"
	"consort/shared/usertext"
	"consort/shared/value"
)

// This file has `standard = "soda"`: the code makes cutouts, with the parameters of IVOA SODA 1.0.

// SODA is the only value of Definition.Standard.
const SODA = "soda"

// SODAField is a standard parameter of SODA. Clients recognise it by its name, UCD and unit together.
type SODAField struct {
	Name, UCD, Unit string

	xtype string                       // "": it is text
	parse func(string) (string, error) // of text; may be nil
}

// SODADataset is the name of the input or parameter that says what to cut.
const SODADataset = "ID"

// sodaFields are those of SODA 1.0, section 3.5.
var sodaFields = []SODAField{
	{Name: SODADataset, UCD: "meta.ref.url;meta.curation"},
	{Name: "CIRCLE", UCD: "pos.outline;obs", Unit: "deg", xtype: "circle"},
	{Name: "POLYGON", UCD: "pos.outline;obs", Unit: "deg", xtype: "polygon"},
	{Name: "POS", UCD: "pos.outline;obs", parse: parseRegion},
	{Name: "BAND", UCD: "em.wl;stat.interval", Unit: "m", xtype: "interval"},
	{Name: "TIME", UCD: "time.interval;obs.exposure", Unit: "d", xtype: "interval"},
	{Name: "POL", UCD: "meta.code;phys.polarization", parse: parsePolarization},
}

// SODAField returns what SODA defines for a name, whether or not the code declares it. It is nil for other names, and
// for codes without that standard.
func (d *Definition) SODAField(name string) *SODAField {
	if d.Standard != SODA {
		return nil
	}
	for i := range sodaFields {
		if strings.EqualFold(sodaFields[i].Name, name) {
			return &sodaFields[i]
		}
	}
	return nil
}

// checkStandard refuses a definition that would read a standard parameter in another way than clients mean it.
func (l *lint) checkStandard(d *Definition) {
	if d.Standard == "" {
		return
	}
	l.checkEnum("standard", d.Standard, []string{SODA})
	if d.Standard != SODA {
		return
	}
	if d.Format < 2 {
		l.add("standard", "needs format = 2")
	}
	if d.Input(SODADataset) == nil && d.Parameter(SODADataset) == nil {
		l.add("standard", "SODA needs an input or a parameter with the name ID, for the dataset")
	}

	for i := range d.Inputs {
		in, path := &d.Inputs[i], fmt.Sprintf("input[%d]", i)
		switch field := d.SODAField(in.Name); {
		case field == nil:
		case field.Name != SODADataset:
			l.add(path+".name", "SODA's %s must be a parameter, not an input", field.Name)
		case !in.Takes(FromID) && !in.Takes(FromURL):
			l.add(path+".from", `must include "id" or "url", because SODA clients send the ID as text`)
		}
	}
	for i := range d.Parameters {
		if field := d.SODAField(d.Parameters[i].Name); field != nil {
			l.checkSODAParameter(fmt.Sprintf("parameter[%d]", i), &d.Parameters[i], field)
		}
	}
	for i := range d.Outputs {
		if d.Outputs[i].Main && d.Outputs[i].IsCollection() {
			l.add(fmt.Sprintf("output[%d]", i), "the main output must be one file, because SODA clients take it for the cutout")
		}
	}
}

func (l *lint) checkSODAParameter(path string, p *Parameter, field *SODAField) {
	hasUnit := p.Unit == field.Unit || units.Same(p.Unit, field.Unit)
	switch {
	case p.Secret:
		l.add(path+".secret", "SODA's %s cannot be a secret", field.Name)
	case field.xtype != "" && (!p.Type.isReal() || p.XType != field.xtype || !hasUnit):
		l.add(path, `SODA's %s needs type = "double", arraysize = %q, xtype = %q and unit = %q`,
			field.Name, xtypes[field.xtype].arraysize, field.xtype, field.Unit)
	case field.xtype == "" && (!p.Type.Textual() || p.Unit != ""):
		l.add(path, `SODA's %s needs type = "string", and no unit`, field.Name)
	case field.Name == "POL" && !p.Multiplicity.Allows(2):
		l.add(path, `SODA's POL can be given several times, so it needs multiplicity = "0..*"`)
	case p.UCD != "" && !strings.EqualFold(p.UCD, field.UCD):
		l.add(path+".ucd", "SODA's %s has the UCD %s; write that, or leave the key out", field.Name, field.UCD)
	}
}

// addRegions gives the values of a spatial cut that the code does not declare to the parameter that means the same:
// POS=CIRCLE 1 2 3 is CIRCLE=1 2 3. It changes nothing, and returns false, unless there is one for each value.
func (d *Definition) addRegions(name string, given []string, byName map[string][]string) bool {
	field := d.SODAField(name)
	if field == nil {
		return false
	}
	found := map[string][]string{}
	for _, text := range given {
		if text = usertext.Trim(text); text == "" { // a field of a form that was left empty
			continue
		}
		p, region := d.sameRegion(field.Name, text)
		if p == nil {
			return false
		}
		found[p.Name] = append(found[p.Name], region)
	}

	for declared, regions := range found {
		byName[declared] = append(byName[declared], regions...)
	}
	return true
}

// sameRegion returns the other way to write a spatial cut. The parameter is nil if the code has none for it.
func (d *Definition) sameRegion(name, text string) (*Parameter, string) {
	isShape := func(word string) bool { return word == "CIRCLE" || word == "POLYGON" }
	if isShape(name) {
		return d.Parameter("POS"), name + " " + text
	}
	shape, numbers, _ := strings.Cut(text, " ")
	if shape = strings.ToUpper(shape); name == "POS" && isShape(shape) && numbers != "" {
		return d.Parameter(shape), numbers
	}
	return nil, ""
}

var errRegion = errors.New("must be CIRCLE with 3 numbers, RANGE with 4, or POLYGON with 6 or more, in degrees")

// parseRegion returns the standard spelling of a value of POS.
func parseRegion(text string) (string, error) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return "", errRegion
	}
	words[0] = strings.ToUpper(words[0])
	var numbers []value.Number
	for i := 1; i < len(words); i++ {
		n, err := value.ParseNumber(words[i])
		if err != nil {
			return "", errRegion
		}
		numbers = append(numbers, n)
		words[i] = n.String()
	}

	err := errRegion
	switch shape := words[0]; {
	case shape == "CIRCLE" && len(numbers) == 3, shape == "POLYGON":
		err = value.CheckShape(strings.ToLower(shape), numbers, true)
	case shape == "RANGE" && len(numbers) == 4:
		err = checkRange(numbers)
	}
	return strings.Join(words, " "), err
}

// checkRange checks two longitudes and two latitudes. The longitudes can be in either order, for a range that crosses
// 0. An infinite limit is an open end.
func checkRange(limits []value.Number) error {
	if err := value.CheckShape("interval", limits[2:], false); err != nil {
		return err
	}
	corners := []value.Number{limits[0], limits[2], limits[1], limits[3]}
	for i, n := range corners {
		if n.IsInfinite() {
			corners[i] = value.Number{}
		}
	}
	return value.CheckShape("point", corners, true)
}

// polarizations are the states of ObsCore 1.1, appendix B.6.6.
var polarizations = strings.Fields("I Q U V RR LL RL LR XX YY XY YX POLI POLA")

func parsePolarization(text string) (string, error) {
	state := strings.ToUpper(usertext.Trim(text))
	if !slices.Contains(polarizations, state) {
		return "", fmt.Errorf("must be one of %s; repeat the parameter for several states", strings.Join(polarizations, " "))
	}
	return state, nil
}
