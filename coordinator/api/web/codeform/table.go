package codeform

import (
	"io"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/api/request"
	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// The table of rows has these fields:
//
//	form.rows         "table" if the sweep has one
//	form.table        its text
//	form.upload       its file, which counts in place of the text
//	form.upload.keep  the file that the form has already
//	form.column       NAME=COLUMN, with commas
//	form.carry        the columns to keep, with commas
const (
	tableField  = "form.table"
	tableUpload = "form.upload"
)

// tableAnswer is the table of rows that the user has pasted or uploaded.
type tableAnswer struct {
	On   bool
	Text string
	File *choice // the uploaded one, as the form keeps it

	Column, Keep string

	choice sweep.Choice
	unsent bool // the user has chosen a file that is not sent yet
	rows   *userapi.RowsTable
	notes  []string
}

func (f *codeForm) readTable(a *answers, form *request.Form) {
	t, asInput := &a.table, &definition.Input{Name: tableUpload}
	t.On, t.Text = last(form.TakeAll("form.rows")) == "table", last(form.TakeAll(tableField))
	t.Column, t.Keep = last(form.TakeAll("form.column")), last(form.TakeAll("form.carry"))
	if !t.On {
		return
	}
	if err := t.readChoice(f.code, form); err != nil {
		a.problems = append(a.problems, definition.Problem{Name: tableField, Why: err.Error()})
	}
	answer := f.readInput(a, asInput, form)
	if t.unsent = len(answer.unsent) > 0; t.unsent {
		return
	}

	var source io.Reader = strings.NewReader(t.Text)
	uploads := slices.DeleteFunc(answer.kept, func(k keptFile) bool { return k.upload == nil })
	if len(uploads) > 0 {
		kept := uploads[len(uploads)-1] // a file that was just chosen comes after the one that the form had
		file, err := f.Files.Open(kept.upload.Content.SHA256)
		if err != nil {
			a.problems = append(a.problems, definition.Problem{Name: tableField, Why: "cannot be read; choose it again"})
			return
		}
		defer file.Close()
		source, t.File = file, &choice{Value: kept.value, Title: kept.label}
	} else if strings.TrimSpace(t.Text) == "" {
		a.problems = append(a.problems, definition.Problem{Name: tableField, Why: "paste a table, or upload one"})
		return
	}

	var err error
	if t.rows, t.notes, err = sweep.ReadRows(f.ctx, source, t.choice); err != nil {
		a.problems = append(a.problems, definition.Problem{Name: tableField, Why: err.Error()})
	}
}

func (t *tableAnswer) readChoice(code *definition.Definition, form *request.Form) (err error) {
	list := func(text string) []string { return lines(strings.ReplaceAll(text, ",", "\n")) }
	t.choice = sweep.Choice{Code: code, Keep: list(t.Keep)}
	for _, p := range code.Parameters {
		typed := strings.Fields(last(form.Values[p.Name]))
		isChanged := len(typed) > 0 && !slices.Equal(typed, strings.Fields(strings.Join(p.Default, " ")))
		if form.Values[p.Name+".vary"] != nil || isChanged && p.Type != definition.Boolean { // a box is never empty
			t.choice.Given = append(t.choice.Given, p.Name)
		}
	}
	t.choice.Column, err = sweep.ParseColumns(list(t.Column))
	return err
}

// columnTexts returns NAME=COLUMN for each chosen column.
func columnTexts(columns map[string]string) (texts []string) {
	for _, name := range slices.Sorted(maps.Keys(columns)) {
		texts = append(texts, name+"="+columns[name])
	}
	return texts
}

// column returns the number of the column for a parameter, input or resource; -1 if there is none.
func (t *tableAnswer) column(name string) int {
	if t.rows == nil {
		return -1
	}
	return slices.IndexFunc(t.rows.Columns, func(c string) bool { return strings.EqualFold(usertext.Trim(c), name) })
}

// isTablePlace reports whether the name of a problem is a place in the table, such as "line 4, column radius".
func isTablePlace(name string) bool {
	return strings.HasPrefix(name, userapi.LinePlace) || strings.HasPrefix(name, userapi.ColumnPlace)
}
