package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestExamples(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my examples")
	write := func() (out, messages string) {
		t.Helper()
		var text strings.Builder
		out, status := home{t.TempDir()}.run(t.Context(), "", &text, "examples", dir)
		if status != 0 {
			t.Fatalf("consort examples: exit status %d, want 0: %s", status, &text)
		}
		return out, text.String()
	}

	write()
	source := os.DirFS("../../../examples")
	err := fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, ".go") {
			return err
		}
		want, err := fs.ReadFile(source, name)
		if got, _ := os.ReadFile(filepath.Join(dir, name)); string(got) != string(want) {
			t.Errorf("%s has %d bytes, want the %d of the repository's file", name, len(got), len(want))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	if out, messages := write(); out != "" || !strings.Contains(messages, "already contains all examples") {
		t.Errorf("a second run printed %q and %q, want only that the examples are there", out, messages)
	}

	series, script := filepath.Join(dir, "periodogram/sunspots.csv"), filepath.Join(dir, "probe/probe.sh")
	if err := errors.Join(os.Remove(series), os.WriteFile(script, []byte("mine"), 0o600)); err != nil {
		t.Fatal(err)
	}
	out, messages := write()
	if out != series+"\n" {
		t.Errorf("after a file was removed, it wrote %q, want only %s", out, series)
	}
	if kept, _ := os.ReadFile(script); string(kept) != "mine" || !strings.Contains(messages, script+" is kept") {
		t.Errorf("a changed file became %.20q, and the message is %q; want it kept and named", kept, messages)
	}
}
