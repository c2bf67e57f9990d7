package cli

import (
	"consort/shared/definition"
	"consort/shared/userapi"
)

func (a *App) printValues(values []userapi.Value) error {
	var rows [][]string
	for _, m := range userapi.Measurements(values) {
		rows = append(rows, []string{m.Name, m.String(), m.Unit, m.Description})
	}
	return a.printSection("Values", []string{"NAME", "VALUE", "UNIT", "DESCRIPTION"}, rows)
}

// printDescribedValues lists the values that a definition describes.
func (a *App) printDescribedValues(d *definition.Definition) error {
	var rows [][]string
	for _, o := range d.Outputs {
		for _, v := range o.Described {
			unit, ucd, description := d.Returned(v.Name)
			rows = append(rows, []string{v.Name, o.Name, unit, ucd, description})
		}
	}
	return a.printSection("Values", []string{"NAME", "OUTPUT", "UNIT", "UCD", "DESCRIPTION"}, rows)
}
