package solve

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// A SIF file begins with a "#!" line of 32 bytes. A mark, the version of the format and the processor follow.
const (
	sifMark    = "SIF_MAGIC\x00"
	sifMarkAt  = 32
	sifMachine = sifMarkAt + len(sifMark) + 3
)

var (
	sifPlatforms = map[string]string{"02": packages.X86, "04": packages.ARM}
	notInName    = lazyregexp.New(`^\W|[^\w.-]+`)
)

// image describes the SIF file of the definition. It is too large for a copy in the cache.
func (p *Project) image() (e packages.Environment, err error) {
	path := p.path(p.Bundle.Definition.Packages.Image)
	f, err := os.Open(path)
	if err != nil {
		return e, fmt.Errorf("open the image: %w", err)
	}
	defer f.Close()
	head := make([]byte, sifMachine+2)
	if _, err := io.ReadFull(f, head); err != nil || !bytes.HasPrefix(head[sifMarkAt:], []byte(sifMark)) {
		return e, fmt.Errorf("the image %s is not a SIF file; convert it with: apptainer build image.sif SOURCE", path)
	}
	if e.Platform = sifPlatforms[string(head[sifMachine:])]; e.Platform == "" {
		return e, fmt.Errorf("the image %s is neither for amd64 nor for arm64", path)
	}

	name := notInName.ReplaceAllString(strings.TrimSuffix(filepath.Base(path), ".sif"), "_")
	pkg := packages.Package{Kind: packages.Image, Name: name, Channel: fromLocal, File: name + ".sif"}
	hash := hashFile
	if p.HashImage != nil {
		hash = p.HashImage
	}
	pkg.SHA256, pkg.Size, err = hash(path)
	e.Packages, e.Bytes, e.Files, p.paths[pkg.SHA256] = []packages.Package{pkg}, pkg.Size, 1, path
	return e, err
}
