package backupfile

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"io"
)

const statePartSize = 1 << 20

// Writer writes a backup. After an error it must not be used any more.
type Writer struct {
	archive *tar.Writer
	sum     hash.Hash
	summary Summary
	list    bytes.Buffer // lines that are not written yet
	lists   partWriter
}

// NewWriter writes the header and the state. Files can follow.
func NewWriter(to io.Writer, h Header, state io.WriterTo) (*Writer, error) {
	w := &Writer{sum: sha256.New(), summary: Summary{Cluster: h.Cluster, Time: h.Time}}
	w.archive = tar.NewWriter(io.MultiWriter(to, w.sum))
	w.lists = partWriter{backup: w, prefix: listPrefix}
	h.Format = cmp.Or(h.Format, FormatWhole)
	if err := w.addJSON(headerEntry, h); err != nil {
		return nil, err
	}
	parts := bufio.NewWriterSize(&partWriter{backup: w, prefix: statePrefix}, statePartSize)
	if _, err := state.WriteTo(parts); err != nil {
		return nil, err
	}
	return w, parts.Flush()
}

// partWriter makes an entry from each write.
type partWriter struct {
	backup *Writer
	prefix string
	parts  int
}

func (p *partWriter) Write(data []byte) (int, error) {
	p.parts++
	return len(data), p.backup.add(fmt.Sprint(p.prefix, p.parts), data)
}

// AddFile adds a stored file. It fails if r has other bytes than those with the SHA-256.
func (w *Writer) AddFile(sum string, size int64, r io.Reader) error {
	if err := w.begin(filePrefix+sum, size); err != nil {
		return err
	}
	if err := CopyFile(w.archive, r, File{sum, size}); err != nil {
		return err
	}
	w.summary.Files++
	w.summary.Bytes += size
	return nil
}

// ListFile names a stored file in a backup of FormatListed.
func (w *Writer) ListFile(f File) error {
	w.summary.Files++
	w.summary.Bytes += f.Size
	if w.list.WriteString(f.Line()); w.list.Len() < statePartSize {
		return nil
	}
	_, err := w.list.WriteTo(&w.lists)
	return err
}

// CountMissing counts a file that should be in the backup, and is not.
func (w *Writer) CountMissing() { w.summary.Missing++ }

// KeepAlive writes an entry without meaning.
func (w *Writer) KeepAlive() error { return w.begin(waitEntry, 0) }

// Finish writes the end, without which readers refuse the backup.
func (w *Writer) Finish() error {
	if _, err := w.list.WriteTo(&w.lists); err != nil {
		return err
	}
	if err := w.addJSON(summaryEntry, w.summary); err != nil {
		return err
	}
	if err := w.begin(sumEntry, 2*sha256.Size); err != nil {
		return err
	}
	if _, err := io.WriteString(w.archive, hexOf(w.sum)); err != nil {
		return err
	}
	return w.archive.Close()
}

func (w *Writer) addJSON(name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return w.add(name, data)
}

func (w *Writer) add(name string, data []byte) error {
	if err := w.begin(name, int64(len(data))); err != nil {
		return err
	}
	_, err := w.archive.Write(data)
	return err
}

func (w *Writer) begin(name string, size int64) error {
	return w.archive.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: w.summary.Time})
}

func hexOf(h hash.Hash) string { return fmt.Sprintf("%x", h.Sum(nil)) }

// CopyFile copies a stored file. It fails if r has other bytes.
func CopyFile(to io.Writer, r io.Reader, f File) error {
	got := sha256.New()
	if _, err := io.CopyN(to, io.TeeReader(r, got), f.Size); err != nil {
		return fmt.Errorf("file %s: %w", f.SHA256, err)
	}
	if hexOf(got) != f.SHA256 {
		return fmt.Errorf("file %s is damaged", f.SHA256)
	}
	return nil
}
