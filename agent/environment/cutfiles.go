package environment

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/packages"
)

// micromamba 2.9 ignores errors when it writes its records, scripts, and the files into which it puts the environment's
// path. A disk that is full for a moment leaves them cut, at the end of a block.
const smallestBlock = 1024

// condaRecord is a file in conda-meta.
type condaRecord struct {
	Data struct{ Paths []condaPath } `json:"paths_data"`
}

type condaPath struct {
	Path    string `json:"_path"`
	Type    string `json:"path_type"`
	Size    int64  `json:"size_in_bytes"` // in the package
	Packed  string `json:"sha256"`
	Written string `json:"sha256_in_prefix"`
}

func (p condaPath) isScript() bool { return strings.HasSuffix(p.Type, "entry_point") }

// hasPrefix reports whether micromamba has put the environment's path into a file.
func (p condaPath) hasPrefix() bool {
	return p.isScript() || p.Type == "hardlink" && p.Packed != p.Written
}

// checkWhole returns a Failure if a file of the conda packages is cut. Otherwise it returns the files that have the
// environment's path in them.
func (r *Request) checkWhole(ctx context.Context, in *Installation) (withPrefix []string, _ error) {
	dir := r.dir(in.workshop())
	cut := func(path string) error {
		return r.failure(in, fmt.Sprintf("%.200q is missing or truncated; the disk may have been full", path))
	}
	for _, p := range r.Environment.Packages {
		if p.Kind != packages.Conda {
			continue
		}
		var record condaRecord
		name := "conda-meta/" + strings.TrimSuffix(strings.TrimSuffix(p.File, ".conda"), ".tar.bz2") + ".json"
		err := readInstalled(dir, name, func(f io.Reader) error {
			return json.NewDecoder(io.LimitReader(f, 64<<20)).Decode(&record)
		})
		if err != nil {
			return nil, cut(name)
		}
		for _, file := range record.Data.Paths {
			isCut, err := r.isCut(ctx, dir, p, file)
			if err != nil {
				return nil, err
			}
			if isCut {
				return nil, cut(file.Path)
			}
			if file.hasPrefix() {
				withPrefix = append(withPrefix, file.Path)
			}
		}
	}
	return withPrefix, nil
}

func readInstalled(dir, name string, read func(io.Reader) error) error {
	f, _, err := jobfile.Open(dir, filepath.Join(Prefix(dir), name))
	if err != nil {
		return err
	}
	defer f.Close()
	return read(f)
}

// isCut reads the package only for a file whose size is suspect. With another path in it, a program keeps its size, and
// a text keeps its lines.
func (r *Request) isCut(ctx context.Context, dir string, p packages.Package, file condaPath) (bool, error) {
	if !file.hasPrefix() {
		return false, nil
	}
	isScript := file.isScript()
	info, err := os.Lstat(filepath.Join(Prefix(dir), file.Path))
	if err != nil || isScript || info.Size() >= file.Size || info.Size()%smallestBlock != 0 {
		return isScript && (err != nil || info.Size() == 0), nil
	}
	var written, packed textShape
	if err := readInstalled(dir, file.Path, written.read); err != nil || written.sha256 != file.Written {
		return false, nil // a later package has replaced it
	}
	if info.Size() == 0 {
		return true, nil
	}

	archive := filepath.Join(dir, "package-"+rand.Text())
	defer os.Remove(archive)
	if err := create(dir, archive, 0o400, func(f *os.File) error { return r.Fetch(ctx, p, f) }); err != nil {
		return false, err
	}
	err = packages.WalkConda(archive, p, func(h *tar.Header, content io.Reader) (err error) {
		if h.Size == file.Size && packed.sha256 != file.Packed && path.Base(h.Name) == path.Base(file.Path) {
			err = packed.read(content)
		}
		return err
	})
	return err != nil || packed.isBinary || written.lines < packed.lines, nil
}

// textShape describes the content of a file.
type textShape struct {
	sha256   string
	lines    int
	isBinary bool
}

func (s *textShape) read(r io.Reader) error {
	*s = textShape{}
	h := sha256.New()
	_, err := io.Copy(io.MultiWriter(s, h), r)
	s.sha256 = hex.EncodeToString(h.Sum(nil))
	return err
}

func (s *textShape) Write(p []byte) (int, error) {
	s.lines, s.isBinary = s.lines+bytes.Count(p, []byte("\n")), s.isBinary || bytes.IndexByte(p, 0) >= 0
	return len(p), nil
}
