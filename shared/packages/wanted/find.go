package wanted

import (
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
		return err == nil && (file != script || scriptBlock.MatchString(lineEnds.Replace(usertext.Decode(data))))
	})
	if i < 0 {
		return "", &List{}, nil
	}

	d := &definition.Definition{Packages: &packages.Table{From: files[i]}}
	r := &reader{read: read, bundle: &definition.Bundle{Definition: d}}
	r.readFrom(place{script, 1}, files[i])
	return files[i], &r.List, r.errs.Err()
}
