package script

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/definition"
	"consort/shared/filediff"
)

// Compare returns how two versions of a script differ, for people: the edits of the source, the changes of the command
// and its options, and the names of the other files that differ. Salts and hashes are left out.
func Compare(before, after *definition.Bundle) (string, error) {
	a, err := newComparedVersion(before)
	if err != nil {
		return "", err
	}
	b, err := newComparedVersion(after)
	if err != nil {
		return "", err
	}

	edits, err := filediff.Compare(a.source, b.source, nil)
	if err != nil {
		return "", err
	}
	options, err := filediff.Compare(a.options, b.options, nil)
	return edits + options + compareData(a.data, b.data), err
}

type comparedVersion struct {
	source, options map[string]definition.File
	data            map[string]File // the other files of the folder, by their paths from the working directory
}

func newComparedVersion(b *definition.Bundle) (*comparedVersion, error) {
	v := &comparedVersion{source: map[string]definition.File{}, data: map[string]File{}}
	for name, f := range b.ByPath() {
		if name != definition.MainFile && name != definition.FolderFile {
			v.source[strings.TrimPrefix(name, definition.SourceDir)] = f
		}
	}

	folder, err := FolderOf(b)
	if err != nil {
		return nil, err
	}
	for _, f := range folder {
		if f.SHA256 != "" && v.source[f.Path].SHA256 != f.SHA256 {
			v.data[ResultPath(b.Definition.Script.Directory, f.Path)] = f
		}
	}

	var doc map[string]any
	if err := toml.Unmarshal(b.Contents()[definition.MainFile], &doc); err != nil {
		return nil, err
	}
	table, _ := doc["script"].(map[string]any)
	delete(table, "seal")
	delete(table, "named")
	delete(doc, "files")
	delete(doc, "title")

	text, err := toml.Marshal(doc)
	v.options = definition.NewFiles(map[string][]byte{definition.MainFile: text})
	return v, err
}

func compareData(before, after map[string]File) string {
	all := maps.Clone(before)
	maps.Copy(all, after)

	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch {
		case before[name] == after[name]:
		case before[name].SHA256 == "":
			fmt.Fprintf(&out, "Only in new: %s\n", name)
		case after[name].SHA256 == "":
			fmt.Fprintf(&out, "Only in old: %s\n", name)
		default:
			fmt.Fprintf(&out, "Files old/%s and new/%[1]s differ\n", name)
		}
	}
	return out.String()
}
