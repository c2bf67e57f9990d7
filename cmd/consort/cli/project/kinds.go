package project

import (
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/definition"
)

func Ending(p string) string { return strings.ToLower(path.Ext(p)) }

// Interpreters are for scripts without "#!", by their endings.
var Interpreters = map[string]string{
	".py": "python3", ".sh": "bash", ".bash": "bash", ".csh": "csh", ".r": "Rscript", ".jl": "julia", ".pl": "perl",
}

var sourceEndings = []string{".c", ".h", ".cc", ".cpp", ".f", ".f90", ".pyx", ".awk", ".m", ".pro", ".mk", ".smk"}

func IsCode(p string, isProgram bool) bool {
	return Interpreters[Ending(p)] != "" || slices.Contains(sourceEndings, Ending(p)) || IsModule(p) || IsSetup(p) || isProgram
}

// IsModule reports whether Python or the linker would load a file.
func IsModule(p string) bool {
	return slices.Contains([]string{".py", ".pyc", ".pyw", ".pyd", ".pth", ".so", ".dylib", ".dll"}, Ending(p)) ||
		strings.Contains(path.Base(p), ".so.")
}

// IsSetup reports whether a file decides by its name alone which code runs.
func IsSetup(p string) bool {
	return slices.Contains([]string{
		"environment.yml", "environment.yaml", "requirements.txt", "pyproject.toml", "uv.toml", "makefile", "gnumakefile",
		"snakefile", "matplotlibrc",
	}, strings.ToLower(path.Base(p)))
}

// IsLoadedUnasked reports whether programs load a file because of its name alone.
func IsLoadedUnasked(p string) bool { return IsModule(strings.ToLower(p)) || IsSetup(p) }

// IsEnvironment reports whether a local directory is a virtual or conda environment.
func IsEnvironment(dir string) bool {
	return slices.ContainsFunc([]string{"pyvenv.cfg", "conda-meta"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

func IsLink(local string) bool {
	info, err := os.Lstat(local)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

func ReadStart(local string, most int64) ([]byte, error) {
	f, err := os.Open(local)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, most))
}

// IsLocalCode is IsCode for a file of this machine, which must exist.
func IsLocalCode(local string) bool {
	start, err := ReadStart(local, 4)
	return err == nil && IsCode(filepath.ToSlash(local), definition.IsProgram(start))
}
