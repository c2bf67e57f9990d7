package votable

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// ErrNoDataLink is returned for a document that is not the answer of a DataLink service.
var ErrNoDataLink = errors.New("not a DataLink response")

const (
	// dataLinkStart is the number of bytes in which a DataLink answer has its root element. Other files are not read further.
	dataLinkStart  = 16 << 10
	maxDataLink    = 32 << 20 // bytes of an answer
	maxLinkedFiles = 1000
)

// Links are the rows with the semantics #this of a DataLink answer (DataLink 1.1, section 3).
type Links struct {
	Files []string // each access_url once, in the order of the rows
	// Gap says for users why Files lacks something. It is set if there are no files.
	Gap         string
	IsTransient bool // the service calls the cause of the gap temporary
}

// overflowMark is how a service says that it has left out rows (DALI 1.1, section 4.4.1).
var overflowMark = lazyregexp.New(`INFO\s[^>]*value\s*=\s*["']OVERFLOW["']`)

// ReadLinks reads a DataLink answer. It fails only with ErrNoDataLink.
func ReadLinks(r io.Reader) (*Links, error) {
	var text bytes.Buffer
	in := bufio.NewReaderSize(io.TeeReader(io.LimitReader(r, maxDataLink), &text), dataLinkStart)
	if start, _ := in.Peek(dataLinkStart); !bytes.Contains(start, []byte("VOTABLE")) {
		return nil, ErrNoDataLink
	}
	v, err := NewReader(in)
	for err == nil && !v.hasLinks() {
		if len(v.Fields()) > 0 { // the links are the first table, and another one can be huge
			return nil, ErrNoDataLink
		}
		err = v.NextTable()
	}
	if err != nil {
		return nil, ErrNoDataLink
	}
	if v.Note() != "" {
		return &Links{Gap: "its rows cannot be read: " + v.Note()}, nil
	}

	links := v.theseLinks()
	if _, err := io.Copy(io.Discard, in); links.Gap == "" && (err != nil || overflowMark.Match(text.Bytes())) {
		links.Gap = "it is incomplete; ask for fewer data sets in one URL"
	}
	return links, nil
}

// hasLinks reports whether the table has the columns that only DataLink has together.
func (v *Reader) hasLinks() bool {
	has := func(name string) bool { return v.column(name) >= 0 }
	return has("ID") && has("access_url") && has("semantics") && (has("service_def") || has("error_message"))
}

func (v *Reader) column(name string) int {
	return slices.IndexFunc(v.Fields(), func(f Field) bool { return strings.EqualFold(f.Name, name) })
}

var thisTerm = lazyregexp.New(`^(https?://(www\.)?ivoa\.net/rdf/datalink/core)?#this$`)

func (v *Reader) theseLinks() *Links {
	links, otherFault := new(Links), ""
	for {
		row, err := v.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return &Links{Gap: "its rows cannot be read: " + err.Error()}
		}

		cell := func(name string) string {
			if i := v.column(name); i >= 0 && i < len(row) {
				return strings.TrimSpace(row[i])
			}
			return ""
		}
		address, _, _ := strings.Cut(cell("access_url"), "#") // a fragment names a part of the same file
		switch message := cell("error_message"); {
		case !thisTerm.MatchString(cell("semantics")):
			otherFault = cmp.Or(otherFault, message)
		case message != "":
			links.addFault(message)
		case address == "" || slices.Contains(links.Files, address):
		case len(links.Files) == maxLinkedFiles:
			return &Links{Gap: fmt.Sprintf("it lists more than %d main files (#this)", maxLinkedFiles)}
		default:
			links.Files = append(links.Files, address)
		}
	}

	switch {
	case len(links.Files) > 0 || links.Gap != "":
	case otherFault != "":
		links.addFault(otherFault)
	default:
		links.Gap = "it has no row with the semantics #this and an access_url; give the URL of the file itself"
	}
	return links
}

// addFault keeps the first fault that lasts, because waiting for another one would not help.
func (l *Links) addFault(message string) {
	if l.Gap == "" || l.IsTransient {
		l.Gap, l.IsTransient = fmt.Sprintf("it reports an error for its file: %.300q", message), strings.HasPrefix(message, "TransientFault")
	}
}
