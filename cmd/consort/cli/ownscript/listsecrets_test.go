package ownscript

import (
	"fmt"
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
			got, err := s.variablesOf(t.Context(), list)
			if (got != nil) != want || (err == nil) != want || !strings.Contains(fmt.Sprint(p.notes, err), "API_KEY") {
				t.Errorf("%s gives %v (%v) and %q, want their names, and a refusal: %t", file, got, err, p.notes, !want)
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

func TestPasswordInListIsRefused(t *testing.T) {
	for login, want := range map[string]bool{"ada:hush@": true, "ada:${PASSWORD}@": false, "ada@": false} {
		p := newProject(t, "echo '-i https://"+login+"example.org:8/simple' >requirements.txt")
		if err := p.mustRead(Command{}).checkLogins(); (err != nil) != want || strings.Contains(fmt.Sprint(err), "hush") {
			t.Errorf("%s gives %v, want a refusal without the password: %t", login, err, want)
		}
		if err := p.mustRead(Command{Without: []string{"requirements.txt"}}).checkLogins(); err != nil {
			t.Errorf("%s gives %v with --without, want no refusal", login, err)
		}
	}
}
