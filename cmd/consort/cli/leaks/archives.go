package leaks

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
)

const (
	maxDepth    = 5
	maxUnpacked = 8 << 30 // for all archives in one file
	headSize    = 512
	tarMagicAt  = 257
)

var (
	errTooDeep  = errors.New("archives are nested too deeply")
	errTooLarge = fmt.Errorf("more than %d GiB to unpack", maxUnpacked>>30)
	errFormat   = errors.New("unsupported compression")

	// xz, zstd, 7z, rar, lz4 and compress
	otherFormats = []string{"\xfd7zXZ\x00", "\x28\xb5\x2f\xfd", "7z\xbc\xaf", "Rar!\x1a", "\x04\x22\x4d\x18", "\x1f\x9d\x90"}
)

// A place is the scanned file, or a file within it.
type place struct {
	name   string
	member string
	depth  int
}

func (p place) inside(name string) place {
	return place{name: name, member: path.Join(p.member, name), depth: p.depth + 1}
}

func (p place) decompressed() place {
	p.name = strings.TrimSuffix(p.name, path.Ext(p.name))
	p.depth++
	return p
}

func (s *scan) file(at place, r io.Reader) {
	content := bufio.NewReader(&errorKeeper{r: r})
	head, _ := content.Peek(headSize) // the next read repeats an error
	whole := wholeFile(at.name, string(head))
	s.label(at, at.name)
	if at.member != "" && s.excludes != nil && s.excludes(at.member) {
		s.add(Finding{What: excludedFile, Member: at.member})
	}

	before := len(s.found)
	if err := s.content(at, string(head), content); err != nil {
		s.notSearched(at, err)
	}

	hasSecret := slices.ContainsFunc(s.found[before:], func(f Finding) bool { return f.IsSecret })
	if whole != "" && !hasSecret {
		s.add(Finding{What: whole, IsSecret: true, Member: at.member})
	}
}

func (s *scan) notSearched(at place, reason error) {
	s.add(Finding{What: fmt.Sprintf("data that could not be searched (%v)", reason), Member: at.member})
}

func (s *scan) content(at place, head string, r io.Reader) error {
	beginsWith := func(magic string) bool { return strings.HasPrefix(head, magic) }

	switch {
	case at.depth > maxDepth:
		return errTooDeep
	case beginsWith("\x1f\x8b\x08"):
		return s.gzip(at, r)
	case beginsWith("BZh") && strings.Contains(head, "1AY&SY"):
		s.file(at.decompressed(), limited{bzip2.NewReader(r), s})
		return nil
	case beginsWith("PK\x03\x04"):
		return s.zip(at, r)
	case len(head) == headSize && strings.HasPrefix(head[tarMagicAt:], "ustar"):
		return s.tar(at, r)
	case slices.ContainsFunc(otherFormats, beginsWith):
		return errFormat
	}
	return s.text(at, r)
}

func (s *scan) gzip(at place, r io.Reader) error {
	content, err := gzip.NewReader(r)
	if err != nil {
		return err
	}

	s.label(at, content.Name)
	s.file(at.decompressed(), limited{content, s})
	return nil
}

func (s *scan) tar(at place, r io.Reader) error {
	archive := tar.NewReader(r)
	for s.unpackable > 0 {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return s.text(at, r) // another archive may have been appended
		}
		if err != nil {
			return err
		}

		s.label(at.inside(header.Name), header.Linkname)
		s.file(at.inside(header.Name), limited{archive, s})
	}
	return errTooLarge
}

// zip needs a temporary file, because the list of members is at the archive's end.
func (s *scan) zip(at place, r io.Reader) error {
	spool, err := os.CreateTemp("", "consort-zip-")
	if err != nil {
		return err
	}
	defer os.Remove(spool.Name())
	defer spool.Close()

	size, err := io.Copy(spool, limited{r, s})
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(spool, size)
	if err != nil {
		return err
	}

	s.label(at, archive.Comment)
	for _, member := range archive.File {
		content, err := member.Open()
		if err != nil {
			s.notSearched(at.inside(member.Name), err)
			continue
		}
		s.file(at.inside(member.Name), limited{content, s})
		content.Close()
	}
	return nil
}

// limited charges what it reads to the limit of a scan.
type limited struct {
	r    io.Reader
	scan *scan
}

func (l limited) Read(p []byte) (int, error) {
	if l.scan.unpackable <= 0 {
		return 0, errTooLarge
	}

	n, err := l.r.Read(p)
	l.scan.unpackable -= int64(n)
	return n, err
}
