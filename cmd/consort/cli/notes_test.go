package cli

import (
	"strings"
	"testing"
)

// TestNotes checks that each command shows the notes of a job as text, and that the output for scripts has none.
func TestNotes(t *testing.T) {
	w := newWorld(t)
	for _, j := range w.jobs {
		j.Notes = []string{"left out: a\x1b[2J\nb.fits"}
	}
	check := func(args []string, text string) {
		t.Helper()
		if !strings.Contains(text, "left out: a") || !strings.Contains(text, " b.fits\n") || strings.Contains(text, "\x1b") {
			t.Errorf("%q printed %q, want the note in one line, without the escape", args, text)
		}
	}
	for _, job := range []string{series, failed} {
		check([]string{"get", job}, w.run("job", "get", job).out)
		for _, args := range [][]string{
			{"job", "wait", job}, {"job", "results", "ls", job},
			{"job", "results", "get", job, "-d", t.TempDir()},
		} {
			o := w.run(args...)
			check(args, o.err)
			if strings.Contains(o.out, "left out") {
				t.Errorf("%q: got the note on standard output: %q", args, o.out)
			}
		}
	}
}
