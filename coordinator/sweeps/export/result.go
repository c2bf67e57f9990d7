package export

import (
	"bufio"
	"context"
	"encoding/json"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/returned"
	"consort/shared/userapi"
)

// OfResult returns one file of a job as a userapi.ResultTable, with the rows that a stack would get from it. So clients
// need no reader of their own.
func OfResult(ctx context.Context, service *jobs.Service, j *jobs.Job, o *command.Output) (*File, error) {
	s := newStack(ctx, service, o.Id)
	s.parts, s.maxSize = []part{{job: j.Id, phase: j.Phase, output: o}}, freeSize+maxGrowth*o.Size
	if err := s.survey(s.parts[0]); err != nil {
		return nil, err
	}
	for _, n := range s.fileNotes {
		if n.text != noLines {
			s.notes = append(s.notes, validText(n.text))
		}
	}
	s.fileNotes = nil
	t := s.finish()
	for i, c := range t.columns {
		if c.found == returned.Boolean { // they keep their spelling
			t.columns[i].found = returned.Text
		}
	}
	return &File{table: t, format: &Format{write: writeJSON}, columns: slices.Clone(t.columns), Notes: t.notes}, nil
}

// writeJSON leaves out the column of the rows' names.
func writeJSON(f *File, w *bufio.Writer) error {
	t := userapi.ResultTable{Columns: []userapi.TableColumn{}, Notes: f.Notes, Rows: [][]string{}}
	for _, c := range f.columns[1:] {
		t.Columns = append(t.Columns, userapi.TableColumn{
			Name: c.name, Type: string(c.kind()), Unit: c.unit, Description: c.description,
		})
	}
	const end = "]}"
	head, err := json.Marshal(t)
	if err != nil {
		return err
	}
	w.Write(head[:len(head)-len(end)])
	rows, separator := json.NewEncoder(w), ""
	err = f.eachRow(func(cells []string) error {
		w.WriteString(separator)
		separator = ","
		return rows.Encode(cells[1:])
	})
	w.WriteString(end)
	return err
}
