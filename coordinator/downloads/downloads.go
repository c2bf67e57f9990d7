// Package downloads finds the programs that a coordinator offers for download: consort-agent for its sites, and consort
// for its users. A package has them for all platforms. Without one, they are the programs next to the coordinator's own
// executable. Only programs of the coordinator's version are offered, so they always fit.
package downloads

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// ErrNone means that there is no program to offer. The message has the reason, and what the operator can do.
var ErrNone = errors.New("this coordinator does not offer the program")

// Names of the programs.
const (
	AgentName  = "consort-agent"
	ClientName = "consort"
)

// Program is a program that can be downloaded.
type Program struct {
	Platform string // such as "linux-amd64"
	SHA256   string // 64 lower-case hexadecimal digits
	Size     int64  // bytes
}

// source is a file that may be offered.
type source struct {
	path     string
	platform string // empty: the file is not from a package, so its platform and version must be checked
}

// examined is what is known about a file, until it changes.
type examined struct {
	file    fs.FileInfo
	program Program
	err     error // why the file is not offered
}

// Finder finds the programs. It examines a file again only after it has changed.
type Finder struct {
	agent   string
	version string

	mu    sync.Mutex
	known map[string]examined // by path
}

// NewFinder returns a Finder for programs with the version of the coordinator. path names consort-agent, which need not
// exist; the other files are found from there. If path is empty, the agent is next to the executable of this process.
func NewFinder(path, version string) *Finder {
	if path == "" {
		own, _ := os.Executable() // Linux always knows it
		path = filepath.Join(filepath.Dir(own), AgentName)
	}
	return &Finder{agent: path, version: version, known: map[string]examined{}}
}

// Find describes the program with this name for each platform, or fails with ErrNone.
func (f *Finder) Find(ctx context.Context, name string) ([]Program, error) {
	sources, err := f.sources(name)
	if err != nil {
		return nil, err
	}

	programs := make([]Program, len(sources))
	for i, s := range sources {
		var file *os.File
		if file, programs[i], err = f.open(ctx, name, s); err != nil {
			return nil, err
		}
		file.Close()
	}
	return programs, nil
}

// Open opens a program for a download, or fails with ErrNone. The caller must close the file.
func (f *Finder) Open(ctx context.Context, name, platform string) (*os.File, Program, error) {
	sources, err := f.sources(name)
	if err != nil {
		return nil, Program{}, err
	}

	var others []string
	for _, s := range sources {
		if s.platform != "" && s.platform != platform {
			others = append(others, s.platform)
			continue
		}
		file, program, err := f.open(ctx, name, s)
		if err != nil || program.Platform == platform {
			return file, program, err
		}
		file.Close()
		others = append(others, program.Platform)
	}
	return nil, Program{}, fmt.Errorf("%w %s for %.40q, only for %s", ErrNone, name, platform, strings.Join(others, ", "))
}

// sources returns the files of a program: those of the package, or else the file next to the executable.
func (f *Finder) sources(name string) ([]source, error) {
	neighbour := f.agent
	if name != AgentName {
		neighbour = filepath.Join(filepath.Dir(f.agent), name)
	}

	packaged, err := f.packaged(name)
	if len(packaged) > 0 {
		return packaged, nil
	}
	if _, missing := os.Stat(neighbour); missing != nil && err != nil {
		return nil, err
	}
	return []source{{path: neighbour}}, nil
}

func (f *Finder) open(ctx context.Context, name string, s source) (*os.File, Program, error) {
	file, err := os.Open(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, Program{}, none(name, "install its version %s in the same directory as the coordinator's program", f.version)
	}
	if err != nil {
		return nil, Program{}, none(name, "the program's file cannot be read: %v", errors.Unwrap(err))
	}

	program, err := f.examine(ctx, name, s, file)
	if err != nil {
		file.Close()
		return nil, Program{}, err
	}
	return file, program, nil
}

// examine describes an open file. It remembers the result until the file changes.
func (f *Finder) examine(ctx context.Context, name string, s source, file *os.File) (Program, error) {
	info, err := file.Stat()
	if err != nil {
		return Program{}, fmt.Errorf("examine %s: %w", name, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if last, ok := f.known[s.path]; ok && os.SameFile(info, last.file) && info.Size() == last.file.Size() &&
		info.ModTime().Equal(last.file.ModTime()) {
		return last.program, last.err
	}

	program, err := f.read(ctx, name, s, file)
	if ctx.Err() != nil { // the result is that of the request, not of the file
		return Program{}, ctx.Err()
	}
	f.known[s.path] = examined{info, program, err}
	return program, err
}

func (f *Finder) read(ctx context.Context, name string, s source, file *os.File) (Program, error) {
	var err error
	if s.platform == "" {
		if s.platform, err = f.checkNeighbour(ctx, name, file); err != nil {
			return Program{}, err
		}
	}

	sum := sha256.New()
	size, err := io.Copy(sum, io.NewSectionReader(file, 0, 1<<40))
	if err != nil {
		return Program{}, fmt.Errorf("read %s: %w", name, err)
	}
	return Program{Platform: s.platform, SHA256: hex.EncodeToString(sum.Sum(nil)), Size: size}, nil
}

// none returns ErrNone with a reason.
func none(name, reason string, args ...any) error {
	return fmt.Errorf("%w %s: %s", ErrNone, name, fmt.Sprintf(reason, args...))
}
