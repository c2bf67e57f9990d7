// Package unpack unpacks zip and tar files that users send. It creates only regular files and folders, only in the
// given folder, and only up to a limit. It does not restore owners, modes or times.
package unpack

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/text/unicode/norm"

	"consort/shared/siteapi"
)

var (
	// ErrInvalid means that no site unpacks the file: it is damaged, has an unknown format or is not safe.
	ErrInvalid = errors.New("cannot unpack the file")
	// ErrTooLarge means that the unpacked files exceed the caller's limit.
	ErrTooLarge = errors.New("the unpacked files are " + siteapi.TooLargeHere)
)

const (
	maxRatio = 100 // of unpacked to packed bytes
	// smallSize is the number of unpacked bytes up to which the ratio does not matter. Masks compress very well.
	smallSize = 64 << 20
	maxPath   = 1024 // bytes
	maxName   = 255  // bytes of one part of a path
	maxDepth  = 32   // parts of a path
	// maxZipIndex limits the list of entries of a zip file in bytes, because all of it is kept in memory.
	maxZipIndex = 32 << 20
	// smallZipIndex is the size of that list up to which several zip files are unpacked at the same time.
	smallZipIndex = 1 << 20
	// maxTarHeaders limits the bytes of a tar file that are not content.
	maxTarHeaders  = 400 << 20
	gzipHeaderSize = 10 // bytes
)

// maxEntries limits the number of files and folders. Tests lower it.
var maxEntries = 100_000

var errTooMany = fmt.Errorf("the inputs have more than %d files and folders", maxEntries)

// largeZip has a value while a zip file with a long list of entries is unpacked, for any job.
var largeZip = make(chan struct{}, 1)

// Budget limits all inputs of one job together.
type Budget struct {
	MaxBytes int64 // of the unpacked files
	// Compose joins letters and their accents in names (Unicode NFC). macOS stores them apart, but there a name as it is
	// typed finds the file.
	Compose bool
	// Room is called before a file is written, and may refuse it. Then nothing more is written, but Room is still told
	// the other files, so that the caller learns what all need. It may be nil.
	Room func(size int64) error

	mu               sync.Mutex
	bytes, overRatio int64 // so far
	entries          int
}

// Into unpacks src into the empty folder dst. The format is detected from the content. It fails with ErrInvalid,
// ErrTooLarge, or an error of the context, the disk or Room, and then leaves some files.
func Into(ctx context.Context, dst *os.Root, src *io.SectionReader, b *Budget) (Changes, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	u := &unpacker{
		dst: dst, isFolder: map[pathKey]bool{keyOf("."): true}, budget: b,
		left: b.MaxBytes - b.bytes, tooLarge: fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, b.MaxBytes),
	}
	if most := max(smallSize-b.overRatio, maxRatio*src.Size()); most < u.left {
		u.left, u.tooLarge = most, fmt.Errorf("the unpacked content is more than %d times as large as the packed file", maxRatio)
	}

	before := u.left
	err := u.unpack(&source{ctx: ctx, r: src, left: math.MaxInt64})
	b.bytes += before - u.left
	b.overRatio += max(0, before-u.left-maxRatio*src.Size())
	var disk *fs.PathError
	switch {
	case ctx.Err() != nil:
		return Changes{}, context.Cause(ctx)
	case err == nil && u.noRoom != nil:
		return u.changes, u.noRoom
	case err == nil, errors.Is(err, ErrTooLarge), errors.As(err, &disk):
		return u.changes, err
	}
	return Changes{}, fmt.Errorf("%w: %w", ErrInvalid, err)
}

// source reads the packed file until the context ends or a number of bytes was read.
type source struct {
	ctx  context.Context
	r    *io.SectionReader
	left int64
}

func (s *source) ReadAt(b []byte, offset int64) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	if s.left -= int64(len(b)); s.left < 0 {
		return 0, errors.New("its list of files is too long")
	}
	return s.r.ReadAt(b, offset)
}

// pathKey identifies a path with less memory than a long path needs.
type pathKey [sha256.Size]byte

func keyOf(name string) pathKey { return sha256.Sum256([]byte(name)) }

type unpacker struct {
	dst      *os.Root
	budget   *Budget
	isFolder map[pathKey]bool // for each path that was created
	left     int64            // bytes that may still be written
	tooLarge error            // when there are more
	noRoom   error            // the first one of Budget.Room
	changes  Changes
}

func (u *unpacker) unpack(src *source) error {
	r := bufio.NewReaderSize(io.NewSectionReader(src, 0, src.r.Size()), 64<<10)
	padded := io.MultiReader(r, bytes.NewReader(make([]byte, gzipHeaderSize))) // see isPadding
	start, err := r.Peek(10)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return err
	case bytes.HasPrefix(start, []byte("PK\x03\x04")), bytes.HasPrefix(start, []byte("PK\x05\x06")):
		return u.unpackZip(src)
	case bytes.HasPrefix(start, []byte("BZh")) && bytes.HasSuffix(start, []byte("1AY&SY")): // header and first block
		return u.unpackTar(bzip2.NewReader(padded))
	case bytes.HasPrefix(start, []byte("\x1f\x8b")):
		plain, err := gzip.NewReader(padded)
		if err != nil {
			return err
		}
		return u.unpackTar(plain)
	}
	return u.unpackTar(r)
}

func (u *unpacker) unpackZip(src *source) error {
	all, err := readZipIndex(src, smallZipIndex)
	if src.left < 0 {
		select {
		case largeZip <- struct{}{}:
			defer func() { <-largeZip }()
		case <-src.ctx.Done():
			return src.ctx.Err()
		}
		all, err = readZipIndex(src, maxZipIndex)
	}
	if err != nil {
		return err
	}
	if len(all.File) > maxEntries {
		return errTooMany
	}
	src.left = 2*src.r.Size() + maxZipIndex // more is read only if entries overlap

	for _, f := range all.File {
		if err := u.addZipEntry(f); err != nil {
			return fmt.Errorf("%.200q: %w", f.Name, err)
		}
	}
	return nil
}

func readZipIndex(src *source, limit int64) (*zip.Reader, error) {
	src.left = limit
	return zip.NewReader(src, src.r.Size())
}

func (u *unpacker) addZipEntry(f *zip.File) error {
	if f.Flags&1 != 0 {
		return errors.New("encrypted files are not supported")
	}
	name, isGuessed := zipName(f)
	if isGuessed && u.changes.Guessed == "" {
		u.changes.Guessed = name
	}
	header := f.FileHeader
	header.Name = name // a final "/" makes it a folder
	content, err := f.Open()
	if errors.Is(err, zip.ErrAlgorithm) {
		return fmt.Errorf("compression method %d is not supported (Windows uses 9, Deflate64, for large files); "+
			"pack the files with tar, or as a zip file with Deflate", f.Method)
	}
	if err != nil {
		return err
	}
	defer content.Close()
	return u.add(name, header.FileInfo(), content)
}

func (u *unpacker) unpackTar(r io.Reader) error {
	limited := &io.LimitedReader{R: r, N: u.left + maxTarHeaders}
	all := tar.NewReader(mustContinue{limited})
	for n := range maxEntries + 1 {
		h, err := all.Next()
		switch {
		case limited.N == 0:
			return u.tooLarge
		case errors.Is(err, io.EOF) && n == 0:
			return readRest(onlyZeros{}, limited) // other formats begin with zeros too
		case errors.Is(err, io.EOF):
			return readRest(io.Discard, limited)
		case err != nil && n == 0:
			return unknownFormat(err)
		case err != nil:
			return err
		}
		if err := u.addTarEntry(h, all); err != nil {
			return fmt.Errorf("%.200q: %w", h.Name, err)
		}
	}
	return errTooMany
}

func unknownFormat(err error) error {
	return fmt.Errorf("unknown format (%w); supported: zip, tar, tar.gz, tar.bz2", err)
}

// mustContinue fails at the end of its reader. A tar file ends with two blocks of zeros, but tar.Reader also accepts
// one that is cut between two entries.
type mustContinue struct{ r io.Reader }

func (m mustContinue) Read(b []byte) (int, error) {
	n, err := m.r.Read(b)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// onlyZeros is a writer that refuses other bytes.
type onlyZeros struct{}

func (onlyZeros) Write(b []byte) (int, error) {
	if len(bytes.TrimLeft(b, "\x00")) > 0 {
		return 0, unknownFormat(tar.ErrHeader)
	}
	return len(b), nil
}

// readRest reads what follows the end of a tar file, because the checksum of a compressed file is there.
func readRest(w io.Writer, r io.Reader) error {
	if _, err := io.Copy(w, r); !isPadding(err) {
		return err
	}
	return nil
}

// isPadding reports whether an error means that other bytes follow a complete compressed stream. Programs add zeros
// when they write to a pipe. Very few zeros would cause the error of a cut file, so unpack always adds some.
func isPadding(err error) bool {
	return errors.Is(err, gzip.ErrHeader) || errors.Is(err, bzip2.StructuralError("bad magic value in continuation file"))
}

var errIrregular = errors.New("only regular files and directories are allowed, not links, devices or pipes")

func (u *unpacker) addTarEntry(h *tar.Header, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeXGlobalHeader: // git archive writes one
		return nil
	case tar.TypeReg, tar.TypeGNUSparse, tar.TypeDir:
		return u.add(h.Name, h.FileInfo(), content)
	}
	return errIrregular
}

// add creates one entry. The readers of both formats fail if the content is longer than info says.
func (u *unpacker) add(name string, info fs.FileInfo, content io.Reader) error {
	if name == "/" && info.IsDir() { // some programs list the folder that they have packed
		return nil
	}
	if u.budget.Compose && !norm.NFC.IsNormalString(name) {
		name = norm.NFC.String(name)
		u.changes.Composed++
	}
	if err := checkPath(name); err != nil {
		return err
	}
	name = path.Clean(name)
	switch {
	case isMacMetadata(name, info.IsDir()):
		u.changes.LeftOut++
		return nil
	case info.IsDir():
		return u.addFolder(name)
	case !info.Mode().IsRegular():
		return errIrregular
	case info.Size() < 0 || info.Size() > u.left:
		return u.tooLarge
	}
	u.left -= info.Size()

	if err := u.reserve(name, false); err != nil {
		return err
	}
	if u.budget.Room != nil {
		u.noRoom = cmp.Or(u.noRoom, u.budget.Room(info.Size()))
	}
	if u.noRoom != nil {
		return nil
	}
	f, err := u.dst.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return err
	}
	_, err = io.Copy(struct{ io.Writer }{f}, content) // only errors of Write may look like errors of the disk
	return errors.Join(err, f.Close())
}

func (u *unpacker) addFolder(name string) error {
	if u.isFolder[keyOf(name)] {
		return nil
	}
	if err := u.reserve(name, true); err != nil {
		return err
	}
	return u.dst.Mkdir(name, 0o700)
}

// reserve counts a new path, and creates the folders above it.
func (u *unpacker) reserve(name string, isFolder bool) error {
	if _, exists := u.isFolder[keyOf(name)]; exists {
		return errors.New("the name is used twice")
	}
	if u.budget.entries++; u.budget.entries > maxEntries {
		return errTooMany
	}
	u.isFolder[keyOf(name)] = isFolder
	return u.addFolder(path.Dir(name))
}

func checkPath(name string) error {
	parts := strings.Split(name, "/")
	switch {
	case path.IsAbs(name) || slices.Contains(parts, ".."):
		return errors.New(`a path must not begin with "/" or contain ".."`)
	case strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == '\\' }):
		return errors.New("a path must not contain a backslash or a control character")
	case len(name) > maxPath || len(parts) > maxDepth ||
		slices.ContainsFunc(parts, func(part string) bool { return len(part) > maxName }):
		return fmt.Errorf("the path is too long; the limits are %d bytes, %d components, and %d bytes for each "+
			"component",
			maxPath, maxDepth, maxName)
	}
	return nil
}
