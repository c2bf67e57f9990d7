package backupfile

import (
	"archive/tar"
	"bufio"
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
}

// NewWriter writes the header and the state. Files can follow.
func NewWriter(to io.Writer, h Header, state io.WriterTo) (*Writer, error) {
	w := &Writer{sum: sha256.New(), summary: Summary{Cluster: h.Cluster, Time: h.Time}}
	w.archive = tar.NewWriter(io.MultiWriter(to, w.sum))
	h.Format = format
	if err := w.addJSON(headerEntry, h); err != nil {
		return nil, err
	}
	parts := bufio.NewWriterSize(&partWriter{backup: w}, statePartSize)
	if _, err := state.WriteTo(parts); err != nil {
		return nil, err
	}
	return w, parts.Flush()
}

// partWriter makes a part of the state from each write.
type partWriter struct {
	backup *Writer
	parts  int
}

func (p *partWriter) Write(data []byte) (int, error) {
	p.parts++
	return len(data), p.backup.add(fmt.Sprint(statePrefix, p.parts), data)
}

// AddFile adds a stored file. It fails if r has other bytes than those with the SHA-256.
func (w *Writer) AddFile(sum string, size int64, r io.Reader) error {
	if err := w.begin(filePrefix+sum, size); err != nil {
		return err
	}
	got := sha256.New()
	if _, err := io.CopyN(w.archive, io.TeeReader(r, got), size); err != nil {
		return fmt.Errorf("file %s: %w", sum, err)
	}
	if hexOf(got) != sum {
		return fmt.Errorf("file %s is damaged", sum)
	}
	w.summary.Files++
	w.summary.Bytes += size
	return nil
}

// CountMissing counts a file that should be in the backup, and is not.
func (w *Writer) CountMissing() { w.summary.Missing++ }

// KeepAlive writes an entry without meaning.
func (w *Writer) KeepAlive() error { return w.begin(waitEntry, 0) }

// Finish writes the end, without which readers refuse the backup.
func (w *Writer) Finish() error {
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
