package state

import (
	"bytes"
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/command"
	"consort/shared/testenv"
)

// TestEraseSmall erases what the last command deleted, from a state that has only one level of tables. A slow
// query has begun before the deletion.
func TestEraseSmall(t *testing.T) { synctest.Test(t, testEraseSmall) }

func testEraseSmall(t *testing.T) {
	w := newTestStore(t).setUp()
	const marker = damageMarker
	c := createJob(0)
	c.Parameters = []*command.Parameter{{Name: "text", Values: []string{marker}}}
	w.ok(c)
	if err := w.s.Erase(); err != nil {
		t.Fatal(err)
	}
	if !w.onDisk(marker) {
		t.Fatal("the search does not find a value that is there")
	}
	go w.s.View(func(*View) error { time.Sleep(time.Minute); return nil })
	synctest.Wait()
	w.ok(&command.DeleteJobs{Ids: []string{jobID(0)}})
	w.purgeAll(0)
	if err := w.s.Erase(); err != nil {
		t.Fatal(err)
	}
	if w.onDisk(marker) {
		t.Error("a deleted value is on the disk")
	}
}

// TestErase: no file contains deleted data, even if it was in the lowest of several levels of tables. All other data is
// unchanged, also after a restart.
func TestErase(t *testing.T) {
	testenv.Slow(t)
	w := newTestStore(t).setUp()
	marker := rand.Text()
	for n := range 500 { // enough for several levels
		c := createJob(n)
		text := rand.Text()
		for len(text) < 40<<10 {
			text += rand.Text()
		}
		if n == 250 {
			text = marker
		}
		c.Parameters = []*command.Parameter{{Name: "text", Values: []string{text}}}
		w.ok(c)
	}
	if err := w.s.Erase(); err != nil {
		t.Fatal(err)
	}
	if !w.onDisk(marker) {
		t.Fatal("the search does not find a value that is there")
	}
	w.ok(&command.DeleteJobs{Ids: []string{jobID(250)}})
	w.purgeAll(0)
	want := w.s.mustHash(t)
	if err := w.s.Erase(); err != nil {
		t.Fatal(err)
	}
	if w.onDisk(marker) {
		t.Error("a deleted value is on the disk")
	}
	if got := w.s.mustHash(t); got != want {
		t.Error("the state is another one")
	}
	w.reopen()
	if got := w.s.mustHash(t); got != want {
		t.Error("the state is another one after it was opened again")
	}
}

// onDisk reports whether a file of the store contains a text.
func (w *testStore) onDisk(text string) bool {
	found := false
	err := filepath.WalkDir(w.s.cfg.Dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		found = found || bytes.Contains(data, []byte(text))
		return err
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return found
}
