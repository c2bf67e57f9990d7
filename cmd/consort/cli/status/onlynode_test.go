package status

import (
	"fmt"
	"strings"
	"testing"

	"consort/cmd/consort/cli/history"
)

func TestFilesNotReadOnNode(t *testing.T) {
	const chain = "edit notes; edit todo; fit <model >chain; plot <chain >fig; "
	for _, c := range []struct {
		events, hint string
		isUpToDate   bool
	}{
		{chain + "edit new", "", true},
		{chain + "edit notes", "notes changed, but was not read on the job's node; workers on other nodes", true},
		{chain + "edit notes; edit todo", "notes, todo changed, but were", true},
		{chain + "edit notes; accept notes", "", true},
		{chain + "edit notes; accept notes; edit notes", "notes changed", true},
		{chain + "edit notes; fit <model >chain; plot <chain >fig", "", true},
		{chain + "edit notes; edit model", "", false},
		{chain + "rm notes", "", true},
		{"fit <model >chain; sum >table; fit <model >chain", "chain changed", true},
	} {
		w := newWorld(t)
		w.onlyNode = true
		w.do(c.events)
		r, lines := w.report()
		isRight := len(r.Hints) == 0 && c.hint == "" || len(r.Hints) == 1 && c.hint != "" && strings.HasPrefix(r.Hints[0], c.hint)
		if !isRight || r.UpToDate != c.isUpToDate || len(r.Warnings) > 0 {
			t.Errorf("%s\n%s\nwant the hint %q, no warning, and up to date: %t", c.events, lines, c.hint, c.isUpToDate)
		}
	}
}

func TestKeptRowsKeepTheirUnreadFiles(t *testing.T) {
	w := newWorld(t)
	w.onlyNode = true
	w.do("edit notes; scan >row1; edit notes; scan >row1 >row2")
	steps := w.record.Steps()
	steps[1].Inputs.Inherit(steps[0].Inputs)

	if r, lines := w.report(); len(r.Hints) != 1 || !strings.HasPrefix(r.Hints[0], "notes changed") {
		t.Errorf("got\n%s\nwant a hint, because the first row has received the old notes", lines)
	}
}

func TestManyUnreadFilesAreStored(t *testing.T) {
	w := newWorld(t)
	w.onlyNode = true
	stateDir := t.TempDir()
	open := func() {
		var err error
		if w.record, err = history.Open(stateDir, w.dir, ""); err != nil {
			t.Fatal(err)
		}
	}
	open()
	for i := range 50 {
		w.do(fmt.Sprint("edit notes", i))
	}
	w.do("fit <model >chain; edit notes7")
	if err := w.record.Save(w.record.Steps()[0]); err != nil {
		t.Fatal(err)
	}

	open()
	if r, lines := w.report(); len(r.Hints) != 1 || !strings.HasPrefix(r.Hints[0], "notes7 changed") {
		t.Errorf("from the stored record, got\n%s\nwant a hint for notes7", lines)
	}
}
