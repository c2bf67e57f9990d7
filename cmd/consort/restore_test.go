//go:build linux

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli"
	"consort/coordinator/coordtest"
)

// TestRestoreAfterDamage: scripts that start the node after a restore keep working, and others can ask for a failure.
func TestRestoreAfterDamage(t *testing.T) {
	n, backups := coordtest.New(t), t.TempDir()
	want := func(status int, text string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		env := map[string]string{"CONSORT_SERVER": n.URL, "CONSORT_TOKEN": coordtest.Operator}
		app := &cli.App{In: strings.NewReader(""), Out: &out, Err: &out, Getenv: func(name string) string { return env[name] }}
		root := app.Root()
		addServerCommands(root)
		if got := app.Run(t.Context(), root, args); got != status || !strings.Contains(out.String(), text) {
			t.Errorf("%q: status %d, want %d and %q:\n%s", args, got, status, text, &out)
		}
	}
	want(0, "", "cluster", "backup", "--incremental", backups)
	want(0, "is restored", "cluster", "restore", backups, "--strict", "--data", t.TempDir())

	saved := findFiles(t, backups, func(path string) bool { return len(filepath.Base(path)) == 64 })
	if len(saved) == 0 || os.WriteFile(saved[0], []byte("damaged"), 0o600) != nil {
		t.Fatalf("want to damage one of the files %q", saved)
	}
	want(0, "Warning: 1 of the stored files", "cluster", "restore", backups, "--data", t.TempDir())
	want(1, "1 of the stored files", "cluster", "restore", backups, "--strict", "--data", t.TempDir())
}
