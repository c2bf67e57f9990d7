package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestCacheSeesEdits runs "go test" in a small module, whose test builds both programs and starts a script.
func TestCacheSeesEdits(t *testing.T) {
	Slow(t)
	module := t.TempDir()
	age := time.Hour // Go does not cache a result if a file is only seconds old
	write := func(name, text string) {
		path := filepath.Join(module, name)
		age -= time.Second
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte(text), 0o644))
		must(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
	}

	for _, name := range []string{"programs.go", "sources.go", "testenv.go"} {
		source, err := os.ReadFile(name)
		must(t, err)
		write("testenv/"+name, string(source))
	}
	write("go.mod", "module consort\ngo 1.26\n")
	write("cmd/consort/main.go", "package main\nfunc main() {}")
	write("cmd/consort-agent/main.go", "package main\nimport _ \"consort/batch\"\nfunc main() {}")
	write("batch/batch.go", "package batch\nimport _ \"embed\"\n//go:embed wrapper.sh\nvar Wrapper string")
	write("batch/wrapper.sh", "true")
	write("scripts/sites/up", "true")
	write("unused/unused.go", "package unused")
	write("testenv/use_test.go", `package testenv
		import ("os/exec"; "testing")
		func TestUse(t *testing.T) {
			exec.Command(Build{}.Programs(t).Agent).Run()
			exec.Command("sh", DependOn("../scripts")+"/sites/up").Run()
		}`)

	buildCache, err := exec.Command("go", "env", "GOCACHE").Output()
	must(t, err)
	env := []string{"GOCACHE=" + strings.TrimSpace(string(buildCache)), "XDG_CACHE_HOME=" + t.TempDir(), "CGO_ENABLED=0"}
	isCached := func() bool {
		cmd := exec.Command("go", "test", "-vet=off", "./testenv")
		cmd.Dir = module
		cmd.Env = append(cmd.Environ(), env...)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("go test: %v\n%s", err, out)
		}
		return strings.Contains(string(out), "(cached)")
	}

	isCached()
	for _, edit := range []struct {
		file, text string
		cached     bool
	}{
		{"unused/unused.go", "package unused // edited", true},
		{"batch/wrapper.sh", "false", false},
		{"batch/new.go", "package batch", false},
		{"cmd/consort/main.go", "package main\nfunc main() { println() }", false},
		{"scripts/sites/up", "false", false},
		{"README.md", "new", true},
	} {
		write(edit.file, edit.text)
		if got := isCached(); got != edit.cached {
			t.Errorf("after an edit of %s: cached is %t, want %t", edit.file, got, edit.cached)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
