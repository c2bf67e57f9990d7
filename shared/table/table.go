// Package table reads tables row by row, as text: CSV with any usual separator, columns between blanks or below a
// rule, IPAC, ECSV, VOTable and FITS, also inside of gzip. The content decides the format.
//
// Cells keep their digits and are never cut; what is skipped or assumed is in the notes. Files may come from anybody:
// memory is limited, and does not grow with the number of rows. What a cell means is up to the caller.
package table

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"consort/shared/meter"
)

var (
	// ErrFormat is returned for a file that is neither plain text, nor a VOTable, nor FITS.
	ErrFormat = errors.New("the file is not a table; supported: CSV, TSV, ECSV, VOTable, FITS")

	// ErrNoTable is returned for a VOTable or FITS file without a table.
	ErrNoTable = errors.New("the file has no table")

	// ErrCells is returned together with a row that has more or fewer cells than the table has columns.
	ErrCells = errors.New("wrong number of cells")

	// ErrUnsupported is returned for rows that are in another file, or in a form that the reader does not support.
	ErrUnsupported = errors.New("the rows cannot be read")
)

// Error is an error with its place. Numbers count from 1, and are 0 if they are unknown.
type Error struct {
	Line   int64 // of the file
	Row    int64 // of the table
	Column int
	Err    error
}

// Error names the row only in formats without lines.
func (e *Error) Error() string {
	place := fmt.Sprint("row ", e.Row)
	if e.Line > 0 {
		place = fmt.Sprint("line ", e.Line)
	}
	if e.Column > 0 {
		place += fmt.Sprint(", column ", e.Column)
	}
	return place + ": " + e.Err.Error()
}

// Unwrap returns the error without its place.
func (e *Error) Unwrap() error { return e.Err }

// Column describes a column. Each field can be empty.
type Column struct {
	Name, Unit, UCD, Description string

	Datatype string // as the file declares it, with the names of VOTable; of ECSV for that format
	Numeric  bool   // each cell is one number; without a Datatype, the first rows decide
}

// Row is a row with its place.
type Row struct {
	Cells  []string // a cell without value is empty; an array has blanks between its values
	Line   int64    // on which the row begins; 0 in binary formats
	Number int64    // from 1
}

// Options change how a file is read.
type Options struct {
	// Header states that a text file has names of columns, even if they look like a row of numbers.
	Header bool

	// IsName reports whether the caller expects a column with a name. Among the comments before a table, the one with the
	// most such names is the header, and a tie is an error. Without IsName, the last one is taken, with a note.
	IsName func(name string) bool

	// IsCSV states that the name or type of the file says CSV or TSV. Blanks then separate only columns of numbers.
	IsCSV bool

	// Hold counts the memory of the reader, and can stop it. The caller releases it. It may be nil.
	Hold *meter.Hold
}

// Reader reads the tables of a file. Its fields describe the current table. It is not safe for concurrent use.
type Reader struct {
	Format  Format
	Name    string
	Columns []Column
	Total   int64 // the number of rows that the file states, or -1

	source source
	rows   int64 // read so far
	err    error // that has ended the table
}

// source reads one format.
type source interface {
	next() (cells []string, line int64, err error)
	// nextTable goes to the next table, or at the start to the first, and describes it in r.
	nextTable(r *Reader) error
	notes() []string
}

// NewReader reads up to the first row of the first table.
func NewReader(file io.Reader, o Options) (*Reader, error) {
	in, err := Unpack(bufio.NewReaderSize(file, SniffBytes))
	if err != nil {
		return nil, err
	}
	if o.Hold != nil {
		in = bufio.NewReaderSize(stoppable{in, o.Hold}, SniffBytes)
	}
	head, err := in.Peek(SniffBytes)
	if err != nil && err != io.EOF {
		return nil, err
	}

	r := &Reader{Format: Detect(head)}
	switch r.Format {
	case FITS:
		r.source = &fitsFile{in: in, hdu: -1, needHeader: o.Hold.Peak(), needBuffer: o.Hold.Peak(), needRow: o.Hold.Peak()}
	case VOTable:
		r.source = &votableFile{in: in, hold: o.Hold}
	case Text, ECSV:
		if IsMarkup(head) {
			return nil, ErrFormat
		}
		lines := newLines(in, o.Hold)
		if r.source = (&textFile{lines: lines, options: o}); r.Format == Text && isRuled(lines) {
			r.source = &fixedFile{lines: lines}
		}
	default:
		return nil, ErrFormat
	}
	if err := r.NextTable(); err == io.EOF {
		return nil, noTable(r.Notes())
	} else if err != nil {
		return nil, err
	}
	return r, nil
}

// stoppable ends the reading of what is skipped, of which a small compressed file can have much.
type stoppable struct {
	in   io.Reader
	hold *meter.Hold
}

// Read implements io.Reader.
func (s stoppable) Read(p []byte) (int, error) {
	if err := s.hold.Err(); err != nil {
		return 0, err
	}
	return s.in.Read(p)
}

func noTable(notes []string) error {
	if len(notes) == 0 {
		return ErrNoTable
	}
	return fmt.Errorf("%w: %s", ErrNoTable, strings.Join(notes, "; "))
}

// Next returns the next row, or io.EOF after the last one. Other errors are an *Error. With ErrCells it also returns
// the row, and the caller may read on.
func (r *Reader) Next() (Row, error) {
	if r.err != nil {
		return Row{}, r.err
	}
	cells, line, err := r.source.next()
	r.rows++
	if err != nil {
		if _, hasPlace := errors.AsType[*Error](err); !hasPlace && err != io.EOF {
			err = &Error{Line: line, Row: r.rows, Err: err}
		}
		r.err = err
		return Row{}, err
	}

	row := Row{Cells: cells, Line: line, Number: r.rows}
	if got, want := len(cells), len(r.Columns); got != want {
		err = fmt.Errorf("%w: %d instead of %d", ErrCells, got, want)
		return row, &Error{Line: line, Row: r.rows, Column: min(got, want) + 1, Err: err}
	}
	return row, nil
}

// FinalNotes is Notes for a caller that takes only this table. It reads on, because a VOTable can report an error after
// the table.
func (r *Reader) FinalNotes() []string {
	var further []string
	err := r.NextTable()
	if err == nil {
		further = []string{"the file has more than one table; the others are ignored"}
	}
	for err == nil && r.Format == VOTable {
		err = r.NextTable()
	}
	if err != nil && err != io.EOF {
		further = append(further, "the rest of the file cannot be read: "+err.Error())
	}
	return append(r.Notes(), further...)
}

// NextTable skips to the next table of the file, or returns io.EOF.
func (r *Reader) NextTable() error {
	r.err = r.source.nextTable(r)
	r.rows = 0
	return r.err
}

// Notes returns what was skipped or assumed so far, and the errors that a VOTable reports. Show them to the user.
func (r *Reader) Notes() []string { return r.source.notes() }
