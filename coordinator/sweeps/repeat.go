package sweeps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/returned"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// Head returns the record of a sweep that p may read, without the work of Open.
func (s *Service) Head(ctx context.Context, p auth.Principal, name string) (*state.Sweep, error) {
	return s.find(ctx, p, name, auth.ReadJob)
}

// Repetition is a submit with the values, rows, settings and limits that a sweep has after its retries, without secrets.
// It has a table only if the rows are not all combinations of their values, or have names of their own. Of a resource
// in which retries have made the rows differ, it has the greatest amount.
type Repetition struct {
	userapi.SubmitSweep
	// Uncorrected names the values that retries have changed in some rows, in a way that a submit cannot express.
	Uncorrected []string
	Secrets     []string // the names of those that the sweep has
}

// Repeat is only for the owner of the sweep, because it has the keys in the URLs and gives access to the files.
func (s *Service) Repeat(p auth.Principal, sheet *Sheet) (r Repetition, isAllowed bool) {
	record := sheet.Record
	if s.cfg.Guard.Allow(p, auth.UseKeys, auth.Sweep(record)) != nil {
		return r, false
	}

	r = sheet.repeat()
	for _, secret := range sheet.plan.Secrets {
		r.Secrets = append(r.Secrets, secret.Name)
	}
	r.Parallel, r.MaxFailures = new(int(record.Parallel)), new(int(record.MaxFailures))
	r.Settings, r.Reuse = sheet.correctedSettings(), sheet.plan.Reuse
	if until := state.Time(record.GetDestructionUs()); until.After(s.cfg.WallClock()) {
		r.Settings[setting.DestroyField] = setting.Find(setting.DestroyField).Texts(&setting.Values{Destroy: &until})
	}
	maps.DeleteFunc(r.Values, func(name string, _ []string) bool { return sheet.isDropped(sheet.Definition, name) })
	return r, true
}

func (s *Sheet) repeat() (r Repetition) {
	r.Name, r.Definition = s.Record.Name, s.Record.Definition
	r.Values, r.Files = s.fixed()
	ofRows := s.correctedColumns() // the names that only a line for each row can correct
	_, differing := s.fixedNow()
	for _, name := range differing {
		if isResource(name) {
			r.Values[name] = []string{s.greatest(s.givenColumn(name, Changed))}
		} else if !s.isDropped(s.Definition, name) {
			ofRows = append(ofRows, name)
		}
	}
	if s.plan.Split != nil {
		return Repetition{SubmitSweep: s.repeatSplit(r.Values), Uncorrected: ofRows}
	}

	var own []string // the columns that do not come from other sweeps
	for column, name := range s.plan.Columns {
		if it := s.plan.Rows[0].Cells.at(column); it.Sweep != "" {
			r.Each = append(r.Each, userapi.Each{Name: name, Text: "sweep:" + it.Sweep + "/" + it.Result})
		} else {
			own = append(own, name)
		}
	}
	hasLines, corrected := len(r.Each) == 0, []string(nil)
	for _, name := range ofRows {
		if !hasLines || s.Definition.Parameter(name) != nil && s.Definition.Parameter(name).Multiplicity.Many() {
			r.Uncorrected = append(r.Uncorrected, name)
			continue
		}
		corrected = append(corrected, name)
		if !slices.Contains(own, name) {
			own = append(own, name)
			delete(r.Values, name)
		}
	}

	table := s.ownTable(own, corrected, hasLines, r.Files)
	r.Pair = s.plan.IsPaired && len(r.Each) > 0 // a table keeps the pairs of files
	needsTable := s.hasOwnNames() || table.Keep != nil || corrected != nil
	if each := combined(table); each != nil && !needsTable || len(table.Columns) == 0 {
		r.Each = append(r.Each, each...)
		return r
	}

	if r.Rows = table; hasLines {
		table.Columns, table.Units = slices.Insert(table.Columns, 0, rowColumn), slices.Insert(table.Units, 0, "")
		for i := range table.Rows {
			table.Rows[i].Cells = slices.Insert(table.Rows[i].Cells, 0, s.outline.Name(i))
		}
	}
	return r
}

// repeatSplit returns the request of a split, with those of some fixed values that retries have changed.
func (s *Sheet) repeatSplit(fixed map[string][]string) (r userapi.SubmitSweep) {
	request, _ := json.Marshal(s.plan.Split.Request) // a copy that the caller may change
	_ = json.Unmarshal(request, &r)
	r.Replace, r.OnlyFirst = false, false
	if r.Values == nil {
		r.Values = userapi.Fields{}
	}
	for _, name := range s.changed {
		maps.DeleteFunc(r.Values, func(typed string, _ []string) bool { return strings.EqualFold(typed, name) })
		if fixed[name] != nil {
			r.Values[name] = fixed[name]
		}
	}
	return r
}

// correctedColumns returns the names that vary, and that a retry has changed in some row.
func (s *Sheet) correctedColumns() []string {
	return slices.DeleteFunc(slices.Clone(s.plan.Columns), func(name string) bool {
		return !slices.ContainsFunc(s.plan.Rows, func(r planRow) bool {
			_, isChanged := r.Changes[name]
			return isChanged
		})
	})
}

// hasOwnNames reports whether the rows have names that do not come from their only value.
func (s *Sheet) hasOwnNames() bool {
	first := s.plan.Rows[0]
	return len(s.plan.Columns) == 1 && !strings.Contains(first.Cells.at(0).Text, first.Name)
}

// ownTable returns some columns, and adds their files to files. Those in corrected have the values of retries. Without
// allLines, it leaves out the lines that it already has.
func (s *Sheet) ownTable(columns, corrected []string, allLines bool, files map[string]userapi.SweepFile) *userapi.RowsTable {
	table, seen := &userapi.RowsTable{Columns: slices.Clone(columns)}, map[[sha256.Size]byte]bool{}
	table.Units = make([]string, len(columns))
	for _, k := range s.plan.Kept {
		table.Columns, table.Units = append(table.Columns, k.Name), append(table.Units, k.Unit)
		if table.Keep = append(table.Keep, k.Name); k.Type == returned.Text {
			table.Text = append(table.Text, k.Name)
		}
	}
	for _, row := range s.plan.Rows {
		var cells []string
		for _, name := range columns {
			items := s.plan.given(&row, name)
			if slices.Contains(corrected, name) {
				items = s.plan.value(&row, name)
			}
			var it item
			if len(items) > 0 {
				it = items[0]
			}
			if it.SHA256 != "" {
				key := it.SHA256 + "/" + it.Text
				it.Text, files[key] = "@"+key, s.plan.fileView(it)
			}
			cells = append(cells, cmp.Or(it.URL, it.Text))
		}
		for i := range s.plan.Kept {
			cells = append(cells, row.Kept.at(i).Text)
		}
		if line := sha256.Sum256(fmt.Appendf(nil, "%q", cells)); !seen[line] || allLines {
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
