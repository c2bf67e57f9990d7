package votable

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// ErrNoDataLink is returned for a document that is not the answer of a DataLink service.
var ErrNoDataLink = errors.New("not a DataLink answer")

// dataLinkStart is the number of bytes in which a DataLink answer has its root element. Other files are not read further.
const dataLinkStart = 16 << 10

// DataLinkFile returns the access_url of the row with the semantics #this in a DataLink answer (DataLink 1.1, section
// 3). It fails with ErrNoDataLink, or with a reason for users why the answer does not name exactly one file.
func DataLinkFile(r io.Reader) (string, error) {
	in := bufio.NewReaderSize(r, dataLinkStart)
	if start, _ := in.Peek(dataLinkStart); !bytes.Contains(start, []byte("VOTABLE")) {
		return "", ErrNoDataLink
	}
	v, err := NewReader(in)
	for err == nil && !v.hasLinks() {
		if len(v.Fields()) > 0 { // the links are the first table, and another one can be huge
			return "", ErrNoDataLink
		}
		err = v.NextTable()
	}
	if err != nil {
		return "", ErrNoDataLink
	}
	if v.Note() != "" {
		return "", fmt.Errorf("its rows cannot be read: %s", v.Note())
	}
	return v.thisLink()
}

// hasLinks reports whether the table has the columns that only DataLink has together.
func (v *Reader) hasLinks() bool {
	has := func(name string) bool { return v.column(name) >= 0 }
	return has("ID") && has("access_url") && has("semantics") && (has("service_def") || has("error_message"))
}

func (v *Reader) column(name string) int {
	return slices.IndexFunc(v.Fields(), func(f Field) bool { return strings.EqualFold(f.Name, name) })
}

func (v *Reader) thisLink() (string, error) {
	var link string
	problem := errors.New("it has no row with the semantics #this and an access_url; give the address of the file itself")
	for {
		row, err := v.Next()
		switch {
		case err == io.EOF && link == "":
			return "", problem
		case err == io.EOF:
			return link, nil
		case err != nil:
			return "", fmt.Errorf("its rows cannot be read: %w", err)
		}

		cell := func(name string) string {
			if i := v.column(name); i >= 0 && i < len(row) {
				return strings.TrimSpace(row[i])
			}
			return ""
		}
		address, message := cell("access_url"), cell("error_message")
		switch {
		case strings.TrimPrefix(cell("semantics"), "http://www.ivoa.net/rdf/datalink/core") != "#this":
		case message != "":
			problem = fmt.Errorf("it reports for its file: %.300q", message)
		case link == "":
			link = address
		case address != "" && address != link:
			return "", errors.New("it has several files with the semantics #this; give the access_url of one of them")
		}
	}
}
