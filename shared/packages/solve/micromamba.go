package solve

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/packages"
)

// installer is the name of the program, and of its package.
const installer = "micromamba"

// The micromamba for a machine that has none. Its makers' release page has the package files of conda-forge.
const (
	micromambaRelease = "2.9.0-0"
	releasePage       = "https://github.com/mamba-org/micromamba-releases/releases/download/" + micromambaRelease
	mirrorVariable    = "CONSORT_MICROMAMBA_MIRROR"
)

// micromambaFile is the package for one platform of conda.
type micromambaFile struct{ platform, sha256 string }

var micromambaFiles = map[string]micromambaFile{
	"linux/amd64":   {"linux-64", "8761c382127e6363bd9e0a2451aa3ef90d071a79133f736e2f759a3bf13040dd"},
	"linux/arm64":   {"linux-aarch64", "e705ffeed90ce0659eb546e4b1e1028c9eaf0bc9cc854867b19ac5ce0ba5852f"},
	"darwin/amd64":  {"osx-64", "0426ecdc41636d369f57b8fe6acbf4385a69eca45b56d9ee7d3a840a9965d44f"},
	"darwin/arm64":  {"osx-arm64", "500f5074feb8d02c4296ef9921c3650ed2874171805a9fbb8fbb53896433646b"},
	"windows/amd64": {"win-64", "97a336f4ab794bd96a6a4da5e6ed63e75a1d31830414a182419b23d3b36f3fe0"},
}

func (f micromambaFile) url() string {
	mirror := strings.TrimSuffix(os.Getenv(mirrorVariable), "/")
	if mirror == "" {
		return releasePage + "/micromamba-" + f.platform + ".tar.bz2"
	}
	mirror = strings.TrimSuffix(strings.TrimSuffix(mirror, "/noarch"), "/"+f.platform) // as "micromamba info" prints it
	return mirror + "/" + f.platform + "/micromamba-" + micromambaRelease + ".tar.bz2"
}

// ErrNoMicromamba means that packages cannot be chosen or fetched, because the program could not be downloaded.
var ErrNoMicromamba = errors.New("dependencies need the program micromamba on this machine")

// micromamba returns the path of the program. Its installer defines a shell function and MAMBA_EXE, and may leave PATH.
func (p *Project) micromamba(ctx context.Context) (string, error) {
	own := filepath.Join(p.Cache, installer+"-"+micromambaRelease, installer)
	if runtime.GOOS == "windows" {
		own += ".exe"
	}
	for _, name := range []string{installer, os.Getenv("MAMBA_EXE"), own} {
		if program, err := exec.LookPath(name); err == nil {
			return program, nil
		}
	}

	if err := p.installMicromamba(ctx, own); err != nil {
		return "", fmt.Errorf("%w, and its download has failed: %w\nInstall micromamba by hand with \"%s\", or set %s to the "+
			"URL of a conda-forge channel", ErrNoMicromamba, err, manualInstallation(), mirrorVariable)
	}
	return own, nil
}

func manualInstallation() string {
	if runtime.GOOS == "darwin" {
		return "brew install micromamba"
	}
	return "conda install -c conda-forge micromamba"
}

// installMicromamba gives the program its name only when it is whole, so that two commands can do this at once.
func (p *Project) installMicromamba(ctx context.Context, program string) error {
	file, isKnown := micromambaFiles[runtime.GOOS+"/"+runtime.GOARCH]
	if !isKnown {
		return fmt.Errorf("there is no build for %s on %s", runtime.GOOS, runtime.GOARCH)
	}

	version, _, _ := strings.Cut(micromambaRelease, "-")
	p.progressf("Downloading micromamba %s, which chooses conda packages, into %s.", version, filepath.Dir(program))
	silent := p.downloader()
	c := choice{url: file.url(), Package: packages.Package{File: path.Base(file.url()), SHA256: file.sha256}}
	if err := silent.download(ctx, &c); err != nil {
		return err
	}

	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	unpacked := filepath.Join(dir, filepath.Base(program))
	if err := unpackProgram(silent.Path(c.Package), c.Package, unpacked); err != nil {
		return err
	}

	if err := os.Rename(dir, filepath.Dir(program)); err != nil && !exists(program) {
		if err := os.Rename(unpacked, program); err != nil { // the user has deleted only the program
			return err
		}
	}
	return nil
}

func unpackProgram(archive string, pkg packages.Package, to string) error {
	return packages.WalkConda(archive, pkg, func(h *tar.Header, content io.Reader) error {
		if path.Base(h.Name) != filepath.Base(to) || path.Base(path.Dir(h.Name)) != "bin" {
			return nil
		}
		if err := writeProgram(to, content); err != nil {
			return err
		}
		return fs.SkipAll
	})
}

func writeProgram(path string, content io.Reader) error {
	return atomicfile.WriteWith(path, 0o755, func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
}
