package unpack

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// tarBzip2 has the file a/b. Go cannot write this format.
const tarBzip2 = "QlpoOTFBWSZTWfB/kMwAAG17gMmAAADAAN0AAAJwAB5ACAggAFQygAADQIpEDTRoaB9zQkiHuCIlb20LVpmgkBBe0x" +
	"nAnUkLnC+qKc857uqInB6RJA+LuSKcKEh4P8hmAA=="

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func file(name string) tar.Header { return tar.Header{Name: name, Size: 3, Mode: 0o4777} }

func tarOf(t testing.TB, headers ...tar.Header) []byte {
	return append(entriesOf(t, headers...), make([]byte, 1024)...)
}

// entriesOf makes a tar file without the blocks at its end. A file has at most 3 bytes, whatever its header says.
func entriesOf(t testing.TB, headers ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		check(t, w.WriteHeader(&h))
		_, err := w.Write([]byte("xxx")[:min(3, h.Size)])
		check(t, err)
	}
	return append(b.Bytes(), make([]byte, -b.Len()&511)...)
}

func zipOf(t testing.TB, name string, mode fs.FileMode) []byte {
	var b bytes.Buffer
	w, h := zip.NewWriter(&b), &zip.FileHeader{Name: name}
	h.SetMode(mode)
	f, err := w.CreateHeader(h)
	check(t, err)
	_, err = io.WriteString(f, "xxx")
	check(t, errors.Join(err, w.Close()))
	return b.Bytes()
}

func gzipOf(t testing.TB, data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	check(t, errors.Join(err, w.Close()))
	return b.Bytes()
}

// run unpacks data and lists the files. Also after an error, they must be plain, in the folder and within the limit.
func run(ctx context.Context, t *testing.T, data []byte, most int64) (list string, result error) {
	t.Helper()
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, "in"), 0o700))
	root, err := os.OpenRoot(filepath.Join(dir, "in"))
	check(t, err)
	defer root.Close()
	_, result = Into(ctx, root, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), &Budget{MaxBytes: most})

	check(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		name, isInside := strings.CutPrefix(path, root.Name()+"/")
		if most -= info.Size(); !isInside || most < 0 || info.Mode()&^0o444 != 0 {
			return fmt.Errorf("%s has the mode %v and %d bytes", path, info.Mode(), info.Size())
		}
		content, err := os.ReadFile(path)
		list += name + "=" + string(content)
		return err
	}))
	return list, result
}

func validFiles(t testing.TB) map[string][]byte {
	plain := tarOf(t, tar.Header{Typeflag: tar.TypeXGlobalHeader}, tar.Header{Name: "./"}, file("./a/b"),
		tar.Header{Name: "a/"})
	bz, err := base64.StdEncoding.DecodeString(tarBzip2)
	check(t, err)
	return map[string][]byte{"tar": plain, "gzip": gzipOf(t, plain), "bzip2": bz, "zip": zipOf(t, "a/b", 0o777)}
}

func TestFormats(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, data := range validFiles(t) {
		if list, err := run(t.Context(), t, data, 3); list != "a/b=xxx" || err != nil {
			t.Errorf("%s: %q, %v", name, list, err)
		}
		if _, err := run(t.Context(), t, data, 2); !errors.Is(err, ErrTooLarge) || errors.Is(err, ErrInvalid) {
			t.Errorf("%s over the limit: %v", name, err)
		}
		if list, err := run(cancelled, t, data, 3); list != "" || !errors.Is(err, context.Canceled) {
			t.Errorf("%s cancelled: %q, %v", name, list, err)
		}
	}
}

// TestPadding: tar fills its last block with zeros when it writes to a pipe, also after compression.
func TestPadding(t *testing.T) {
	for name, data := range validFiles(t) {
		for _, zeros := range []int{1, 9, 10000} {
			if list, err := run(t.Context(), t, append(data, make([]byte, zeros)...), 3); list != "a/b=xxx" || err != nil {
				t.Errorf("%s with %d zeros: %q, %v", name, zeros, list, err)
			}
		}
		if _, err := run(t.Context(), t, data[:len(data)-6], 3); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s without its end: %v", name, err)
		}
	}
	if list, err := run(t.Context(), t, gzipOf(t, make([]byte, 10240)), 3); list != "" || err != nil {
		t.Errorf("an empty tar file: %q, %v", list, err)
	}
}

// TestNameLikeHeader: a plain tar file begins with the name of its first file.
func TestNameLikeHeader(t *testing.T) {
	if list, err := run(t.Context(), t, tarOf(t, file("BZh9.fits")), 3); list != "BZh9.fits=xxx" || err != nil {
		t.Errorf("%q, %v", list, err)
	}
}

func TestRefusals(t *testing.T) {
	defer func(n int) { maxEntries = n }(maxEntries)
	maxEntries = 5

	special := func(kind byte) []byte { return tarOf(t, tar.Header{Name: "a", Typeflag: kind, Linkname: "/etc"}) }
	badSum := gzipOf(t, append(tarOf(t, file("a")), make([]byte, 10240)...))
	badSum[len(badSum)-5]++
	for words, files := range map[string][][]byte{
		`contain ".."`: {tarOf(t, file("../a")), tarOf(t, file("/a")), zipOf(t, "a/../../b", 0)},
		"backslash":    {zipOf(t, `..\a`, 0), zipOf(t, "a\x00", 0), zipOf(t, "a\nb", 0)},
		"too long":     {zipOf(t, strings.Repeat("a/", 40)+"a", 0), zipOf(t, strings.Repeat("a", 256), 0)},
		"not links": {
			special(tar.TypeSymlink), special(tar.TypeLink), special(tar.TypeChar), special(tar.TypeBlock),
			special(tar.TypeFifo), zipOf(t, "a", fs.ModeSymlink), zipOf(t, "a", fs.ModeDevice),
		},
		"used twice":        {tarOf(t, file("a"), file("./a")), tarOf(t, file("a"), file("a/b")), zipOf(t, "", 0)},
		"100 times":         {gzipOf(t, tarOf(t, file("a"), tar.Header{Name: "b", Size: smallSize}))},
		"files and folders": {bytes.Repeat(entriesOf(t, tar.Header{Name: "a/"}), 6), zipOf(t, "a/b/c/d/e/f", 0)},
		"unknown format":    {nil, []byte("text"), gzipOf(t, []byte("text")), append(make([]byte, 32768), "CD001"...)},
		"checksum":          {badSum, bytes.Replace(zipOf(t, "a", 0), []byte("xxx"), []byte("xyx"), 1)},
		"unexpected EOF": {
			entriesOf(t, tar.Header{Name: "a", Size: 1000}), entriesOf(t, file("a")), entriesOf(t, file("a"))[:600],
		},
	} {
		for i, data := range files {
			if _, err := run(t.Context(), t, data, 1<<40); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), words) {
				t.Errorf("%s, file %d: %v", words, i, err)
			}
		}
	}
}

func TestInputsShareTheLimits(t *testing.T) {
	data := zipOf(t, "a", 0)
	for want, b := range map[error]*Budget{ErrTooLarge: {MaxBytes: 5}, errTooMany: {MaxBytes: 9, entries: maxEntries - 1}} {
		for _, want := range []error{nil, want} {
			root, err := os.OpenRoot(t.TempDir())
			check(t, err)
			defer root.Close()
			_, err = Into(t.Context(), root, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), b)
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	}
}

// watchedFile calls a function before each read.
type watchedFile struct {
	*bytes.Reader
	before func()
}

func (f watchedFile) ReadAt(b []byte, offset int64) (int, error) {
	f.before()
	return f.Reader.ReadAt(b, offset)
}

// TestMemoryOfLongNames: the names in a tar file are not kept, and a zip file with many of them is unpacked alone.
func TestMemoryOfLongNames(t *testing.T) {
	const files, length = 2000, 1000
	var zipped bytes.Buffer
	var headers []tar.Header
	w := zip.NewWriter(&zipped)
	for i := range files {
		name := strings.Repeat(strings.Repeat("a", length/4-1)+"/", 4) + fmt.Sprint(i)
		headers = append(headers, tar.Header{Name: name})
		_, err := w.CreateHeader(&zip.FileHeader{Name: name})
		check(t, err)
	}
	check(t, w.Close())
	watch := func(data []byte, before func()) {
		root, err := os.OpenRoot(t.TempDir())
		check(t, err)
		defer root.Close()
		src := io.NewSectionReader(watchedFile{bytes.NewReader(data), before}, 0, int64(len(data)))
		_, err = Into(t.Context(), root, src, &Budget{MaxBytes: 1})
		check(t, err)
	}

	var used []int64
	watch(tarOf(t, headers...), func() {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		used = append(used, int64(m.HeapAlloc))
	})
	if growth := used[len(used)-1] - used[0]; growth > files*length/2 {
		t.Errorf("the names need %d bytes", growth)
	}

	isAlone := false
	watch(zipped.Bytes(), func() { isAlone = len(largeZip) == 1 })
	if !isAlone || len(largeZip) != 0 {
		t.Errorf("alone: %v; %d large files afterwards", isAlone, len(largeZip))
	}
}

func FuzzInto(f *testing.F) {
	for _, data := range validFiles(f) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, err := run(t.Context(), t, data, 1000)
		if err != nil && !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrTooLarge) {
			t.Errorf("a file causes an error of the site: %v", err)
		}
	})
}
