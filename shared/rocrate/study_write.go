package rocrate

import (
	"archive/zip"
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"
)

// contents is what a crate has.
type contents struct {
	hasPlace  func(place string) bool
	byHash    map[string]string // the first place of each content
	documents []file            // tables and records
}

func (c *contents) add(item Item) {
	if c.byHash[item.SHA256] == "" {
		c.byHash[item.SHA256] = item.Place
	}
}

// StudyWriter writes the crate of a Study. Add its items in their order, those of the codes first.
type StudyWriter struct {
	*Study
	contents
	zip    *zip.Writer
	places map[string]bool
	buffer []byte
	time   time.Time

	figures    []*pageFigure
	figuresErr error // Close reports it
}

// NewWriter begins a zip file.
func (s *Study) NewWriter(to io.Writer) *StudyWriter {
	w := &StudyWriter{Study: s, zip: zip.NewWriter(to), places: map[string]bool{}, buffer: make([]byte, 64<<10), time: s.ended()}
	w.byHash, w.hasPlace = map[string]string{}, func(place string) bool { return w.places[place] }
	w.figures, w.figuresErr = s.findFigures()
	return w
}

// ended returns when the last subject was made.
func (s *Study) ended() time.Time {
	last := s.Steps[len(s.Steps)-1].Ended
	for _, subject := range s.Subjects {
		if t := s.Steps[subject.Step].Ended; t.After(last) {
			last = t
		}
	}
	return last
}

// Add reads the bytes of an item. They are not compressed, because most data are already.
func (w *StudyWriter) Add(item Item, from io.Reader) error {
	entry, err := w.zip.CreateHeader(&zip.FileHeader{Name: item.Place, Modified: w.time})
	if err != nil {
		return err
	}
	w.places[item.Place] = true
	w.add(item)

	i := slices.IndexFunc(w.figures, func(f *pageFigure) bool { return f.item.Place == item.Place })
	if i < 0 {
		return copyChecked(entry, from, item, w.buffer)
	}
	figure := &figureWriter{pageFigure: w.figures[i]}
	err = copyChecked(io.MultiWriter(entry, figure), from, item, w.buffer)
	figure.show(figure.start)
	return err
}

func copyChecked(to io.Writer, from io.Reader, item Item, buffer []byte) error {
	c := &hashingWriter{out: to, sum: sha256.New()}
	if _, err := io.CopyBuffer(c, io.LimitReader(from, item.Size), buffer); err != nil {
		return fmt.Errorf("%s: %w", item.Place, err)
	}
	if c.size != item.Size || c.sha256() != item.SHA256 {
		return fmt.Errorf("the file %s does not have the SHA-256 that the record states", item.Place)
	}
	return nil
}

// AddDocument adds a table, in the order of the steps.
func (w *StudyWriter) AddDocument(place string, write func(io.Writer) error) error {
	written, err := w.compress(place, write)
	w.places[place] = true
	w.documents = append(w.documents, written)
	return err
}

func (w *StudyWriter) compress(place string, write func(io.Writer) error) (file, error) {
	entry, err := w.zip.CreateHeader(&zip.FileHeader{Name: place, Method: zip.Deflate, Modified: w.time})
	if err != nil {
		return file{}, err
	}
	return describeDocument(place, entry, write)
}

func describeDocument(place string, to io.Writer, write func(io.Writer) error) (file, error) {
	c := &hashingWriter{out: to, sum: sha256.New()}
	out := bufio.NewWriter(c)
	err := write(out)
	if err == nil {
		err = out.Flush()
	}
	return file{id: relative(place), name: place, sha256: c.sha256(), size: &c.size}, err
}

func copyOf(open func() (io.ReadCloser, error)) func(io.Writer) error {
	return func(to io.Writer) error {
		from, err := open()
		if err != nil {
			return err
		}
		defer from.Close()
		_, err = io.Copy(to, from)
		return err
	}
}

// Close adds the records, the metadata and the page.
func (w *StudyWriter) Close() error {
	if w.figuresErr != nil {
		return w.figuresErr
	}
	for step := range w.Steps {
		if err := w.AddDocument(w.jobsFile(step), copyOf(func() (io.ReadCloser, error) { return w.lines(step) })); err != nil {
			return err
		}
	}

	page, err := w.compress(pageFile, w.writePage)
	if err != nil {
		return err
	}
	w.PageSHA256 = page.sha256

	if err := w.AddDocument(studyFile, func(to io.Writer) error { return json.NewEncoder(to).Encode(w.Study) }); err != nil {
		return err
	}
	if err := w.AddDocument(metadataFile, func(to io.Writer) error { return w.writeMetadata(to, &w.contents) }); err != nil {
		return err
	}
	return w.zip.Close()
}
