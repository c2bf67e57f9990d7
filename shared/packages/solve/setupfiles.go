package solve

import (
	"io/fs"
	"os"
	"path"
	"strings"

	"consort/shared/lazyregexp"
)

var (
	importStatement = lazyregexp.New(`(?:\bfrom\s+(\.*)([\w.]*)\s+)?\bimport\s+(\([^)]*|[\w., *]+)`)
	importedName    = lazyregexp.New(`[\w.*]+`)
	quotedFile      = lazyregexp.New(`["']/?([\w./-]+\.(?:py|json|toml|cfg))["']`)
)

// importedFiles returns the paths that the modules which a file imports would have in its project. Unlike
// starter.OwnModules, it also finds imports in strings and comments. Locks have a fingerprint of the files that it
// finds, so another parser would change the digests of stored sweeps.
func importedFiles(file, code string) (paths []string) {
	for _, m := range importStatement.FindAllStringSubmatch(code, -1) {
		roots := []string{".", "src", "lib", "python"}
		if dots := len(m[1]); dots > 0 {
			roots = []string{path.Join(file, strings.Repeat("../", dots))}
		}

		for _, name := range importedName.FindAllStringSubmatch(m[3], -1) {
			for _, module := range roots {
				for part := range strings.SplitSeq(strings.Trim(m[2]+"."+name[0], "."), ".") {
					module = path.Join(module, part)
					paths = append(paths, module+".py", module+"/__init__.py")
				}
			}
		}
	}
	return paths
}

// quotedFiles returns the files that a setup.py may execute or read. It often joins their paths from parts.
func quotedFiles(dir, code string) (paths []string) {
	for _, m := range quotedFile.FindAllStringSubmatch(code, -1) {
		for _, parent := range []string{".", "*", "src/*"} {
			found, _ := fs.Glob(os.DirFS(dir), path.Join(parent, m[1])) // the pattern is valid
			paths = append(paths, found...)
		}
	}
	return paths
}
