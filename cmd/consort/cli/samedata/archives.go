package samedata

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

const zipStart = "PK\x03\x04"

func (s *source) isTar() bool {
	head := s.head(263)
	return len(head) == 263 && head[256] == 0 && string(head[257:262]) == "ustar"
}

// member is an entry of an archive. Its name is never used as a path.
type member struct {
	name  string
	about string // what counts besides the content
	open  func() (io.ReadCloser, error)
}

func aboutMember(mode fs.FileMode, text string) string {
	return fmt.Sprint(mode&(fs.ModeType|0o100), text)
}

// compareArchives compares the members by their own kinds. Their order, times and owners do not count.
func (c *comparer) compareArchives(x, y *source, list func(*source, *spool) ([]member, error)) (Result, error) {
	if c.depth == maxDepth {
		return Result{}, errTooLarge
	}
	c.depth++
	defer func() { c.depth-- }()

	both, err := c.newSpool()
	if err != nil {
		return Result{}, err
	}
	defer both.remove()

	a, err := list(x, both)
	if err != nil {
		return Result{}, err
	}
	b, err := list(y, both)
	if err != nil {
		return Result{}, err
	}
	return c.compareMembers(a, b)
}

func (c *comparer) compareMembers(a, b []member) (Result, error) {
	byName := func(p, q member) int { return strings.Compare(p.name, q.name) }
	slices.SortStableFunc(a, byName)
	slices.SortStableFunc(b, byName)

	const lonely = "only one archive has the file %.200s"
	result := remarks{"the timestamps or compression of the archived files"}.result()
	for i := range max(len(a), len(b)) {
		switch {
		case i == len(a):
			return different(lonely, b[i].name), nil
		case i == len(b):
			return different(lonely, a[i].name), nil
		case a[i].name != b[i].name:
			return different(lonely, min(a[i].name, b[i].name)), nil
		case a[i].about != b[i].about:
			return different("%.200s: the type, link target or comment differs", a[i].name), nil
		}

		got, err := c.compareMember(a[i], b[i])
		if err != nil {
			return Result{}, err
		}
		if got.Reason != "" {
			got.Reason = fmt.Sprintf("%.200s: %s", a[i].name, got.Reason)
			if got.Verdict == SameData && result.Verdict == SameData {
				result = got
			}
		}
		result.worsen(got)
	}
	return result, nil
}

func (c *comparer) compareMember(a, b member) (Result, error) {
	x, err := a.open()
	if err != nil {
		return Result{}, err
	}
	defer x.Close()

	y, err := b.open()
	if err != nil {
		return Result{}, err
	}
	defer y.Close()
	return c.compare(c.limited(x), c.limited(y))
}

func (c *comparer) countMember(m member) error {
	c.members++
	c.nameBytes += len(m.name) + len(m.about)
	if c.members > maxMembers || c.nameBytes > maxNameBytes {
		return errTooLarge
	}
	return nil
}

// directoryReader limits the directory of a zip file, which archive/zip keeps in memory.
type directoryReader struct {
	from   io.ReaderAt
	bytes  int
	isDone bool
}

func (d *directoryReader) ReadAt(p []byte, at int64) (int, error) {
	d.bytes += len(p)
	if !d.isDone && d.bytes > maxNameBytes {
		return 0, errTooLarge
	}
	return d.from.ReadAt(p, at)
}

func (c *comparer) listZip(s *source, to *spool) (all []member, _ error) {
	file, err := to.add(s)
	if err != nil {
		return nil, err
	}
	directory := &directoryReader{from: file}
	archive, err := zip.NewReader(directory, file.Size())
	if err != nil {
		return nil, err
	}
	directory.isDone = true
	if !isOneZip(file, archive) {
		return nil, unreadableError("the file has extra data outside the zip archive")
	}

	for _, f := range archive.File {
		m := member{f.Name, aboutMember(f.Mode(), f.Comment+archive.Comment), f.Open}
		if err := c.countMember(m); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// isOneZip reports whether an archive spans its file. Calling numpy.savez twice on an open file writes two archives.
func isOneZip(file *io.SectionReader, archive *zip.Reader) bool {
	var first [30]byte
	var last [22]byte
	_, _ = file.ReadAt(first[:], 0) // zeros do not match
	_, _ = file.ReadAt(last[:], file.Size()-int64(len(last)+len(archive.Comment)))

	nameSize := int64(binary.LittleEndian.Uint16(first[26:]))
	extraSize := int64(binary.LittleEndian.Uint16(first[28:]))
	isFirst := func(f *zip.File) bool {
		offset, err := f.DataOffset()
		return err == nil && offset == int64(len(first))+nameSize+extraSize
	}
	return bytes.HasPrefix(last[:], []byte("PK\x05\x06")) && slices.ContainsFunc(archive.File, isFirst)
}

func (c *comparer) listTar(s *source, to *spool) (all []member, _ error) {
	archive := tar.NewReader(s)
	for {
		h, err := archive.Next()
		if err == io.EOF {
			return all, checkPadding(s)
		}
		if err != nil {
			return nil, err
		}
		content, err := to.add(c.limited(archive))
		if err != nil {
			return nil, err
		}

		open := func() (io.ReadCloser, error) { return io.NopCloser(content), nil }
		m := member{strings.Clone(h.Name), aboutMember(h.FileInfo().Mode(), h.Linkname), open}
		if err := c.countMember(m); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
}

func checkPadding(s *source) error {
	for {
		b, err := s.ReadByte()
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case b != 0:
			return unreadableError("the file has data after the end of the tar archive")
		}
	}
}
