package ownscript

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"consort/cmd/consort/cli/project"
)

func TestManyExcludedPathsBecomeTheirDirectory(t *testing.T) {
	top := t.TempDir()
	names := []string{"a.fits", "calib.txt"}
	for i := range mostShown {
		names = append(names, fmt.Sprintf("raw/%d.fits", i))
	}
	if err := os.Mkdir(filepath.Join(top, "raw"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(top, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	got := excludedPaths(project.Dir{Here: top}, top, []string{"*.fits"})
	if want := []string{filepath.Join(top, "a.fits"), filepath.Join(top, "raw")}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
