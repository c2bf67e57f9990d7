package direct

import (
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/packages"
)

func TestPackages(t *testing.T) {
	conda := strings.Fields("python pip zlib openssl matplotlib-base matplotlib swarp r-base r-mgcv")
	wheels := strings.Fields("emcee numpy scipy scikit_learn joblib PyYAML six pytest")
	var locked []packages.Package
	for kind, names := range map[string][]string{packages.Conda: conda, packages.Wheel: wheels} {
		for _, name := range names {
			locked = append(locked, packages.Package{Kind: kind, Name: name})
		}
	}

	type files = map[string]string
	const fit = "'''\nimport six\n'''\nimport os, numpy as np\nfrom sklearn.svm import SVC\nfrom . import joblib\n# import scipy\n"
	const imported = "Python numpy scikit_learn (imports)"
	const project = "[project]\r\ndependencies = ['emcee>=3']\r\n[dependency-groups]\r\ndev = ['pytest']\r\n"
	frozen := strings.Join(wheels, "==1\n") + "==1"
	for _, c := range []struct {
		from  string
		files files
		want  string
	}{
		{"r.txt", files{"r.txt": "\ufeffemcee==3\r\n-r b.txt", "b.txt": "pyyaml", "a.py": fit}, "Python emcee numpy pyyaml scikit_learn"},
		{"e.yml", files{"e.yml": "dependencies: [python=3, pip, conda-forge::swarp, {pip: [emcee]}]"}, "Python emcee swarp"},
		{"e.yml", files{"e.yml": "dependencies: [matplotlib, matplotlib-base]"}, "matplotlib"},
		{"a.py", files{"a.py": "# /// script\n# dependencies = ['emcee']\n# ///\n"}, "Python emcee"},
		{"pyproject.toml", files{"pyproject.toml": project}, "emcee"},
		{"../uv.lock", files{"../pyproject.toml": project}, "emcee"},
		{"pixi.lock", files{"pixi.toml": "[target.linux-64.dependencies]\nswarp = '*'\n[pypi-dependencies]\nsix = {}"}, "six swarp"},
		{"pixi.lock", files{"pyproject.toml": project + "[tool.pixi.dependencies]\nswarp = '*'"}, "emcee swarp"},
		{"r.txt", files{"r.txt": frozen, "r.in": "emcee"}, "emcee"},
		{"r.txt", files{"r.txt": frozen, "a.py": fit}, imported},
		{"e.yml", files{"e.yml": "dependencies: [" + strings.Join(conda, "=1=0, ") + ", {pip: [six==1]}]", "a.py": fit}, imported},
		{"expired.txt", files{"a.py": fit}, imported},
		{"current", files{"a.R": "library(mgcv)"}, "R r-mgcv (imports)"},
		{
			"current", files{"a.ipynb": `{"nbformat": 4, "cells": [{"cell_type": "code", "source": "%pwd\nimport emcee"}]}`},
			"Python emcee (imports)",
		},
	} {
		read := func(name string) ([]byte, error) {
			if text, exists := c.files[name]; exists {
				return []byte(text), nil
			}
			return nil, fs.ErrNotExist
		}
		d := &definition.Definition{
			Files: slices.Collect(maps.Keys(c.files)), Packages: &packages.Table{From: c.from},
			Lock: &packages.Lock{Environments: []packages.Environment{{Packages: locked}}},
		}

		found, isListed := Code{d, read, read}.Packages()
		var names []string
		for _, p := range found {
			names = append(names, p.Name)
		}
		if !isListed {
			names = append(names, "(imports)")
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s in %q: got %q, want %q", c.from, c.files, got, c.want)
		}
	}
}
