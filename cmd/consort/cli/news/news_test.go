package news

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli/project"
	"consort/shared/filestamp"
)

func TestOnlyNewsIsPrinted(t *testing.T) {
	state := t.TempDir()
	top := filepath.Join(t.TempDir(), "paper")
	if err := os.Mkdir(top, 0o700); err != nil {
		t.Fatal(err)
	}
	ignored := Topic{Text: "ignored"}
	check := func(what, command, want string, run func(r *Reporter)) {
		t.Helper()
		var lines []string
		r := New(func(line string) { lines = append(lines, line) })
		r.Remember(state, project.Dir{Here: top}, command)
		run(r)
		r.Save()
		if got := strings.Join(lines, "|"); got != want {
			t.Errorf("%s: printed %q, want %q", what, got, want)
		}
	}
	usual := func(r *Reporter) {
		r.Say(ignored, "raw", "1.log")
		r.Say(Aside("aside"))
		r.Say(Detail("detail"))
		r.Warnf("urgent")
	}

	check("quiet", "fit", "urgent", func(r *Reporter) { r.IsQuiet = true; usual(r) })
	check("after quiet", "fit", "ignored: raw, 1.log|aside", usual)
	check("repeated", "fit", "", usual)
	check("another command", "plot", "", usual)
	check("dry run", "fit", "ignored: raw, 1.log|aside|detail|urgent", func(r *Reporter) { r.IsDryRun = true; usual(r) })
	check("failure", "fit", "ignored: raw, 1.log|urgent", func(r *Reporter) { usual(r); r.AfterFailure() })
	check("new items", "plot", "ignored: cal", func(r *Reporter) { r.Say(ignored, "raw", "1.log", "cal") })
	check("from a subdirectory", "", "", func(r *Reporter) {
		r.Remember(state, project.Dir{Here: filepath.Join(top, "src"), Levels: 1}, "model")
		r.Say(ignored, "../raw")
	})
	check("always", "fit", "stale|working", func(r *Reporter) { usual(r); r.Insistf("stale"); r.Progressf("working") })

	check("facts vanish", "fit", "", func(*Reporter) {})
	check("another script", "plot", "urgent", usual)
	check("facts return", "fit", "ignored: raw, 1.log|urgent", usual)

	if filestamp.Identity(top) != "" {
		if err := os.Rename(top, top+"2"); err != nil {
			t.Fatal(err)
		}
		top += "2"
		check("renamed project", "fit", "", usual)
	}
	top = t.TempDir()
	check("another project", "fit", "ignored: raw, 1.log|aside|urgent", usual)
}

func TestFailureRepeatsNothingThatWasJustPrinted(t *testing.T) {
	var lines []string
	r := New(func(line string) { lines = append(lines, line) })
	r.Notef("a fact")
	r.AfterFailure()
	if len(lines) != 1 {
		t.Errorf("printed %q, want the fact once", lines)
	}
}
