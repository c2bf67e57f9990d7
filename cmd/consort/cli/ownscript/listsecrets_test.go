package ownscript

import (
	"strings"
	"testing"

	"consort/cmd/consort/cli/ownscript/lists"
)

func TestVariablesOfPrivateList(t *testing.T) {
	p := newProject(t, `git init -q ..; echo ignored.yml >../.gitignore
		echo '{dependencies: [a], variables: {API_KEY: hush}}' | tee ../ignored.yml ../new.yml ../tracked.yml ignored.yml >new.yml
		git add ../tracked.yml`)
	for _, onlyNamed := range []bool{false, true} {
		s, err := p.read(Command{OnlyNamed: onlyNamed})
		if err != nil {
			t.Fatal(err)
		}
		for file, want := range map[string]bool{
			"new.yml": true, "../tracked.yml": true, "ignored.yml": false, "../ignored.yml": false, "../new.yml": false,
		} {
			list, err := s.readList(t.Context(), plan{Source: lists.Plain(file)})
			if err != nil {
				t.Fatal(err)
			}
			p.notes = ""
			got := s.variablesOf(t.Context(), list) != nil
			if got != want || !strings.Contains(p.notes, "API_KEY") {
				t.Errorf("%s gives its variables: %t, want %t, and their names in %q", file, got, want, p.notes)
			}
		}
	}
}

func TestTokenInPathOfIndex(t *testing.T) {
	for index, want := range map[string]bool{"https://example.org/t/ab12/simple": true, "https://example.org/simple": false} {
		p := newProject(t, "echo '-i "+index+"' >requirements.txt")
		_, err := p.read(Command{LookupEnv: func(name string) (string, bool) {
			value, isSet := map[string]string{"UV_INDEX": index}[name]
			return value, isSet
		}})
		if got := strings.Contains(p.notes, "may have a token"); err != nil || got != want {
			t.Errorf("%s gives a warning: %t (%v), want %t", index, got, err, want)
		}
	}
}
