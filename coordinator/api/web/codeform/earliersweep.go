package codeform

import (
	"encoding/csv"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// addEarlierSweep fills in the values of the sweep that from=<id> names. It returns what the form cannot take.
func (f *codeForm) addEarlierSweep(form *request.Form) ([]definition.Problem, error) {
	id := last(form.Values["from"])
	if !ids.ValidSweep(id) {
		return nil, nil
	}
	form.TakeAll("from")
	sheet, err := f.Sweeps.Open(f.ctx, f.user, id)
	if err != nil {
		return nil, err
	}
	if err := meter.From(f.ctx).Take(min(2*sweeps.Memory(sheet.Record), meter.MaxMemory*3/4)); err != nil {
		return nil, err
	}
	repetition, isAllowed := f.Sweeps.Repeat(f.user, sheet)
	if !isAllowed {
		return []definition.Problem{{Why: "only the owner of a sweep can run it again, and not through a portal"}}, nil
	}
	e := &earlierSweep{codeForm: f, form: form, SubmitSweep: repetition.SubmitSweep}
	if len(e.Files) > maxFiles {
		return []definition.Problem{{Why: "that sweep has more than " + page.Number(maxFiles) + " files, which is too many for one form; " +
			"upload them in parts, under the same name of the sweep"}}, nil
	}

	if form.Values[nameField] == nil {
		form.Add(nameField, e.Name)
	}
	if e.Pair {
		form.Add("form.pair", "on")
	}
	e.problems = secretsToRepeat(repetition.Secrets)
	e.addOptions(id)
	e.addSettings()
	for _, name := range repetition.Uncorrected {
		e.addProblem(name, "retries have changed this value in only some rows, which this form cannot show; check it")
	}
	for _, name := range slices.Sorted(maps.Keys(e.Values)) {
		e.addValues(name, e.Values[name])
	}
	for _, each := range e.Each {
		e.addEach(each)
	}
	if e.Rows != nil {
		e.addTable()
	}
	return e.problems, nil
}

// earlierSweep puts the submit of a sweep into the fields of a form.
type earlierSweep struct {
	*codeForm
	userapi.SubmitSweep
	form     *request.Form
	problems []definition.Problem
}

func (e *earlierSweep) addProblem(name, why string) {
	if p := (definition.Problem{Name: name, Why: why}); !slices.Contains(e.problems, p) {
		e.problems = append(e.problems, p)
	}
}

func (e *earlierSweep) addOptions(id string) {
	parallel, failures := page.LimitText(*e.Parallel), page.LimitText(*e.MaxFailures)
	e.form.Add(parallelField, parallel)
	e.form.Add(failuresField, failures)
	e.form.Add("form.limits", id+"/"+parallel+"/"+failures)
	if e.Reuse {
		e.form.Add("form.reuse", "on")
	}
}

func (e *earlierSweep) addSettings() {
	for _, s := range setting.All {
		for _, text := range e.Settings[s.Field] {
			e.form.Add(s.Field, text)
		}
	}
}

func (e *earlierSweep) addValues(name string, values []string) {
	for _, value := range values {
		key, isFile := strings.CutPrefix(value, "@")
		file := e.Files[key]
		switch {
		case !isFile || e.code.Input(name) == nil:
			e.form.Add(name, value)
		case file.SHA256 == "":
			e.addProblem(name, "this form cannot upload a folder; use consort sweep submit")
		default:
			u := jobs.Upload{
				Name: name, FileName: path.Base(key), ContentType: file.ContentType,
				Content: content.File{SHA256: file.SHA256, Size: file.Size},
			}
			e.form.Add(name+".keep", e.encrypt(name, keptUpload{u, time.Now()}))
		}
	}
}

func (e *earlierSweep) addEach(each userapi.Each) {
	e.form.Add(each.Name+".vary", "on")
	switch p := e.code.Parameter(each.Name); {
	case isSplit([]string{each.Text}):
		e.form.Add(each.Name+".from", string(definition.FromJob))
		e.form.Add(each.Name+".ref", each.Text)
	case each.Text != "" && p != nil && p.Type.Numeric():
		e.form.Add(each.Name+".list", each.Text)
	case each.Text != "" && !strings.HasPrefix(each.Text, definition.SweepScheme):
		e.addEach(userapi.Each{Name: each.Name, Values: strings.Split(each.Text, ",")})
	case each.Text != "":
		id, result, _ := strings.Cut(strings.TrimPrefix(each.Text, "sweep:"), "/")
		if source, err := e.Sweeps.Head(e.ctx, e.user, id); err == nil {
			id = source.Name
		}
		e.form.Add(each.Name+".sweep", "sweep:"+id+"/"+result)
	case e.code.Input(each.Name) != nil:
		e.addValues(each.Name, each.Values)
	case p != nil && canVary(p) && len(strings.Join(each.Values, " ")) < maxText:
		for _, value := range each.Values {
			e.form.Add(each.Name+".list", value)
		}
	default:
		e.addProblem(each.Name, "varied in the earlier sweep in a way that this form cannot show; use a table of rows")
	}
}

func (e *earlierSweep) addTable() {
	var text strings.Builder
	text.WriteString(ecsvHeader(e.Rows))
	w, added := csv.NewWriter(&text), map[string]bool{}
	_ = w.Write(e.Rows.Columns) // writing to memory cannot fail
	for _, line := range e.Rows.Rows {
		for i, cell := range line.Cells {
			name := e.Rows.Columns[i]
			if e.code.Input(name) == nil || !strings.HasPrefix(cell, "@") {
				continue
			}
			if !added[name+cell] {
				e.addValues(name, []string{cell})
			}
			added[name+cell], line.Cells[i] = true, path.Base(cell)
		}
		if text.Len() < maxText {
			_ = w.Write(line.Cells)
		}
	}
	w.Flush()

	e.form.Add("form.rows", "table")
	e.form.Add("form.carry", strings.Join(e.Rows.Keep, ", "))
	e.form.Add("form.column", strings.Join(columnTexts(e.Rows.Column), ", "))
	if text.Len() < maxText/2 { // browsers add a byte to each line
		e.form.Add(tableField, text.String())
	} else {
		e.addProblem(tableField, "the table of that sweep is too large for this field; upload it")
	}
}

// ecsvHeader returns the lines that give CSV the units and the text columns of a table, if it has any.
func ecsvHeader(t *userapi.RowsTable) string {
	if t.Text == nil && strings.Join(t.Units, "") == "" {
		return ""
	}
	lines := []string{"# %ECSV 1.0", "# ---", "# delimiter: ','", "# datatype:"}
	for i, name := range t.Columns {
		about := "string"
		if slices.Contains(t.Keep, name) && !slices.Contains(t.Text, name) {
			about = "float64" // the cells decide which kind of value
		}
		if i < len(t.Units) && t.Units[i] != "" {
			about += fmt.Sprintf(", unit: %q", t.Units[i])
		}
		lines = append(lines, fmt.Sprintf("# - {name: %q, datatype: %s}", name, about))
	}
	return strings.Join(lines, "\n") + "\n"
}
