package downloads

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func TestOffersOwnVersion(t *testing.T) {
	path := testenv.Build{}.Programs(t).CopyTo(t, t.TempDir()).Agent
	f := NewFinder(path, testenv.Version)
	file, program, err := f.Open(t.Context(), AgentName, "linux-"+runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := io.ReadAll(file)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(text)
	if want := (Program{"linux-" + runtime.GOARCH, hex.EncodeToString(sum[:]), int64(len(text))}); program != want {
		t.Errorf("got %+v, want %+v", program, want)
	}

	if _, err := NewFinder(path, "1.2.4").Find(t.Context(), AgentName); !errors.Is(err, ErrNone) ||
		!strings.Contains(err.Error(), `has version "test" instead of "1.2.4"`) {
		t.Errorf("another version: %v", err)
	}

	if got, err := f.Find(t.Context(), ClientName); err != nil || len(got) != 1 || got[0].Platform != program.Platform {
		t.Errorf("the client next to the agent: got %+v, %v; want one for %s", got, err, program.Platform)
	}
	if _, _, err := f.Open(t.Context(), AgentName, "linux-mips"); !errors.Is(err, ErrNone) ||
		!strings.Contains(err.Error(), "only for "+program.Platform) {
		t.Errorf("another platform: got %v, want an error that names %s", err, program.Platform)
	}

	// An upgrade replaces the file while the coordinator runs.
	script := []byte("#!/bin/sh\necho consort-agent test\n")
	if err := errors.Join(os.Remove(path), os.WriteFile(path, script, 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Find(t.Context(), AgentName); !errors.Is(err, ErrNone) ||
		!strings.Contains(err.Error(), "not a program for Linux") {
		t.Errorf("after a change of the file: %v", err)
	}
}

func TestNothingToOffer(t *testing.T) {
	other, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	broken := filepath.Join(t.TempDir(), AgentName)
	program, err := os.ReadFile(other)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(broken, program, 0o600); err != nil { // not executable
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"":     "install its version 1 in the same directory as the coordinator", // next to the test's executable
		broken: "does not run on this machine",
	} {
		_, err := NewFinder(path, "1").Find(t.Context(), AgentName)
		if !errors.Is(err, ErrNone) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}
