package ownscript

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/shared/definition"
	"consort/shared/packages/wanted"
)

func withVariables(c Command, variables map[string]string) Command {
	c.Key = "ed25519:" + strings.Repeat("A", 43)
	c.LookupEnv = func(name string) (string, bool) {
		value, isSet := variables[name]
		return value, isSet
	}
	return c
}

func (p *testProject) bundleWith(c Command, variables map[string]string, change func(*Script)) *definition.Bundle {
	p.Helper()
	s, err := p.read(withVariables(c, variables))
	if err != nil {
		p.Fatal(err)
	}
	if change != nil {
		change(s)
	}
	made, err := s.Project(p.Context(), nil)
	if err != nil {
		p.Fatal(err)
	}
	return made.Bundle
}

func TestRefusedVariablesAndNotebooks(t *testing.T) {
	p := newProject(t, "echo text >a.ipynb")
	for want, c := range map[string]Command{
		"UNSET is not set":       {Env: []string{"UNSET"}},
		"reserved names":         {Env: []string{"PATH=/bin"}},
		"not a valid name":       {Env: []string{"a b=1"}},
		"not UTF-8":              {Env: []string{"A=\xff"}},
		"takes no value":         {SecretNames: []string{"TOKEN=hush"}},
		"empty or not set":       {SecretNames: []string{"UNSET"}},
		"both --env and":         {SecretNames: []string{"TOKEN"}, Env: []string{"TOKEN"}},
		"takes no arguments":     {Words: []string{"a.ipynb", "--cores", "2"}},
		"not a Jupyter notebook": {Words: []string{"a.ipynb"}},
	} {
		_, err := p.read(withVariables(c, map[string]string{"TOKEN": "hush"}))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q and no secret", err, want)
		}
	}
}

func TestOptionOverridesListedVariable(t *testing.T) {
	p := newProject(t, "")
	s, err := p.read(withVariables(Command{Env: []string{"BAND=g"}}, nil))
	if err != nil {
		t.Fatal(err)
	}
	s.listedVariables = map[string]string{"BAND": "r", "FORM": "{x}", "PATH": "/bin"}
	b, err := s.bundle(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	d := b.Definition

	if want := map[string]string{"BAND": "g", "FORM": "{{x}"}; !maps.Equal(d.Run.Environment, want) {
		t.Errorf("got %v, want %v", d.Run.Environment, want)
	}
	list := &lists.List{List: &wanted.List{Variables: map[string]string{"PATH": "/bin"}}}
	if _, err := s.variablesOf(t.Context(), list); err == nil || !strings.Contains(err.Error(), `"PATH"`) {
		t.Errorf("got the error %v, want a refusal of PATH", err)
	}
}

func TestPythonPath(t *testing.T) {
	p := newProject(t, "git init -q ..; mkdir lib ../src; ln -s study ~/link")
	own := map[string]string{"PYTHONPATH": "lib:/opt/lib:" + p.home + "/link/src:../..:" + p.dir + "/lib/"}
	plain := p.bundleWith(Command{}, nil, nil)

	for name, c := range map[string]struct {
		env        []string
		change     func(*Script)
		want, note string
	}{
		"default":      {want: "lib:../src", note: "does not get them: /opt/lib, ../.."},
		"explicit":     {env: []string{"PYTHONPATH=/opt/lib:lib"}, want: "/opt/lib:lib", note: "look for it at the site"},
		"empty":        {env: []string{"PYTHONPATH="}},
		"stored sweep": {change: func(s *Script) { s.Earlier = plain }, note: "add --env PYTHONPATH"},
		"edited sweep": {env: []string{"PYTHONPATH"}, change: func(s *Script) { s.Earlier = plain }, want: "lib:../src"},
	} {
		p.notes = ""
		got := strings.Join(p.bundleWith(Command{Env: c.env}, own, c.change).Definition.Script.PythonPath, ":")
		if got != c.want || !strings.Contains(p.notes, c.note) {
			t.Errorf("%s: got %q with %q, want %q with %q", name, got, p.notes, c.want, c.note)
		}
	}
}

func TestDigestIgnoresValueOfSecret(t *testing.T) {
	p := newProject(t, "")
	c := Command{SecretNames: []string{"https_proxy", "HTTPS_PROXY"}}
	a := p.bundleWith(c, map[string]string{"https_proxy": "a", "HTTPS_PROXY": "a"}, nil)
	b := p.bundleWith(c, map[string]string{"https_proxy": "b", "HTTPS_PROXY": "c"}, nil)
	if a.Digest != b.Digest {
		t.Errorf("got %s and %s, want one digest", a.Digest, b.Digest)
	}
}

func TestModulesOfNotebookAreSource(t *testing.T) {
	p := newProject(t, `echo a=1 | tee model.py >other.py; echo '{"nbformat": 4, "cells": [
		{"cell_type": "markdown", "source": "import other"},
		{"cell_type": "code", "source": ["!echo (\n", "import model"]}]}' >a.ipynb`)
	got := p.bundleWith(Command{Words: []string{"a.ipynb"}, Packages: NoPackages}, nil, nil).Definition.Files
	if want := []string{definition.FolderFile, "source/a.ipynb", "source/model.py"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestValuesOfNotebook(t *testing.T) {
	for _, dir := range []string{"nb", "my [old] nb"} {
		p := newProject(t, `d='`+dir+`'; mkdir "$d"; echo '{"nbformat": 4, "cells": []}' >"$d/a.ipynb"`)
		b := p.bundleWith(Command{Words: []string{dir + "/a.ipynb"}}, nil, nil)
		if got := b.Definition.Outputs[1].File; got != dir+"/values.json" {
			t.Errorf("the table reads %s, want the file in %s", got, dir)
		}
	}
}
