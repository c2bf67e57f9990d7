package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"consort/shared/lazyregexp"
)

// ordinaryVariable matches the names of the variables that measured programs inherit.
var ordinaryVariable = lazyregexp.New(`^(` + strings.Join([]string{
	// Every login has these.
	`HOME|USER|LOGNAME|SHELL|PATH|LANG|TERM|TMPDIR|XDG_RUNTIME_DIR`,
	// These say where programs are installed.
	`PYENV_ROOT|MAMBA_EXE|CONSORT_DASK`,
	// Downloads may need a proxy, a private certificate authority or a mirror.
	`(?i:(https?|all|no)_proxy)`,
	`SSL_CERT_FILE|SSL_CERT_DIR|CURL_CA_BUNDLE|REQUESTS_CA_BUNDLE|PIP_CERT`,
	`PIP_INDEX_URL|UV_DEFAULT_INDEX|MAMBA_CHANNEL_ALIAS`,
}, "|") + `)$`)

// useOrdinaryEnvironment removes all other variables from this process, and so from every program that it starts.
// Variables such as PYTHONDONTWRITEBYTECODE or GOGC would slow down only one side of a comparison.
func useOrdinaryEnvironment() error {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if ordinaryVariable.MatchString(name) {
			continue
		}
		if err := os.Unsetenv(name); err != nil {
			return err
		}
	}
	return os.Setenv("PATH", withoutShims(os.Getenv("PATH")))
}

// withoutShims replaces the folders of version managers, such as pyenv, by the folder of their Python. Each start of a shim
// costs about 0.1 s, and uv starts every Python that it finds.
func withoutShims(path string) string {
	var dirs []string
	for _, dir := range filepath.SplitList(path) {
		if filepath.Base(dir) != "shims" {
			dirs = append(dirs, dir)
			continue
		}
		python, err := exec.Command(filepath.Join(dir, "python3"), "-c", "import sys; print(sys.executable)").Output()
		if err == nil {
			dirs = append(dirs, filepath.Dir(string(python)))
		}
	}
	return strings.Join(dirs, string(filepath.ListSeparator))
}
