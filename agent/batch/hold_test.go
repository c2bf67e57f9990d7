package batch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestHoldStart(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "attempt", "meta")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for process := range 2 { // the first one is killed before it has released the start
		if isStarted, err := HoldStart(dir); isStarted || err != nil {
			t.Errorf("hold of process %d: started %v, %v; want no start", process, isStarted, err)
		}
		if _, err := ReadStarted(dir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file started during the hold: %v, want %v", err, fs.ErrNotExist)
		}
	}

	if err := errors.Join(ReleaseStart(dir), os.WriteFile(filepath.Join(dir, StartedFile), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		isStarted, err := HoldStart(dir)
		if err := errors.Join(err, ReleaseStart(dir)); !isStarted || err != nil {
			t.Errorf("hold after a start: started %v, %v; want that the file started stays", isStarted, err)
		}
	}
}
