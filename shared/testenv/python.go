package testenv

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// pythonPrefix is where scripts/python/install puts Python and the packages from PyPI.
const pythonPrefix = "/opt/consort-tests/python"

// Python returns the path of a Python that has the current clients and libraries. It calls Need.
func Python(t testing.TB) string {
	t.Helper()
	return PythonProgram(t, "python")
}

// PythonProgram is Python for a command of one of its packages, such as snakemake.
func PythonProgram(t testing.TB, name string) string {
	t.Helper()
	needSlowTier(t, "needs packages from PyPI")
	pins, err := os.ReadFile(RepositoryPath("scripts/python/pins.txt"))
	if err != nil {
		t.Fatal(err)
	}
	installed, _ := os.ReadFile(filepath.Join(pythonPrefix, "pins.txt"))
	if !bytes.Equal(installed, pins) {
		Skip(t, "needs the pinned packages from PyPI: run scripts/python/install")
	}
	return Need(t, filepath.Join(pythonPrefix, "bin", name))[0]
}

// needDebianPython returns Debian's Python, which has the packages python3-*. It skips the test if a module is missing.
func needDebianPython(t testing.TB, module string) string {
	t.Helper()
	const python = "/usr/bin/python3"
	Need(t, python)
	if exec.Command(python, "-c", "import "+module).Run() != nil {
		Skip(t, "needs the package python3-"+module)
	}
	return python
}
