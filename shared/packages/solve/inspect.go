package solve

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/textproto"
	"os"
	"path"
	"path/filepath"
	"strings"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// contents is what a package installs.
type contents struct {
	Size          int64 // of the package itself
	Bytes, Files  int64
	Distributions []distribution `json:",omitempty"`
}

// distribution is a Python package in a conda package.
type distribution struct {
	Name, Version string
	Extras        string // the lines of its metadata about optional dependencies
}

// inspected returns what a package of the cache installs, or nil if that is not known. It does not read the package,
// whose SHA-256 was checked when it arrived, and is checked again before an upload.
func (p *Project) inspected(sha string) *contents {
	if !ids.ValidSHA256(sha) {
		return nil
	}
	path := p.Path(packages.Package{SHA256: sha})
	text, _ := os.ReadFile(path + ".json")
	var c contents
	if info, err := os.Stat(path); err != nil || json.Unmarshal(text, &c) != nil || c.Size != info.Size() {
		return nil
	}
	return &c
}

func (p *Project) noteContents(sha string, c contents) {
	text, _ := json.Marshal(c)                                                   // it has only plain values
	_ = os.WriteFile(p.Path(packages.Package{SHA256: sha})+".json", text, 0o600) // or the package is read again
}

// add adds a package of the cache to an environment, and returns the Python packages in it.
func (p *Project) add(e *packages.Environment, pkg packages.Package) ([]distribution, error) {
	c := p.inspected(pkg.SHA256)
	if c == nil {
		info, err := os.Stat(p.Path(pkg))
		if err != nil {
			return nil, err
		}
		pkg.Size = info.Size()
		found, err := inspect(p.Path(pkg), pkg)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", pkg.File, err)
		}
		found.Size = pkg.Size
		p.noteContents(pkg.SHA256, found)
		c = &found
	}

	pkg.Size = c.Size
	if len(c.Distributions) == 1 && !pkg.Is(c.Distributions[0].Name) {
		pkg.Python = c.Distributions[0].Name
	}
	e.Packages, e.Bytes, e.Files = append(e.Packages, pkg), e.Bytes+c.Bytes, e.Files+c.Files
	return c.Distributions, nil
}

var metadataPath = lazyregexp.New(`(^|/)site-packages/[^/]+(\.dist-info/METADATA|\.egg-info(/PKG-INFO)?)$`)

func inspect(file string, pkg packages.Package) (c contents, err error) {
	paths := map[string]bool{}
	count := func(name string, size int64) {
		if strings.HasSuffix(name, ".pyc") {
			return // a site compiles each module, and the result is about as large
		}
		if strings.HasSuffix(name, ".py") {
			paths[name+"c"], paths[path.Dir(name)+"/__pycache__"], size = true, true, 2*size
		}
		for c.Bytes += size; !paths[name]; name = path.Dir(name) {
			paths[name] = true
		}
		c.Files = int64(len(paths))
	}
	if pkg.Kind == packages.Installer {
		return c, nil
	}
	if pkg.Kind == packages.Archive { // only its build would tell
		return contents{Bytes: 5 * pkg.Size, Files: 200}, nil
	}
	if pkg.Kind == packages.Wheel || pkg.Kind == packages.BuildWheel {
		wheel, err := zip.OpenReader(file)
		if err != nil {
			return c, err
		}
		for _, f := range wheel.File {
			count(f.Name, f.FileInfo().Size())
		}
		return c, wheel.Close()
	}
	err = packages.WalkConda(file, pkg, func(h *tar.Header, r io.Reader) error {
		if count(h.Name, h.Size); h.Typeflag == tar.TypeReg && metadataPath.MatchString(h.Name) {
			c.Distributions = append(c.Distributions, readMetadata(r, pkg))
		}
		return nil
	})
	return c, err
}

var pythonVersion = lazyregexp.New(`^(\d+!)?\d+(\.\d+)*((a|b|rc)\d+)?(\.post\d+)?(\.dev\d+)?(\+[a-z0-9.]+)?`)

func readMetadata(r io.Reader, pkg packages.Package) distribution {
	head, _ := textproto.NewReader(bufio.NewReader(io.LimitReader(r, 1<<20))).ReadMIMEHeader() // what it has read counts
	d := distribution{
		Name:    packages.Normal(cmp.Or(packages.NameIn(head.Get("Name")), pkg.Name)),
		Version: pythonVersion.FindString(head.Get("Version")),
	}
	if strings.Trim(d.Version, "0.") == "" { // built without its git tags
		d.Version = cmp.Or(pythonVersion.FindString(pkg.Version), "0")
	}
	for _, key := range []string{"Provides-Extra", "Requires-Dist"} {
		for _, text := range head.Values(key) {
			if key == "Provides-Extra" || strings.Contains(text, "extra ==") {
				d.Extras += key + ": " + text + "\n"
			}
		}
	}
	return d
}

// writeWheel writes a wheel that has only the metadata, and returns its path. With it, uv takes conda's version
// as given, even if no index has that version.
func (d distribution) writeWheel(dir string) (string, error) {
	name := strings.ReplaceAll(d.Name, "-", "_") + "-" + d.Version
	var packed bytes.Buffer
	wheel := zip.NewWriter(&packed)
	for file, text := range map[string]string{
		"METADATA": fmt.Sprintf("Metadata-Version: 2.1\nName: %s\nVersion: %s\n%s", d.Name, d.Version, d.Extras),
		"WHEEL":    "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
		"RECORD":   "",
	} {
		w, _ := wheel.Create(name + ".dist-info/" + file) // a buffer has no errors
		fmt.Fprint(w, text)
	}
	_ = wheel.Close()
	file := filepath.Join(dir, name+"-py3-none-any.whl")
	return file, os.WriteFile(file, packed.Bytes(), 0o600)
}
