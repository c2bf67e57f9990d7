package crate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/userapi"
)

// result returns an output that a job has written under a name, and that was delivered to a path.
func result(name, delivered, content string) *entry {
	file := userapi.RecordFile{Path: name, SHA256: filelist.Hash([]byte(content)), Size: int64(len(content))}
	item := rocrate.Item{RecordFile: file, Kind: rocrate.OfResult, Name: name, Place: "results/" + name}
	return &entry{Item: item, paths: []string{delivered}, names: []string{name}}
}

// newExport makes a project with some files, and takes options such as "+with -without" in its directory sub.
func newExport(t *testing.T, options string, files map[string]string) *Export {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		local := filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(local), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(local, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	e := &Export{Data: true, Project: top, Dir: filepath.Join(top, "sub")}
	e.Files = new(reproduce.Files)
	e.Hashes = hashindex.Open("", "")
	for option := range strings.FieldsSeq(options) {
		if option[0] == '+' {
			e.With = append(e.With, option[1:])
		} else {
			e.Without = append(e.Without, option[1:])
		}
	}
	if err := e.readPatterns(); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestPatternsChoose(t *testing.T) {
	const content, path = "12 13 14", "sub/run/chain.h5"
	type files = map[string]string
	inPlace := files{path: content}

	for _, c := range []struct {
		options, unlessAdded string
		files                files
		want                 string
	}{
		{"", "", inPlace, ""},
		{"-run", "", inPlace, withheld},
		{"-run/", "", nil, withheld},
		{"-sub/run", "", nil, withheld}, // from the top of the project
		{"-../sub/*/*.h5", "", nil, withheld},
		{"-*.h5", "", files{path: "edited"}, withheld},
		{"-ru", "", inPlace, ""},
		{"-run +run/chain.h5", "", inPlace, ""},
		{"-run +run/*.h5", "", inPlace, withheld},
		{"-run/chain.h5 +run/chain.h5", "", inPlace, withheld},

		{"-hush", "", files{"sub/hush/renamed": content}, withheld},
		{"-hush", "", files{"deep/hush/renamed": content}, withheld},
		{"-hush", "", files{"sub/hush/chain.h5": "12 13 15"}, ""},
		{"-hush", "", files{"sub/hush/copy": content, path: content}, withheld},
		{"-hush +run/chain.h5", "", files{"sub/hush/copy": content, path: content}, ""},
		{"-hush +hush/copy", "", files{"sub/hush/copy": content, path: content}, ""},

		{"", hidden, nil, hidden},
		{"+run", hidden, nil, ""},
		{"+chain.h5", hidden, nil, hidden}, // that is sub/chain.h5
		{"+run -*.h5", hidden, nil, withheld},
		{"+moved", noData, files{"sub/moved/chain.h5": content}, ""},
	} {
		e := newExport(t, c.options, c.files)
		en := result("chain.h5", path, content)
		en.unlessAdded = c.unlessAdded
		e.entries = []*entry{en}
		if err := e.choose(t.Context()); err != nil || en.whyNot != c.want {
			t.Errorf("%q with the files %v: the reason is %q (%v), want %q", c.options, c.files, en.whyNot, err, c.want)
		}
	}
}

func TestUnreadFilesHaveOneLine(t *testing.T) {
	for onlyNode, want := range map[bool]string{false: "that no job has read", true: "not read on the job's node"} {
		e := newExport(t, "", nil)
		e.study = new(rocrate.Study)
		e.Notef = t.Logf
		notes := result("notes.md", "notes.md", "ask about the prior")
		notes.Kind = rocrate.OfFolder
		notes.project = &sentProject{script: new(definition.Script), onlyNode: onlyNode}
		e.entries = []*entry{notes}

		e.decide(notes)
		e.reportUnread()
		if got := e.study.LeftOut; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("with onlyNode %t, the crate has the lines %q, want one with %q", onlyNode, got, want)
		}
	}
}

func TestSecretsAreLeftOut(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Export, *entry)
		want   string
	}{
		"although --with names it": {func(*Export, *entry) {}, withSecret},
		"with --allow-secrets":     {func(e *Export, _ *entry) { e.AllowSecrets = true }, ""},
		"as the subject":           {func(_ *Export, en *entry) { en.isSubject = true }, ""},
	} {
		e := newExport(t, "+log", nil)
		en := result("log", "sub/log", "login ada Betelgeuse")
		e.secretIn = map[string]string{en.SHA256: "PW"}
		c.change(e, en)
		if e.decide(en); en.whyNot != c.want {
			t.Errorf("%s: the reason is %q, want %q", name, en.whyNot, c.want)
		}
	}
}

func TestInputFollowsItsResult(t *testing.T) {
	for options, want := range map[string]string{"": elsewhere, "-run": withheld} {
		e := newExport(t, options, nil)
		input := result("table", "table", "1 2 3 4")
		input.Kind = rocrate.OfInput
		input.Input = &userapi.RecordInput{From: []userapi.RecordSource{{Job: "j1"}}}
		e.entries = []*entry{result("fit", "sub/run/fit", "1 2 3 4"), input}

		e.decideAll()
		e.settle()
		if input.whyNot != want {
			t.Errorf("%q: the reason for the input is %q, want %q", options, input.whyNot, want)
		}
	}
}

func TestCopiesOfExcludedFilesAreLeftOut(t *testing.T) {
	const content = "the referee is wrong"
	for options, want := range map[string]string{"": "", "-reply": withheld, "-reply +copy": ""} {
		e := newExport(t, options, nil)
		copied, tiny := result("copy", "sub/copy", content), result("tiny", "sub/tiny", "1")
		e.entries = []*entry{copied, tiny, result("reply/a", "sub/reply/a", content), result("reply/b", "sub/reply/b", "1")}

		e.decideAll()
		if copied.whyNot != want || tiny.whyNot != "" {
			t.Errorf("%q: the reasons for the copy and the tiny file are %q and %q, want %q and none",
				options, copied.whyNot, tiny.whyNot, want)
		}
	}
}

func TestExpiredContents(t *testing.T) {
	e := newExport(t, "", map[string]string{"renamed": "on the disk"})
	e.Notef = t.Logf
	for _, content := range []string{"on the disk", "lost", "lost", "a later job has it", ""} {
		en := result("f", "f", content)
		en.whyNot = expired
		e.entries = append(e.entries, en)
	}
	e.entries = append(e.entries, result("g", "g", "a later job has it"))

	if err := e.recoverExpired(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, false, false, false, true, true} {
		if got := e.entries[i].goesIn(); got != want {
			t.Errorf("entry %d goes in: %t, want %t", i, got, want)
		}
	}
	if got := e.leftOut.Lines(); len(got) != 1 || got[0] != expired+": f" {
		t.Errorf("left out: %q, want one expired file", got)
	}
}
