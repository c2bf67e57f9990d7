package solve

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"consort/shared/packages"
)

// Stub is what the stub wheel of a project contains besides its name, authors and dependencies.
type Stub struct {
	Files     []string // scripts and data, by their base names
	HasReadme bool
}

// ReadStub looks into a stub wheel in the user's cache.
func ReadStub(pkg packages.Package) (stub Stub, _ error) {
	p := new(Project)
	if err := p.chooseCache(); err != nil {
		return stub, err
	}
	files, err := readWheel(p.Path(pkg))
	if err != nil {
		return stub, err
	}

	for name, content := range files {
		top, _, _ := strings.Cut(name, "/")
		switch {
		case name == top+"/METADATA":
			_, description, _ := bytes.Cut(bytes.ReplaceAll(content, []byte("\r"), nil), []byte("\n\n"))
			stub.HasReadme = len(bytes.TrimSpace(description)) > 0
		case !strings.HasSuffix(top, ".dist-info") && !strings.HasPrefix(top, "_editable_"):
			stub.Files = append(stub.Files, path.Base(name))
		}
	}
	slices.Sort(stub.Files)
	return stub, nil
}
