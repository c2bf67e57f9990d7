package packages

import (
	"archive/tar"
	"archive/zip"
	"compress/bzip2"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// WalkConda calls visit for each entry that a conda package installs, until it returns an error or fs.SkipAll.
func WalkConda(path string, p Package, visit func(*tar.Header, io.Reader) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if !strings.HasSuffix(p.File, ".conda") {
		return walkTar(bzip2.NewReader(f), visit)
	}

	outer, err := zip.NewReader(f, p.Size)
	if err != nil {
		return err
	}
	names, _ := fs.Glob(outer, "pkg-*.tar.zst") // the pattern is valid
	if len(names) != 1 {
		return fmt.Errorf("%s is not a conda package", p.File)
	}
	packed, err := outer.Open(names[0])
	if err != nil {
		return err
	}
	defer packed.Close()
	inner, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
	if err != nil {
		return err
	}
	defer inner.Close()
	return walkTar(inner, visit)
}

func walkTar(r io.Reader, visit func(*tar.Header, io.Reader) error) error {
	for archive := tar.NewReader(r); ; {
		header, err := archive.Next()
		if err == nil && !strings.HasPrefix(header.Name, "info/") {
			err = visit(header, archive)
		}
		if err == io.EOF || err == fs.SkipAll {
			return nil
		} else if err != nil {
			return err
		}
	}
}
