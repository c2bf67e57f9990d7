// Package votable writes and reads IVOA VOTable documents, row by row: memory use does not grow with the number of
// rows.
//
// It writes version 1.4, with single values and text in TABLEDATA, and the service descriptors of DataLink. It writes
// neither arrays of numbers nor the binary formats. It reads the tables of a document of any version, as text.
package votable

import "errors"

// Namespace is the XML namespace of VOTable 1.3 and all later 1.x versions.
const Namespace = "http://www.ivoa.net/xml/VOTable/v1.3"

// ContentType is the media type of the documents (DALI 1.1, section 3.3).
const ContentType = "application/x-votable+xml"

var (
	// ErrField is returned for a column that VOTable cannot describe.
	ErrField = errors.New("bad VOTable column")

	// ErrCell is returned for a row that does not fit the columns: wrong number of cells, wrong type, number out of
	// range, or text that is too long or has characters that the column cannot contain.
	ErrCell = errors.New("bad VOTable cell")

	// ErrClosed is returned for writing after the end of the document.
	ErrClosed = errors.New("VOTable is closed")
)

// Datatype is the type of a column's cells.
type Datatype string

// The datatypes that the Writer supports. Char is ASCII only, UnicodeChar any text that XML allows.
const (
	Boolean      Datatype = "boolean"
	UnsignedByte Datatype = "unsignedByte"
	Short        Datatype = "short"
	Int          Datatype = "int"
	Long         Datatype = "long"
	Float        Datatype = "float"
	Double       Datatype = "double"
	Char         Datatype = "char"
	UnicodeChar  Datatype = "unicodeChar"
)

// The datatypes that only the Reader supports.
const (
	Bit           Datatype = "bit"
	FloatComplex  Datatype = "floatComplex"
	DoubleComplex Datatype = "doubleComplex"
)

// Field describes a column. Empty strings are left out of the document. It is written as Standard returns it.
type Field struct {
	Name        string
	Datatype    Datatype
	Arraysize   string // of Char and UnicodeChar: "*", "64", "64*"; "" is one character
	Unit        string // VOUnits
	UCD         string // UCD1+
	Utype       string
	XType       string // e.g. "timestamp"
	Description string
}

// Info is an INFO element: a named remark about the table.
type Info struct {
	Name  string
	Value string
	Text  string // the element's content
}

// Meta describes a table and its columns. It is written before the rows.
type Meta struct {
	Name        string // of the table
	Description string // of the table
	TableUtype  string // of the table
	Utype       string // of the RESOURCE
	Infos       []Info // in the RESOURCE, after QUERY_STATUS
	Fields      []Field
	Services    []Service // after the RESOURCE; only those of the first table count
}

// Status is the value of the INFO element QUERY_STATUS (DALI 1.1, section 4.2).
type Status string

// The statuses of DALI: all rows are present, rows were cut off at a limit, or writing failed.
const (
	OK       Status = "OK"
	Overflow Status = "OVERFLOW"
	Failed   Status = "ERROR"
)

const queryStatus = "QUERY_STATUS"
