package table

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"consort/shared/meter"
	"consort/shared/votable"
)

// votableFile reads the tables of a VOTable.
type votableFile struct {
	in     io.Reader
	hold   *meter.Hold
	reader *votable.Reader // nil before the first table
}

func (v *votableFile) nextTable(r *Reader) error {
	var err error
	if v.reader == nil {
		v.reader, err = votable.NewHeldReader(v.in, v.hold)
	} else {
		err = v.reader.NextTable()
	}
	if err != nil || !v.reader.HasTable() {
		return cmp.Or(err, io.EOF)
	}

	r.Name, r.Total, r.Columns = v.reader.Name(), v.reader.Rows(), nil
	for _, f := range v.reader.Fields() {
		r.Columns = append(r.Columns, Column{
			Name: f.Name, Unit: f.Unit, UCD: f.UCD, Description: f.Description, Datatype: string(f.Datatype),
			Numeric: isNumberType(f.Datatype) && strings.Trim(f.Arraysize, "1 ") == "",
		})
	}
	return nil
}

func isNumberType(d votable.Datatype) bool {
	return d != votable.Char && d != votable.UnicodeChar && d != votable.Boolean
}

func (v *votableFile) next() ([]string, int64, error) {
	if note := v.reader.Note(); note != "" {
		return nil, 0, fmt.Errorf("%w: %s", ErrUnsupported, note)
	}
	cells, err := v.reader.Next()
	if err != nil {
		return nil, 0, err // errors of XML have their own line
	}
	return cells, int64(v.reader.Line()), nil
}

func (v *votableFile) notes() []string {
	var notes []string
	for _, info := range v.reader.Problems() {
		note := "the file reports an error"
		if info.Value == string(votable.Overflow) {
			note = "the file reports that rows were left out when it was written"
		}
		notes = append(notes, strings.TrimSuffix(note+": "+info.Text, ": "))
	}
	return notes
}
