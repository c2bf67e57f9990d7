package solve

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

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

// IsBareStub reports whether a stub wheel in the user's cache has only the project's name, authors and dependencies.
// A stub can also have scripts and data, and the stub of an earlier release has the README.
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
