package environment

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/klauspost/compress/zstd"

	"consort/shared/packages"
)

func TestCutFileIsFound(t *testing.T) {
	line := strings.Repeat("x", smallestBlock-1) + "\n"
	for _, c := range []struct {
		packed, written string
		isCut           bool
	}{
		{"/placeholder\n", "/env\n", false}, {"/placeholder" + line, line, false},
		{"/placeholder\n", "", true}, {line + line, line, true}, {line + "\x00", line, true},
	} {
		var archive bytes.Buffer
		outer := zip.NewWriter(&archive)
		entry, _ := outer.Create("pkg-a.tar.zst")
		packer, _ := zstd.NewWriter(entry)
		inner := tar.NewWriter(packer)
		record := fmt.Appendf(nil, `{"paths_data": {"paths": [{"_path": "file", "path_type": "hardlink", "size_in_bytes": %d,
			"sha256": "%x", "sha256_in_prefix": "%x"}]}}`, len(c.packed), sha256.Sum256([]byte(c.packed)), sha256.Sum256([]byte(c.written)))
		r := Request{Folder: Folder{t.TempDir(), t.TempDir()}, Fetch: func(_ context.Context, _ packages.Package, w io.Writer) error {
			_, err := archive.WriteTo(w)
			return err
		}}
		if err := errors.Join(inner.AddFS(fstest.MapFS{"file": {Data: []byte(c.packed)}}), inner.Close(), packer.Close(), outer.Close(),
			os.CopyFS(Prefix(r.dir("a")), fstest.MapFS{"file": {Data: []byte(c.written)}, "conda-meta/a.json": {Data: record}})); err != nil {
			t.Fatal(err)
		}
		r.Environment = &packages.Environment{Packages: []packages.Package{{Kind: packages.Conda, File: "a.conda", Size: int64(archive.Len())}}}
		if _, err := r.checkWhole(t.Context(), &Installation{Name: "a"}); (err != nil) != c.isCut {
			t.Errorf("%d of %d bytes: got %v, want that it is cut: %t", len(c.written), len(c.packed), err, c.isCut)
		}
	}
}
