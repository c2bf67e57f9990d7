// Package python embeds the Python client, which is in src/consort, and packs it as a wheel for pip. A wheel of pure
// Python is a ZIP file with three more text files, so building Consort needs no Python.
package python

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pelletier/go-toml/v2"
)

// Path is where a server says how to install the client. The wheel is below it.
const Path = "/python"

//go:embed pyproject.toml src/consort/*.py src/consort/py.typed
var sources embed.FS

// released has the wheel of the last release, byte for byte. Scripts name its address, and may pin its hash. A newer
// wheel cannot take that address, because pip compares the version in it with the name of the file.
//
//go:embed released/*.whl
var released embed.FS

// project is the table [project] of pyproject.toml.
type project struct {
	Name, Version, Description string
	RequiresPython             string `toml:"requires-python"`
	Dependencies, Classifiers  []string
}

// Wheel is the client in the format that pip installs.
type Wheel struct {
	Name string // of the file; pip reads the version from it
	Data []byte // the same bytes on every node with this program
}

// InstallCommand returns the command that installs the wheel from a server.
func (w *Wheel) InstallCommand(server string) string {
	return "pip install " + server + Path + "/" + w.Name
}

// Built returns the wheel. The first call packs it.
var Built = sync.OnceValues(buildWheel)

// Released returns the wheel of a release by the name of its file, or nil.
func Released(name string) *Wheel {
	data, err := released.ReadFile("released/" + name)
	if err != nil {
		return nil
	}
	return &Wheel{Name: name, Data: data}
}

func buildWheel() (*Wheel, error) {
	p, err := readProject()
	if err != nil {
		return nil, fmt.Errorf("read pyproject.toml of the Python client: %w", err)
	}
	files, err := readPackage()
	if err != nil {
		return nil, fmt.Errorf("read the Python client: %w", err)
	}

	stem := strings.ReplaceAll(p.Name, "-", "_") + "-" + p.Version
	info := stem + ".dist-info/"
	files[info+"METADATA"] = p.metadata()
	files[info+"WHEEL"] = []byte("Wheel-Version: 1.0\nGenerator: consort\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
	files[info+"RECORD"] = record(files, info+"RECORD")

	data, err := pack(files)
	if err != nil {
		return nil, fmt.Errorf("pack the Python client: %w", err)
	}
	return &Wheel{Name: stem + "-py3-none-any.whl", Data: data}, nil
}

func readProject() (project, error) {
	var file struct {
		Project     project
		BuildSystem map[string]any `toml:"build-system"`
		Tool        map[string]any
	}
	text, err := sources.ReadFile("pyproject.toml")
	if err == nil {
		err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&file)
	}
	return file.Project, err
}

// readPackage returns the files of the package by their paths in the wheel.
func readPackage() (map[string][]byte, error) {
	files := map[string][]byte{}
	err := fs.WalkDir(sources, "src", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[strings.TrimPrefix(path, "src/")], err = sources.ReadFile(path)
		}
		return err
	})
	return files, err
}

func (p project) metadata() []byte {
	text := fmt.Appendf(nil, "Metadata-Version: 2.1\nName: %s\nVersion: %s\nSummary: %s\nRequires-Python: %s\n",
		p.Name, p.Version, p.Description, p.RequiresPython)
	for _, classifier := range p.Classifiers {
		text = fmt.Appendf(text, "Classifier: %s\n", classifier)
	}
	for _, dependency := range p.Dependencies {
		text = fmt.Appendf(text, "Requires-Dist: %s\n", dependency)
	}
	return text
}

// record returns the list of all files with their hashes. The list itself has the path own, and no hash.
func record(files map[string][]byte, own string) (text []byte) {
	for _, path := range slices.Sorted(maps.Keys(files)) {
		sum := sha256.Sum256(files[path])
		text = fmt.Appendf(text, "%s,sha256=%s,%d\n", path, base64.RawURLEncoding.EncodeToString(sum[:]), len(files[path]))
	}
	return fmt.Appendf(text, "%s,,\n", own)
}

func pack(files map[string][]byte) ([]byte, error) {
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	for _, path := range slices.Sorted(maps.Keys(files)) {
		header := &zip.FileHeader{Name: path, Method: zip.Deflate, Modified: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)}
		header.SetMode(0o644)
		w, err := archive.CreateHeader(header)
		if err == nil {
			_, err = w.Write(files[path])
		}
		if err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return data.Bytes(), err
}
