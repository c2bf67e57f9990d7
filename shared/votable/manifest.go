package votable

import "io"

// File is one member of a collection: a result that consists of many files.
type File struct {
	Path        string // relative, with slashes; that of a folder ends in one, and it has no SHA256 and no URL
	Size        int64  // bytes
	SHA256      string // 64 lower-case hexadecimal digits
	ContentType string // ASCII; "" if not known
	URL         string // absolute; ASCII, so percent-encoded
}

// FileListWriter writes the table of a collection's files.
type FileListWriter struct{ w *Writer }

// FileURLColumn is the name of the column with the addresses of the files.
const FileURLColumn = "url"

// NewFileListWriter returns a FileListWriter of the collection called name.
func NewFileListWriter(w io.Writer, name, description string, services ...Service) (*FileListWriter, error) {
	vw, err := NewWriter(w, Meta{Name: name, Description: description, Services: services, Fields: []Field{
		{Name: "path", Datatype: UnicodeChar, Arraysize: "*", UCD: "meta.id;meta.main",
			Description: "Path inside the collection"},
		{Name: "size", Datatype: Long, Unit: "byte", UCD: "phys.size;meta.file", Description: "Size of the file"},
		{Name: "sha256", Datatype: Char, Arraysize: "64", UCD: "meta.code",
			Description: "SHA-256 of the content, hexadecimal"},
		{Name: "content_type", Datatype: Char, Arraysize: "*", UCD: "meta.code.mime", Description: "Media type"},
		{Name: FileURLColumn, Datatype: Char, Arraysize: "*", UCD: "meta.ref.url", Description: "Where to get the file"},
	}})
	if err != nil {
		return nil, err
	}
	return &FileListWriter{w: vw}, nil
}

// Add writes one file. Errors are those of Writer.Row.
func (m *FileListWriter) Add(f File) error {
	return m.w.Row(f.Path, f.Size, f.SHA256, f.ContentType, f.URL)
}

// Close ends the document.
func (m *FileListWriter) Close() error { return m.w.Close() }

// CloseError ends the document and marks it as incomplete.
func (m *FileListWriter) CloseError(message string) error { return m.w.CloseError(message) }
