package ownscript

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// rowPaths returns the paths of the files of rows, by their cells.
func (s *Script) rowPaths() map[string]string {
	paths := map[string]string{}
	for _, c := range s.Rows.columns {
		for i := 0; c.kind == ofFiles && i < len(c.cells); i++ {
			paths[c.cells[i]] = s.relative(config.ExpandHome(c.cells[i][1:]))
		}
	}
	return paths
}

func (s *Script) nameRowFiles(context.Context) error {
	for cell, p := range s.rowPaths() {
		if s.isExcluded(p) {
			return fmt.Errorf("%s is the file of a row, but --without excludes it from the upload; remove that "+
				"row, or change --without", p)
		}
		if err := s.name(p, selection.OfRow); err != nil {
			return err
		}
		if filepath.IsAbs(cell[1:]) {
			s.detail(rewritten, cell[1:]+" as "+p)
		}
	}
	return nil
}

// RowFiles returns userapi.SubmitSweep.Files. Each is a folder with the stored paths of the file or folder of a cell.
func (s *Script) RowFiles() map[string]userapi.SweepFile {
	files, members := map[string]userapi.SweepFile{}, map[string]map[string]userapi.SweepFile{}
	for cell, p := range s.rowPaths() {
		if members[p] == nil {
			members[p] = map[string]userapi.SweepFile{}
		}
		files[cell[1:]] = userapi.SweepFile{Members: members[p]}
	}
	for p := range s.files.All() {
		for above := range project.WithFolders(p) {
			if members[above] != nil {
				e := s.entry(p)
				members[above][e.Path] = userapi.SweepFile{SHA256: e.SHA256, Size: e.Size}
			}
		}
	}
	return files
}

// rowLists returns the inputs that the files of rows become, by their cells.
func (s *Script) rowLists() (map[string]siteapi.Input, error) {
	lists := map[string]siteapi.Input{}
	for key, f := range s.RowFiles() {
		list, err := f.List(path.Base(key))
		if err != nil {
			return nil, err
		}
		lists["@"+key] = siteapi.Input{SHA256: list.Hash(), ListSize: int64(list.TextSize())}
	}
	return lists, nil
}

// Requests returns script.Request of all rows.
func (s *Script) Requests(d *definition.Definition) (all []string, _ error) {
	lists, err := s.rowLists()
	if err != nil {
		return nil, err
	}
	for row := range s.Rows.Len() {
		var values []siteapi.Parameter
		var inputs []siteapi.Input
		for _, c := range s.Rows.columns {
			switch cell := s.Rows.cell(c, row); c.kind {
			case ofValues:
				values = append(values, siteapi.Parameter{Name: script.Field(c.name), Values: []string{cell}})
			case ofFiles:
				inputs = append(inputs, siteapi.Input{Name: script.Field(c.name), SHA256: lists[cell].SHA256, ListSize: lists[cell].ListSize})
			}
		}
		for name := range d.Script.Secrets {
			values = append(values, siteapi.Parameter{Name: name, Secret: true})
		}
		all = append(all, script.Request(d, values, inputs))
	}
	if s.Account.InPlace != nil && len(slices.Compact(slices.Sorted(slices.Values(all)))) < len(all) {
		return nil, errors.New("several rows have the same arguments, but identical rows run in place only once, " +
			"because the site treats them as the same job; add a column with a different value in each row")
	}
	return all, nil
}

// FirstResources returns those that vary, as the first row has them.
func (r *Rows) FirstResources() (fields []userapi.Field) {
	for _, c := range r.columns {
		if c.kind == ofResources && c.cells[0] != "" {
			fields = append(fields, userapi.Field{Name: c.name, Value: strings.TrimSpace(c.cells[0] + " " + c.unit)})
		}
	}
	return fields
}
