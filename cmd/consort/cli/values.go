package cli

import (
	"errors"
	"os"

	"consort/agent/attempt"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/returned"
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

// triedValues reads the values of a trial as a coordinator reads those of a job, and adds the notes to the trial.
func triedValues(d *definition.Definition, t *attempt.Tried) []userapi.Value {
	var set returned.Set
	seen := map[string]bool{}
	for _, o := range t.Outputs {
		if !d.Output(o.Name).Values || seen[o.Name] {
			continue
		}
		seen[o.Name] = true
		if err := readTriedValues(&set, d, o); err != nil {
			set.Unreadable(o.Name, err)
		}
	}

	var values []userapi.Value
	for _, v := range set.Values {
		values = append(values, userapi.NewValue(d, v))
	}
	t.Notes = append(t.Notes, set.Notes...)
	return values
}

func readTriedValues(set *returned.Set, d *definition.Definition, o attempt.TriedOutput) error {
	if filelist.IsFolder(o.Path) {
		return errors.New("it is a folder")
	}
	file, err := os.Open(o.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	return set.Read(d, o.Name, file)
}
