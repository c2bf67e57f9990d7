package ownscript

import (
	"fmt"
	"os"
	"testing"

	"consort/cmd/consort/cli/history"
	"consort/shared/filelist"
)

func TestCommit(t *testing.T) {
	const commit = `git add -A; git -c user.name=a -c user.email=a@example.org commit -qm a; `
	const clean = `git init -q ..; echo a >a; echo b >../b; echo '*.tmp' >.gitignore; ` + commit
	for commands, want := range map[string]string{
		"touch a":                          "none",
		"git init -q; touch a":             "none",
		"git init -q ~; touch a;" + commit: "none",

		clean + "touch -t 200101010000 a x.tmp .hidden": "false",
		clean + "echo c >a":                             "true",
		clean + "echo c >a; git add a":                  "true",
		clean + "rm ../b":                               "true",
		clean + "touch ../new":                          "true",
		clean + "printf made >out":                      "false",
		clean + "printf edit >out":                      "true",
		clean + `echo '* filter=x' >../.git/info/attributes; git config filter.x.clean 'echo ran'
			git config filter.x.required true; touch -t 200101010000 a`: "false",
	} {
		p := newProject(t, commands)
		record := history.New()
		made := history.Output{Content: history.Content{SHA256: filelist.Hash([]byte("made"))}}
		record.Add(&history.Step{Outputs: map[string]history.Output{p.dir + "/out": made}})

		got := "none"
		if git := p.mustRead(Command{}).Sources(t.Context(), record).Git; git != nil {
			got = fmt.Sprint(git.Modified)
		}
		if got != want {
			t.Errorf("after %s\nmodified is %s, want %s", commands, got, want)
		}
	}
}

func TestIgnoredDataIsNoChange(t *testing.T) {
	p := newProject(t, `git init -q; mkdir raw; touch a raw/n1 x.tmp; printf 'raw\n*.tmp\n' >.gitignore
		git add -A; git -c user.name=a -c user.email=a@example.org commit -qm a`)
	s := p.mustRead(Command{With: []string{"raw", "x.tmp"}})
	if git := s.Sources(t.Context(), history.New()).Git; git == nil || git.Modified {
		t.Errorf("the state is %+v, want a commit without changes", git)
	}
}

func TestLinksFromOlderRecord(t *testing.T) {
	p := newProject(t, "printf made >out; mkdir -p ~/state/produced")
	s := p.mustRead(Command{})
	text := fmt.Sprintf(`{"project": %q, "files": {%q: {"sha256": %q, "size": 4, "federation": "ours", "job": "j1"}}}`,
		p.dir, p.dir+"/out", filelist.Hash([]byte("made")))
	if err := os.WriteFile(p.home+"/state/produced/"+filelist.Hash([]byte(p.dir))[:32]+".json", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	record, err := history.Open(s.StateDir, p.dir, s.Places()...)
	if err != nil {
		t.Fatal(err)
	}

	for federation, want := range map[string]string{"ours": "j1", "other": ""} {
		s.Origin.Federation = federation
		if got := s.Sources(t.Context(), record).Files; len(got) != 1 || got[0].Job != want {
			t.Errorf("the links for the federation %s are %v, want one with the job %q", federation, got, want)
		}
	}
}

func TestDependencyListsAreInputs(t *testing.T) {
	p := newProject(t, "touch fit.py notes.txt; echo '-r base.txt' >requirements.txt; echo numpy >base.txt")
	s := p.mustRead(Command{Words: []string{"fit.py"}})
	s.dependencies.used = s.dependencies.chosen
	s.Sources(t.Context(), history.New())
	in := s.Inputs(t.Context())
	in.Narrow()

	for name, want := range map[string]bool{"fit.py": true, "requirements.txt": true, "base.txt": true, "notes.txt": false} {
		if _, got := in.Files[p.dir+"/"+name]; got != want {
			t.Errorf("%s is an input: %t, want %t", name, got, want)
		}
	}
}
