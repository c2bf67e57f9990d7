package solve

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/packages"
)

// build makes a wheel from a folder, a source archive or a repository.
func (p *Project) build(ctx context.Context, e *packages.Environment, source string) (pkg packages.Package, err error) {
	if err := p.openTools(ctx, e); err != nil {
		return pkg, err
	}
	dir, err := p.scratch()
	if err != nil {
		return pkg, err
	}
	defer os.RemoveAll(dir)

	// setuptools would take old and deleted modules from the folder "build" of an earlier run.
	settings := filepath.Join(dir, "setup.cfg")
	env, text := []string{"DIST_EXTRA_CONFIG=" + settings}, "[build]\nbuild_base = "+filepath.Join(dir, "build")
	if err := os.WriteFile(settings, []byte(strings.ReplaceAll(text, "%", "%%")), 0o600); err != nil {
		return pkg, err
	}

	name := filepath.Base(source)
	p.notef("Building a wheel from %s.", name)
	if repository.MatchString(source) {
		_, err = p.run(ctx, env, p.tools.python, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", dir, source)
	} else {
		_, err = p.uv(ctx, env, "build", "--wheel", "--out-dir", dir, source)
	}
	if err != nil {
		lines := strings.Split(err.Error(), "\n")
		return pkg, fmt.Errorf("%s cannot be built. If it has compiled code, %s. The build ended with:\n%s",
			name, compiledAdvice, strings.Join(lines[max(0, len(lines)-20):], "\n"))
	}
	built, _ := fs.Glob(os.DirFS(dir), "*-none-any.whl") // the pattern is valid
	if len(built) != 1 {
		return pkg, fmt.Errorf("%s has compiled code, which would fit only this machine, and not %s; %s",
			name, pythonOf(e), compiledAdvice)
	}
	pkg.File, pkg.Channel = built[0], fromLocal
	plain, err := repack(filepath.Join(dir, pkg.File))
	if err == nil {
		err = p.Keep(&pkg, plain)
	}
	if err != nil {
		return pkg, err
	}
	return p.asWheel(ctx, e, pkg)
}

// repack removes from a wheel what differs between machines, so that a colleague builds the same bytes: dates, the umask,
// and the work of the compressor.
func repack(wheel string) (io.Reader, error) {
	r, err := zip.OpenReader(wheel)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var plain bytes.Buffer
	w := zip.NewWriter(&plain)
	for _, f := range r.File {
		if f.Mode().IsDir() {
			continue
		}
		size := f.UncompressedSize64 // uv needs it before the content
		header := &zip.FileHeader{Name: f.Name, CRC32: f.CRC32, CompressedSize64: size, UncompressedSize64: size}
		header.Flags = f.Flags & nameIsUTF8
		header.SetMode(0o644 | f.Mode()&0o100)
		data, err := fs.ReadFile(r, f.Name)
		entry, headerErr := w.CreateRaw(header)
		if err := errors.Join(err, headerErr); err != nil {
			return nil, err
		}
		_, _ = entry.Write(data) // a buffer has no errors
	}
	return &plain, w.Close()
}

const nameIsUTF8 = 0x800 // a flag of an entry in a zip file
