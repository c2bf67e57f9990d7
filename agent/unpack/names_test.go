package unpack

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
)

// zipFrom makes an invented zip file of empty entries.
func zipFrom(t *testing.T, system uint16, extra []byte, names ...string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range names {
		_, err := w.CreateHeader(&zip.FileHeader{Name: name, NonUTF8: true, CreatorVersion: system << 8, Extra: extra})
		check(t, err)
	}
	check(t, w.Close())
	return b.Bytes()
}

func TestArchivesOfOtherSystems(t *testing.T) {
	const windows, unix = 0, 3
	const local, unicode = "\xa7\xa2.fits", "зв.fits"
	unicodeField := binary.LittleEndian.AppendUint32([]byte{0x75, 0x70, byte(5 + len(unicode)), 0, 1},
		crc32.ChecksumIEEE([]byte(local)))
	decomposed := zipFrom(t, unix, nil, "e\u0301.fits")

	for name, c := range map[string]struct {
		data    []byte
		compose bool
		want    string // empty: it is refused
		changes Changes
	}{
		"Finder": {
			zipFrom(t, unix, nil, "n/", "n/.DS_Store", "n/.keep", "n/a.fits", "__MACOSX/", "__MACOSX/n/._a.fits"),
			false, "n n/.keep n/a.fits", Changes{LeftOut: 3},
		},
		"tar of macOS":    {tarOf(t, file("./._n"), file("n/._a"), file("n/a")), false, "n n/a", Changes{LeftOut: 2}},
		"PowerShell":      {zipFrom(t, windows, nil, `n\`, `n\a.fits`, `n\empty\`), false, "n n/a.fits n/empty", Changes{}},
		"code page 437":   {zipFrom(t, windows, nil, "\x82toile"), false, "étoile", Changes{Guessed: "étoile"}},
		"UTF-8, no flag":  {zipFrom(t, windows, nil, "étoile"), false, "étoile", Changes{}},
		"Unicode field":   {zipFrom(t, windows, append(unicodeField, unicode...), local), false, unicode, Changes{}},
		"root in zip":     {zipFrom(t, unix, nil, "/", "a"), false, "a", Changes{}},
		"root in tar":     {tarOf(t, tar.Header{Name: "/"}, file("a")), false, "a", Changes{}},
		"composed":        {decomposed, true, "é.fits", Changes{Composed: 1}},
		"not composed":    {decomposed, false, "e\u0301.fits", Changes{}},
		"parent":          {data: zipFrom(t, windows, nil, `n\..\..\a`)},
		"absolute":        {data: zipFrom(t, windows, nil, `\a`)},
		"drive":           {data: zipFrom(t, windows, nil, `C:\a`)},
		"Unix, backslash": {data: zipFrom(t, unix, nil, `n\a`)},
	} {
		root, err := os.OpenRoot(t.TempDir())
		check(t, err)
		src := io.NewSectionReader(bytes.NewReader(c.data), 0, int64(len(c.data)))
		changes, err := Into(t.Context(), root, src, &Budget{MaxBytes: 100, Compose: c.compose})

		var paths []string
		check(t, errors.Join(fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
			paths = append(paths, path)
			return err
		}), root.Close()))
		got := strings.Join(paths[1:], " ")
		if got != c.want || changes != c.changes || errors.Is(err, ErrInvalid) != (c.want == "") {
			t.Errorf("%s: got %q, %+v, %v; want %q, %+v", name, got, changes, err, c.want, c.changes)
		}
	}
}
