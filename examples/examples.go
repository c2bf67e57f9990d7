// Package examples embeds the example job definitions: a Lomb–Scargle periodogram with real data, the folding of a
// series at a period, and two codes for tests. Their scripts only need a POSIX shell and awk.
package examples

import (
	"embed"
	"io/fs"
)

// FS contains one folder for each definition, with the name of the definition.
//
//go:embed fold many periodogram probe
var FS embed.FS

// Sunspots is the path in FS of the example series: yearly sunspot numbers, 1700 to 2008. Its origin and licence are in
// periodogram/DATA.md.
const Sunspots = "periodogram/sunspots.csv"

// pipeline and completeness need codes that are not on every machine, so no server publishes them by itself. portal
// is a web page, and federation a script that starts servers.
//
//go:embed pipeline/README.md pipeline/run.sh pipeline/lineage.svg pipeline/*/* completeness portal federation
var pipeline embed.FS

// Files returns all examples with their data, by their paths in this folder.
func Files() (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, tree := range []embed.FS{FS, pipeline} {
		err := fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				files[path], err = tree.ReadFile(path)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}
