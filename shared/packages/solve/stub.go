package solve

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// This file keeps the project's texts out of its stub wheel, because a crate contains that wheel.

// stubMetadata are the files of a stub's .dist-info that installers and programs need.
var stubMetadata = []string{"METADATA", "RECORD", "WHEEL", "entry_points.txt", "top_level.txt"}

// dropTexts removes the README and the licence files from a wheel.
func dropTexts(wheel map[string][]byte) {
	maps.DeleteFunc(wheel, func(name string, _ []byte) bool {
		top, file, _ := strings.Cut(name, "/")
		return strings.HasSuffix(top, ".dist-info") && !slices.Contains(stubMetadata, file)
	})
	for name, content := range wheel {
		if strings.HasSuffix(name, ".dist-info/METADATA") {
			header, _, _ := bytes.Cut(bytes.ReplaceAll(content, []byte("\r"), nil), []byte("\n\n"))
			wheel[name] = append(bytes.TrimRight(header, "\n"), '\n')
		}
	}
}

// forSolver ends the name of a file next to a wheel. That file still has the URLs of dependencies, and is never uploaded.
const forSolver = ".solver"

var urlOfDependency = lazyregexp.New(`(?m)^(Requires-Dist:[^@;\n]*?) *@ *\S*[^\s;]`)

// keepWithoutURLs stores a wheel with only the names of its dependencies, because a URL can have a login or a token. A
// site installs the locked files, and does not look for dependencies.
func (p *Project) keepWithoutURLs(pkg *packages.Package, wheel map[string][]byte) error {
	withURLs := packWheel(wheel)
	for name, content := range wheel {
		if strings.HasSuffix(name, ".dist-info/METADATA") {
			wheel[name] = []byte(urlOfDependency.ReplaceAllString(string(content), "$1"))
		}
	}
	pkg.SHA256 = ""
	if err := p.Keep(pkg, packWheel(wheel)); err != nil {
		return err
	}
	return writeInCache(p.Path(*pkg)+forSolver, withURLs.String())
}

var keyOfDependency = lazyregexp.New(`(?m)^Requires-Dist:.*https?://([^/\s]+@|\S*\?)`)

// dropLogins is keepWithoutURLs for a whole wheel. A wheel without a login or a query keeps the bytes that locks name.
func (p *Project) dropLogins(pkg *packages.Package) error {
	wheel, err := readWheel(p.Path(*pkg))
	for name, content := range wheel {
		if strings.HasSuffix(name, ".dist-info/METADATA") && keyOfDependency.MatchString(string(content)) {
			return p.keepWithoutURLs(pkg, wheel)
		}
	}
	return err
}

// pathForSolver returns the file of a package from which uv learns its dependencies.
func (p *Project) pathForSolver(pkg packages.Package) string {
	if file := p.Path(pkg) + forSolver; exists(file) {
		return file
	}
	return p.Path(pkg)
}

// IsBareStub reports whether a stub wheel in the user's cache has only the project's name, authors and dependencies.
// A stub can also have scripts and data, and a stored stub can have the README.
func IsBareStub(pkg packages.Package) bool {
	p := new(Project)
	if p.chooseCache() != nil {
		return false
	}
	files, err := readWheel(p.Path(pkg))
	if err != nil {
		return false
	}

	bare := maps.Clone(files)
	dropTexts(bare)
	for name, content := range files {
		isMetadata := strings.HasSuffix(path.Dir(name), ".dist-info")
		isWhole := bytes.Equal(bytes.TrimSpace(bare[name]), bytes.TrimSpace(content))
		if !isWhole || !isMetadata && !strings.HasPrefix(name, "_editable_") {
			return false
		}
	}
	return true
}
