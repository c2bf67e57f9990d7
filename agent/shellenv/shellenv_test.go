package shellenv

import (
	"os"
	"testing"
	"time"
)

func offered(t *testing.T) Dir {
	d := In(t.TempDir())
	if err := d.Offer("store"); err != nil {
		t.Fatal(err)
	}
	return d
}

func write(t *testing.T, d Dir, number, id string, rows int, content string) (undo func()) {
	t.Helper()
	undo, err := d.Write(number, id, rows, []byte(content))
	if err != nil {
		t.Fatal(err)
	}
	return undo
}

// wantFile checks the content of a file. "" stands for a missing file.
func wantFile(t *testing.T, when string, d Dir, number, id, want string) {
	t.Helper()
	if got, err := d.Read(number, id); string(got) != want {
		t.Errorf("%s: the file %s of %s has %q (%v), want %q", when, id, number, got, err, want)
	}
}

func TestOffer(t *testing.T) {
	d := offered(t)
	if !d.IsOffered("store") || d.IsOffered("other") || In(t.TempDir()).IsOffered("store") {
		t.Error("want an offer only in the agent's directory, and only for its store")
	}

	if err := os.Chmod(string(d), 0o755); err != nil {
		t.Fatal(err)
	}
	if d.IsOffered("store") {
		t.Error("a directory that others can read is offered, want a refusal")
	}
	if err := d.Offer("store"); err != nil || !d.IsOffered("store") {
		t.Errorf("the next offer (%v) has not made the directory private again", err)
	}
}

func TestFileBelongsToNumberAndID(t *testing.T) {
	d := offered(t)
	write(t, d, "../n", "a", 2, "first")
	wantFile(t, "with another number", d, "m", "a", "")
	wantFile(t, "with another id", d, "../n", "b", "")

	write(t, d, "../n", "a", 2, "second")()
	write(t, d, "../n", "b", 2, "third")()
	wantFile(t, "after a refused repetition", d, "../n", "a", "first")
	wantFile(t, "after a refused retry", d, "../n", "b", "")

	write(t, d, "m", "a", 2, "refused")()
	if entries, _ := os.ReadDir(string(d)); len(entries) != 2 {
		t.Errorf("after a refused sweep, the directory has %v, want only the offer and the first sweep", entries)
	}
}

func TestRelease(t *testing.T) {
	d := offered(t)
	release := func(number string, completed int) {
		if err := d.Release(number, completed); err != nil {
			t.Fatal(err)
		}
	}
	write(t, d, "job", "a", 0, "single")
	write(t, d, "array", "a", 3, "all")
	write(t, d, "array", "b", 1, "retried")

	release("job", 0)
	wantFile(t, "after a failed job", d, "job", "a", "")
	release("array", 2)
	wantFile(t, "with a task left", d, "array", "b", "retried")
	release("array", 3)
	wantFile(t, "after the last task", d, "array", "a", "")
}

func TestPrune(t *testing.T) {
	d := offered(t)
	long := time.Now().Add(-Life - time.Hour)
	for _, number := range []string{"used", "unused"} {
		write(t, d, number, "a", 2, number)
		if err := os.Chtimes(d.path(nameOf(number)), long, long); err != nil {
			t.Fatal(err)
		}
	}
	wantFile(t, "before the pruning", d, "used", "a", "used")

	if err := d.Prune(time.Now()); err != nil {
		t.Fatal(err)
	}
	wantFile(t, "after the pruning", d, "used", "a", "used")
	wantFile(t, "after the pruning", d, "unused", "a", "")
}
