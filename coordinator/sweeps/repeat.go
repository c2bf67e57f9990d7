package sweeps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/returned"
	"consort/shared/userapi"
)

// Head returns the record of a sweep that p may read, without the work of Open.
func (s *Service) Head(ctx context.Context, p auth.Principal, name string) (*state.Sweep, error) {
	return s.find(ctx, p, name, auth.ReadJob)
}

// Repeat returns a submit with the values and rows of the sweep, without secrets and without what retries have changed.
// It has a table only if the rows are not all combinations of their values, or have names of their own. It is only for
// the owner, because it has the keys in the URLs and gives access to the files.
func (s *Service) Repeat(p auth.Principal, sheet *Sheet) (r userapi.SubmitSweep, isAllowed bool) {
	if s.cfg.Guard.Allow(p, auth.UseKeys, auth.Sweep(sheet.Record)) != nil {
		return r, false
	}
	return sheet.repeat(), true
}

func (s *Sheet) repeat() userapi.SubmitSweep {
	if split := s.plan.Split; split != nil {
		var r userapi.SubmitSweep
		request, _ := json.Marshal(split.Request) // a copy that the caller may change
		_ = json.Unmarshal(request, &r)
		r.Replace, r.OnlyFirst = false, false
		return r
	}
	r := userapi.SubmitSweep{Name: s.Record.Name, Definition: s.Record.Definition, Settings: s.Settings()}
	r.Values, r.Files = s.fixed()

	var own []int // the columns that do not come from other sweeps
	for column, name := range s.plan.Columns {
		if it := s.plan.Rows[0].Cells.at(column); it.Sweep != "" {
			r.Each = append(r.Each, userapi.Each{Name: name, Text: "sweep:" + it.Sweep + "/" + it.Result})
		} else {
			own = append(own, column)
		}
	}
	table := s.ownTable(own, r.Files)
	r.Pair = s.plan.IsPaired && len(r.Each) > 0 // a table keeps the pairs of files
	if each := combined(table); each != nil && !s.hasOwnNames() && table.Keep == nil || len(table.Columns) == 0 {
		r.Each = append(r.Each, each...)
		return r
	}

	if r.Rows = table; len(table.Rows) == s.Len() && len(r.Each) == 0 {
		table.Columns, table.Units = slices.Insert(table.Columns, 0, rowColumn), slices.Insert(table.Units, 0, "")
		for i := range table.Rows {
			table.Rows[i].Cells = slices.Insert(table.Rows[i].Cells, 0, s.outline.Name(i))
		}
	}
	return r
}

// hasOwnNames reports whether the rows have names that do not come from their only value.
func (s *Sheet) hasOwnNames() bool {
	first := s.plan.Rows[0]
	return len(s.plan.Columns) == 1 && !strings.Contains(first.Cells.at(0).Text, first.Name)
}

// ownTable returns the different lines that some columns have, and adds their files to files.
func (s *Sheet) ownTable(columns []int, files map[string]userapi.SweepFile) *userapi.RowsTable {
	table, seen := new(userapi.RowsTable), map[[sha256.Size]byte]bool{}
	for _, column := range columns {
		table.Columns = append(table.Columns, s.plan.Columns[column])
	}
	table.Units = make([]string, len(columns))
	for _, k := range s.plan.Kept {
		table.Columns, table.Units = append(table.Columns, k.Name), append(table.Units, k.Unit)
		if table.Keep = append(table.Keep, k.Name); k.Type == returned.Text {
			table.Text = append(table.Text, k.Name)
		}
	}
	for _, row := range s.plan.Rows {
		var cells []string
		for _, column := range columns {
			it := row.Cells.at(column)
			if it.SHA256 != "" {
				key := it.SHA256 + "/" + it.Text
				it.Text, files[key] = "@"+key, s.plan.fileView(it)
			}
			cells = append(cells, cmp.Or(it.URL, it.Text))
		}
		for i := range s.plan.Kept {
			cells = append(cells, row.Kept.at(i).Text)
		}
		if line := sha256.Sum256(fmt.Appendf(nil, "%q", cells)); !seen[line] || len(columns) == len(s.plan.Columns) {
			seen[line], table.Rows = true, append(table.Rows, userapi.TableLine{Cells: cells})
		}
	}
	return table
}

// combined returns the values of each column if the lines of a table are all their combinations, else nil.
func combined(table *userapi.RowsTable) (all []userapi.Each) {
	combinations := 1
	for column, name := range table.Columns {
		each, seen := userapi.Each{Name: name}, map[string]bool{}
		for _, line := range table.Rows {
			if cell := line.Cells[column]; !seen[cell] {
				seen[cell], each.Values = true, append(each.Values, cell)
			}
		}
		if combinations *= len(each.Values); seen[""] || combinations > len(table.Rows) {
			return nil
		}
		all = append(all, each)
	}
	if combinations != len(table.Rows) {
		return nil
	}
	return all
}
