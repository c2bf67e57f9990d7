package export

import (
	"bufio"
	"strings"

	"consort/coordinator/datalink"
	"consort/shared/returned"
	"consort/shared/votable"
	"consort/shared/xmltext"
)

func prepareVOTable(f *File) error {
	f.note(`control characters in %s are written as escapes, such as \x1b`, func(c *column) bool { return c.control })
	return nil
}

var votableTypes = map[returned.Type]votable.Datatype{
	returned.Text: votable.Char, returned.Whole: votable.Long, returned.Number: votable.Double,
	returned.Boolean: votable.Boolean,
}

func votableMeta(f *File) votable.Meta {
	meta := votable.Meta{Name: f.table.name, Services: f.Codes.Fitting(linkColumns(f)...)}
	for _, note := range f.Notes {
		meta.Infos = append(meta.Infos, votable.Info{Name: "note", Value: note})
	}
	for _, fact := range f.table.origin {
		meta.Description += fact.name + ": " + strings.Join(fact.texts, "; ") + ". " // astropy's tables have no INFO
		for _, text := range fact.texts {
			meta.Infos = append(meta.Infos, votable.Info{Name: fact.name, Value: text})
		}
	}
	for _, c := range f.columns {
		field := votable.Field{
			Name: c.name, Datatype: votableTypes[c.kind()], Unit: c.unit, UCD: c.ucd, Description: c.description,
		}
		if c.isText() {
			field.Arraysize = "*"
		}
		if c.isText() && c.unicode {
			field.Datatype = votable.UnicodeChar
		}
		meta.Fields = append(meta.Fields, field)
	}
	return meta
}

// linkColumns returns the columns of the table with their names in the file, and with the units that the code wrote.
func linkColumns(f *File) (all []datalink.Column) {
	for i, c := range f.table.columns {
		all = append(all, datalink.Column{
			Name: f.columns[i].name, Unit: c.unit, IsNumber: c.kind().IsNumber() && !c.isOurs && !c.hasMixedUnits,
			Result: c.result, JobOf: c.jobOf,
		})
	}
	return all
}

func writeVOTable(f *File, w *bufio.Writer) error {
	out, err := votable.NewWriter(w, votableMeta(f))
	if err != nil {
		return err
	}

	row := make([]any, len(f.columns))
	err = f.eachRow(func(cells []string) error {
		for i, cell := range cells {
			row[i] = votableCell(&f.columns[i], cell)
		}
		return out.Row(row...)
	})
	if err != nil {
		return err
	}
	return out.Close()
}

func votableCell(c *column, cell string) any {
	switch {
	case cell == "":
		return nil
	case c.kind() == returned.Boolean:
		return cell == "true"
	case !c.isText():
		return votable.Digits(cell)
	case c.control:
		return escapeWhere(cell, func(r rune) bool { return !xmltext.Legal(string(r)) })
	}
	return cell
}
