package wanted

import (
	"cmp"
	"path"
	"slices"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/usertext"
)

// OfScript returns the file that lists the packages of a script, and its list: the script itself if it has the metadata
// of PEP 723, or else a file next to it. Without such a file, from is empty.
func OfScript(script string, read ReadFile) (from string, list *List, err error) {
	files := []string{script, "environment.yml", "environment.yaml", "requirements.txt"}
	i := slices.IndexFunc(files, func(file string) bool {
		data, err := read(file)
		return err == nil && (file != script || scriptBlock.MatchString(Text(data)))
	})
	if i < 0 {
		return "", &List{}, nil
	}

	d := &definition.Definition{Packages: &packages.Table{From: files[i]}}
	r := &reader{read: read, bundle: &definition.Bundle{Definition: d}}
	r.readFrom(place{script, 1}, files[i])
	return files[i], &r.List, r.errs.Err()
}

// OfFile returns the list in a file for "consort run". After a mistake, the list has the entries that could be read.
func OfFile(file string, read ReadFile) (*List, error) {
	d := &definition.Definition{Packages: &packages.Table{From: file}, Script: new(definition.Script)}
	r := &reader{read: read, bundle: &definition.Bundle{Definition: d}}
	r.readFrom(place{file: path.Base(file)}, file)
	return &r.List, cmp.Or(r.errs.Err(), r.Missing)
}

// Text decodes a file as editors save it, with any line ends.
func Text(data []byte) string { return lineEnds.Replace(usertext.Decode(data)) }
