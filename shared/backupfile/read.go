package backupfile

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
)

const maxJSON = 1 << 20

var (
	// ErrDamaged means that a backup is not as it was written, or that its writer did not finish it.
	ErrDamaged = errors.New("the backup is incomplete or damaged")

	errNoBackup = errors.New(`this file was not written by "consort cluster backup"`)
)

// Reader reads a backup: first State, then Files. Nothing that it returns is checked before Files has succeeded.
type Reader struct {
	Header  Header
	archive *tar.Reader
	sum     hash.Hash
	entry   *tar.Header // the current one
}

// NewReader reads the header of a backup.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{sum: sha256.New()}
	r.archive = tar.NewReader(io.TeeReader(from, r.sum))
	err := r.next()
	if err == nil {
		err = r.readJSON(headerEntry, &r.Header)
	}
	switch {
	case errors.Is(err, ErrDamaged) && r.Header.Format == 0:
		return nil, errNoBackup
	case err == nil && r.Header.Format != FormatWhole && r.Header.Format != FormatListed:
		return nil, fmt.Errorf("the backup has format %d, and this program reads only up to %d; use consort %.100q",
			r.Header.Format, FormatListed, r.Header.Version)
	}
	return r, err
}

// Check reads a whole backup, and returns its summary if it is intact.
func Check(from io.Reader) (Summary, error) {
	r, err := NewReader(from)
	if err != nil {
		return Summary{}, err
	}
	return r.Files(func(string, int64, io.Reader) error { return nil })
}

// State returns the snapshot of the state.
func (r *Reader) State() io.Reader { return stateReader{r} }

type stateReader struct{ *Reader }

func (r stateReader) Read(p []byte) (int, error) {
	for strings.HasPrefix(r.entry.Name, statePrefix) {
		n, err := r.archive.Read(p)
		if err == io.EOF {
			err = r.next()
		}
		if n > 0 || err != nil || len(p) == 0 {
			return n, classify(err)
		}
	}
	return 0, io.EOF
}

// Files calls save for each stored file. Then it checks the checksum of the whole backup.
func (r *Reader) Files(save func(sum string, size int64, content io.Reader) error) (Summary, error) {
	return r.readRest(save, func(File) error {
		return errors.New("this backup only lists the stored files, and " +
			"does not contain them")
	})
}

// ListedFiles is Files for a backup of FormatListed.
func (r *Reader) ListedFiles(use func(File) error) (Summary, error) {
	return r.readRest(func(string, int64, io.Reader) error {
		return fmt.Errorf("%w: it contains a file, although "+
			"it should only list files", ErrDamaged)
	}, use)
}

func (r *Reader) readRest(save func(string, int64, io.Reader) error, listed func(File) error) (s Summary, err error) {
	for err == nil && r.entry.Name != summaryEntry {
		if sum, isFile := strings.CutPrefix(r.entry.Name, filePrefix); isFile {
			err = classify(save(sum, r.entry.Size, r.archive))
		} else if strings.HasPrefix(r.entry.Name, listPrefix) {
			err = classify(ReadList(r.archive, listed))
		}
		if err == nil {
			err = r.next()
		}
	}
	if err == nil {
		err = r.readJSON(summaryEntry, &s)
	}
	if err != nil {
		return s, err
	}

	want := hexOf(r.sum)
	got, err := r.readAll(sumEntry)
	if err == nil && string(got) != want {
		err = fmt.Errorf("%w: its checksum is wrong", ErrDamaged)
	}
	return s, err
}

// next goes to the next entry, which must exist.
func (r *Reader) next() error {
	for {
		entry, err := r.archive.Next()
		if err != nil {
			return classify(err)
		}
		if entry.Name != waitEntry {
			r.entry = entry
			return nil
		}
	}
}

// readJSON reads the current entry and goes to the next one.
func (r *Reader) readJSON(name string, into any) error {
	data, err := r.readAll(name)
	if err != nil {
		return err
	}
	if json.Unmarshal(data, into) != nil {
		return fmt.Errorf("%w: %s is malformed", ErrDamaged, name)
	}
	return r.next()
}

func (r *Reader) readAll(name string) ([]byte, error) {
	if r.entry.Name != name || r.entry.Size > maxJSON {
		return nil, fmt.Errorf("%w: %s is missing", ErrDamaged, name)
	}
	data, err := io.ReadAll(r.archive)
	return data, classify(err)
}

// classify turns the errors of package tar into ErrDamaged.
func classify(err error) error {
	switch {
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: its end is missing", ErrDamaged)
	case errors.Is(err, tar.ErrHeader):
		return fmt.Errorf("%w: %v", ErrDamaged, err)
	}
	return err
}
