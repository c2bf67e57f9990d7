// Package export writes the table of a sweep, and the tables that its rows have made, as CSV, ECSV, VOTable or FITS. It
// knows nothing of HTTP.
//
// The rows are read twice, so that memory does not grow with their number. The first pass finds the types and widths of
// the columns, all errors, and all that a format cannot hold as it is. The second pass writes.
//
//	sheet.go, stack.go   the two kinds of tables
//	column.go            what the first pass finds
//	layout.go            names and units as a format allows them
//	text.go, …           the formats
package export

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/datalink"
	"consort/shared/config"
	"consort/shared/meter"
	"consort/shared/sweep"
	"consort/shared/units"
	"consort/shared/usertext"
	"consort/shared/votable"
)

// Table is a table after the first pass.
type Table struct {
	name    string
	columns []column
	length  int64
	// rows calls visit for each row, with cells as a returned.Value has them. visit must not keep the slice.
	rows  func(visit func(cells []string) error) error
	notes []string

	memory int // bytes that the second pass needs
	origin []fact
}

// Choose leaves only some columns, in their order. A column with different units keeps the column of these.
func (t *Table) Choose(names []string) error {
	var all []string
	for _, c := range t.columns {
		all = append(all, c.name)
	}
	var places []int
	var chosen []column
	for len(names) > 0 {
		i, err := sweep.FindColumn(all, names[0])
		if names = names[1:]; err != nil {
			return fmt.Errorf("%w: %w", command.ErrInvalid, err)
		}
		if slices.Contains(places, i) {
			continue
		}
		if places, chosen = append(places, i), append(chosen, t.columns[i]); t.columns[i].hasMixedUnits {
			names = append(names, all[i]+unitSuffix)
		}
	}

	rows, some := t.rows, make([]string, len(places))
	t.columns, t.rows = chosen, func(visit func([]string) error) error {
		return rows(func(cells []string) error {
			for n, i := range places {
				some[n] = cells[i]
			}
			return visit(some)
		})
	}
	return nil
}

// Format is a format of tables.
type Format struct {
	Name        string // also the ending of its files
	ContentType string

	aliases []string
	// rename returns the name of a column as the format allows it.
	rename func(string) string
	// unit returns a unit as the format has it, or "" if it needs a column of its own.
	unit func(string) string
	// prepare notes what the format cannot hold as it is.
	prepare func(*File) error
	write   func(*File, *bufio.Writer) error
}

var formats = []*Format{
	{
		Name: "csv", ContentType: "text/csv; charset=utf-8; header=present",
		rename: oneLine, unit: func(string) string { return "" }, prepare: prepareCSV, write: writeCSV,
	},
	{
		Name: "ecsv", ContentType: "text/plain; charset=utf-8",
		rename: asciiName, unit: units.ECSV, prepare: prepareECSV, write: writeECSV,
	},
	{
		Name: "vot", ContentType: votable.ContentType, aliases: []string{"votable", "xml"},
		rename: plainName, unit: units.VOTable, prepare: prepareVOTable, write: writeVOTable,
	},
	{
		Name: "fits", ContentType: "application/fits", aliases: []string{"fit"},
		rename: plainName, unit: units.FITS, prepare: prepareFITS, write: writeFITS,
	},
}

// ContentTypes returns the media types of all formats.
func ContentTypes() (all []string) {
	for _, f := range formats {
		all = append(all, f.ContentType)
	}
	return all
}

// FormatNamed returns a format. Without a name, it is CSV.
func FormatNamed(name string) (*Format, error) {
	for _, f := range formats {
		if lower := strings.ToLower(name); name == "" || lower == f.Name || slices.Contains(f.aliases, lower) {
			return f, nil
		}
	}
	return nil, fmt.Errorf("%w: unknown format %.40q; supported: csv, ecsv, vot, fits", command.ErrInvalid, name)
}

// File is a table in a format.
type File struct {
	// Notes report what is missing, renamed or changed. Each is one line. Formats with comments contain them, too.
	Notes []string
	// Codes are those for which a VOTable gets service descriptors, if they fit its columns.
	Codes datalink.Catalogue

	table   *Table
	format  *Format
	columns []column // those of the table, and then those with units
	units   []string // the cells of the columns with units, which are the same in each row

	rowMemory int
}

// In returns the table in a format.
func (t *Table) In(format *Format) (*File, error) {
	f := &File{table: t, format: format, columns: slices.Clone(t.columns), Notes: slices.Clone(t.notes)}
	f.placeUnits()
	if size := int64(len(strings.Join(f.units, ""))); size > int64(100*len(f.units)) && size*t.length > freeSize {
		return nil, meter.Limitf("the column units are repeated in each row and total more than %s; select fewer rows",
			config.Size(freeSize))
	}
	f.chooseNames()
	f.note("the integers in %s are written as text, because they need more than 64 bits", (*column).isTooWide)
	if err := format.prepare(f); err != nil {
		return nil, err
	}
	for i, note := range f.Notes {
		f.Notes[i] = oneLine(usertext.Clip(note, maxNote))
	}
	return f, nil
}

// Memory returns how many bytes Write needs, besides small buffers.
func (f *File) Memory() int64 { return int64(f.table.memory + f.rowMemory) }

// Write writes the file. It fails only if w does, or if the files of a stack can no longer be read.
func (f *File) Write(w io.Writer) error {
	out := bufio.NewWriterSize(w, 64<<10)
	if err := f.format.write(f, out); err != nil {
		return err
	}
	return out.Flush()
}

// eachRow calls visit with a cell for each column of the file.
func (f *File) eachRow(visit func(cells []string) error) error {
	var all []string
	return f.table.rows(func(cells []string) error {
		all = append(append(all[:0], cells...), f.units...)
		return visit(all)
	})
}

// writeRows writes each row as appendCell makes its cells, with a separator between them and an end after them.
func (f *File) writeRows(w io.Writer, separator, end string, appendCell func([]byte, *column, string) []byte) error {
	var line []byte
	return f.eachRow(func(cells []string) error {
		line = line[:0]
		for i, cell := range cells {
			if i > 0 {
				line = append(line, separator...)
			}
			line = appendCell(line, &f.columns[i], cell)
		}
		line = append(line, end...)
		_, err := w.Write(line)
		return err
	})
}
