package codeform

import (
	"io"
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
const (
	tableField  = "form.table"
	tableUpload = "form.upload"
)

// tableAnswer is the table of rows that the user has pasted or uploaded.
type tableAnswer struct {
	On   bool
	Text string
	File *choice // the uploaded one, as the form keeps it

	unsent bool // the user has chosen a file that is not sent yet
	rows   *userapi.RowsTable
	notes  []string
}

func (f *codeForm) readTable(a *answers, form *request.Form) {
	t, asInput := &a.table, &definition.Input{Name: tableUpload}
	t.On, t.Text = last(form.TakeAll("form.rows")) == "table", last(form.TakeAll(tableField))
	if !t.On {
		return
	}
	answer := f.readInput(a, asInput, form)
	if t.unsent = len(answer.unsent) > 0; t.unsent {
		return
	}

	var source io.Reader = strings.NewReader(t.Text)
	if i := slices.IndexFunc(answer.kept, func(k keptFile) bool { return k.upload != nil }); i >= 0 {
		kept := answer.kept[i]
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
	if t.rows, t.notes, err = sweep.ReadRows(f.ctx, source); err != nil {
		a.problems = append(a.problems, definition.Problem{Name: tableField, Why: err.Error()})
	}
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
	return strings.HasPrefix(name, "line ") || strings.HasPrefix(name, "column ")
}
