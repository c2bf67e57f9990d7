package state

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/shared/testenv"
)

// TestDump prints the state of a store that was closed, and of one whose process was killed. Neither changes.
func TestDump(t *testing.T) {
	testenv.Slow(t)
	t.Setenv("TMPDIR", t.TempDir())
	w := newTestStore(t).setUp()
	w.ok(createJob(1))
	w.lease(1)
	if err := Dump(t.Context(), w.s.cfg.Dir, new(bytes.Buffer)); !errors.Is(err, ErrLocked) {
		t.Errorf("dump of a store in use: %v", err)
	}
	killed := filepath.Join(t.TempDir(), "killed")
	if err := os.CopyFS(killed, os.DirFS(w.s.cfg.Dir)); err != nil {
		t.Fatal(err)
	}
	if err := w.s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{w.s.cfg.Dir, killed} {
		before := readTree(t, dir)
		var out bytes.Buffer
		if err := Dump(t.Context(), dir, &out); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(before, readTree(t, dir)); diff != "" {
			t.Errorf("the dump changed the state: %s", diff)
		}
		phase, site := "", ""
		for lines := bufio.NewScanner(&out); lines.Scan(); {
			var line struct {
				Type, Job string
				Record    struct{ ID, Phase, Site string }
			}
			if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
				t.Fatal(err)
			}
			switch {
			case line.Job != jobID(1):
			case line.Type == "Job":
				phase = line.Record.Phase
			case line.Type == "Attempt":
				site = line.Record.Site
			}
		}
		if phase != "QUEUED" || site != "obs" {
			t.Errorf("phase %q, site %q in %s", phase, site, out.String())
		}
	}
	reader, closed := io.Pipe()
	reader.Close()
	if err := Dump(t.Context(), killed, closed); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("dump to a reader that has ended: %v", err)
	}
	if left, err := os.ReadDir(os.TempDir()); len(left) != 0 || err != nil {
		t.Errorf("left in the temporary folder: %v, %v", left, err)
	}
	if err := Dump(t.Context(), t.TempDir(), new(bytes.Buffer)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("dump of an empty folder: %v", err)
	}
}

// readTree returns the files below dir with their content.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// TestDumpAfterManyWrites dumps a killed store whose last writes take Badger longer to recover than the check takes.
// That is sure only if the temporary folder is in memory, as in "make test".
func TestDumpAfterManyWrites(t *testing.T) {
	testenv.Slow(t)
	dir, killed := t.TempDir(), t.TempDir()
	db, err := openCurrent(Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	batch := db.NewWriteBatch()
	for n := range 100_000 {
		err = errors.Join(err, batch.Set(fmt.Append([]byte{0}, n), []byte(rand.Text())))
	}
	if err := errors.Join(err, batch.Flush(), os.CopyFS(killed, os.DirFS(dir)), db.Close()); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- Dump(t.Context(), killed, io.Discard) }()
	testenv.WaitFor(t, "the dump has ended", func() bool { return len(ended) > 0 })
	if err := <-ended; err != nil {
		t.Errorf("got %v, want a dump", err)
	}
}
