// Package preview turns the first part of a stored file into plain data for web pages: text, a table, or the headers
// of a FITS file. It also draws images and spectra, makes HTML of reports and notebooks, and converts tables.
//
// Files are hostile: a job may write anything. So what a preview reads, keeps in memory and returns is limited, and
// a damaged file gives a partial preview with a note. The texts of a Preview must be escaped.
package preview

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"path"
	"strings"

	"consort/shared/fits"
	"consort/shared/table"
	"consort/shared/usertext"
)

// File is the file of a preview. Name and ContentType are what its job declared; the content decides.
type File struct {
	io.ReaderAt
	Size        int64 // bytes
	Name        string
	ContentType string
}

// Preview is what a page can show of a file. At most one of Image, Document, Text, Table and FITS is set. Without any
// of them, the file has no preview.
type Preview struct {
	// Image is the media type of a file that browsers show in an <img> element. The file must be sent with this type,
	// and nowhere but in <img>: an SVG file may contain scripts.
	Image string

	Document Document // shown in a frame

	// Costly is set if the browser may need so long for Image or Document that the page freezes. Show it only on demand.
	Costly bool

	Text  *Text
	Table *Table
	FITS  *FITS

	TableFormat TableFormat // of a table that is not FITS, also if it is shown as Text or not at all
	HasPlot     bool        // that table is a spectrum, which Plot draws

	// Note is for the user, in addition to the preview or instead of it: for example, that the file is cut short.
	Note string
}

// Text is the beginning of a text. It is valid UTF-8, and its only control characters are tabs and line feeds.
type Text struct {
	Content string
	More    bool // the file has more text
}

// Limits of one preview.
const (
	maxRead = 4 << 20  // bytes of the file
	maxText = 64 << 10 // bytes shown of a text
)

// Make returns a preview with at most the given number of rows for each table. Its errors are those of reading, of
// ctx and of its meter: a damaged file has a preview with a note.
func Make(ctx context.Context, f File, rows int) (*Preview, error) {
	in := newInput(ctx, f, maxRead)
	defer in.hold.Release()
	p, err := makePreview(in, max(rows, 0))
	if err := in.failure(); err != nil {
		return nil, fmt.Errorf("preview %q: %w", f.Name, err)
	}
	if err != nil {
		p = &Preview{Note: noteOf(err)}
	}
	return p, nil
}

func makePreview(in *input, rows int) (*Preview, error) {
	if IsPDF(in) { // browsers unpack no PDF
		return &Preview{Document: PDF}, nil
	}
	in, err := in.unpacked(maxUnpacked)
	if err != nil {
		return nil, err
	}
	if err := in.hold.Add(int(min(4*maxText+100*min(in.file.Size, maxTables), maxTables))); err != nil {
		return nil, err
	}
	head, err := in.head(table.SniffBytes)
	if err != nil {
		return nil, err
	}

	if kind := detectDocument(head, in.file); kind != "" && len(head) > 0 {
		return previewDocument(in, kind), nil
	}
	switch kind := detectKind(head, in.file); kind {
	case emptyFile:
		return &Preview{Note: "The file is empty."}, nil
	case fitsFile:
		return previewFITS(in, rows), nil
	case imageFile:
		return previewImage(in, head), nil
	case votableFile:
		return previewTable(in, maxXML, rows), nil
	case csvFile:
		if table.IsMarkup(head) { // such as the error page of a failed download
			return previewText(in)
		}
		return previewTable(in, maxCSV, rows), nil
	case textFile:
		p, err := previewText(in)
		if err == nil {
			p.TableFormat, p.HasPlot = findTextTable(in)
		}
		return p, err
	}
	return previewBinary(head), nil
}

type fileKind uint8

const (
	otherFile fileKind = iota
	emptyFile
	fitsFile
	imageFile
	votableFile
	csvFile
	textFile
)

// detectKind uses what was declared only for texts, because the content does not distinguish them.
func detectKind(head []byte, f File) fileKind {
	extension := strings.ToLower(path.Ext(f.Name))
	mediaType, _, _ := mime.ParseMediaType(f.ContentType)
	format := table.Detect(head)
	switch {
	case len(head) == 0:
		return emptyFile
	case format == table.FITS:
		return fitsFile
	case imageType(head) != "":
		return imageFile
	case format == table.VOTable:
		return votableFile
	case format == table.Unknown && (!strings.HasPrefix(mediaType, "text/") || *previewBinary(head) != Preview{}):
		return otherFile
	case format == table.Unknown:
		return textFile
	case format == table.ECSV, extension == ".csv", extension == ".tsv", extension == ".ecsv",
		mediaType == "text/csv", mediaType == "text/tab-separated-values":
		return csvFile
	}
	return textFile
}

func previewText(in *input) (*Preview, error) {
	data, err := in.head(maxText)
	if err != nil {
		return nil, err
	}
	more := int64(len(data)) < in.file.Size
	text := usertext.Decode(data)
	if more {
		text = trimPartialNumber(usertext.Decode(trimPartialRune(data)))
	}
	return &Preview{Text: &Text{Content: cleanText(text), More: more}}, nil
}

// addNote adds a sentence to the note.
func (p *Preview) addNote(sentence string) { p.Note = strings.TrimSpace(p.Note + " " + sentence) }

// noteOf returns an error of the file as a sentence for the user.
func noteOf(err error) string {
	switch {
	case errors.Is(err, errLimit), errors.Is(err, fits.ErrLongHeader):
		return "The preview ends here, because it would have to read too much of the file."
	case errors.Is(err, table.ErrUnsupported), errors.Is(err, table.ErrNoTable):
		if withPlace, ok := errors.AsType[*table.Error](err); ok {
			err = withPlace.Err
		}
		return sentence(err.Error())
	}
	return sentence("the file is damaged: " + err.Error())
}

// sentence returns a text that begins with an ASCII letter as a clean sentence.
func sentence(text string) string {
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(cleanUpTo(text, maxNote)[1:], ".") + "."
}
