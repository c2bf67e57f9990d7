package script

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/definition"
	"consort/shared/filediff"
)

// Compare returns how two versions of a script differ, for people: the edits of the source, the changes of the command
// and its options, and the names of the other files that differ. Keys, salts and hashes are left out.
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
	options, err := compareOptions(a.options, b.options)
	return edits + options + compareData(a.data, b.data), err
}

type comparedVersion struct {
	source  map[string]definition.File
	options map[string]any
	data    map[string]File // the other files of the folder, by their paths from the working directory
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
	delete(table, "key")
	delete(table, "seal")
	delete(table, "named")
	delete(doc, "files")
	delete(doc, "title")

	v.options = doc
	return v, nil
}

// compareOptions shows only the changed entries of the generated definition.
func compareOptions(before, after map[string]any) (string, error) {
	deleteEqual(before, after)

	var sides []map[string]definition.File
	for _, doc := range []map[string]any{before, after} {
		text, err := toml.Marshal(doc)
		if err != nil {
			return "", err
		}
		sides = append(sides, definition.NewFiles(map[string][]byte{definition.MainFile: text}))
	}
	return filediff.Compare(sides[0], sides[1], nil)
}

func deleteEqual(a, b map[string]any) {
	for key := range a {
		if reflect.DeepEqual(a[key], b[key]) {
			delete(a, key)
			delete(b, key)
			continue
		}
		tableA, _ := a[key].(map[string]any)
		tableB, _ := b[key].(map[string]any)
		deleteEqual(tableA, tableB)
	}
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
