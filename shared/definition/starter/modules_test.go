package starter

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestOwnModules(t *testing.T) {
	folder := fstest.MapFS{
		"a.py": {}, "b.py": {}, "p.py": {}, "p/__init__.py": {}, "p/x.py": {}, "p/q/z.py": {}, "all/one.py": {},
		"p/q/y.py":        {Data: []byte("from . import z\nfrom ..x import f\nfrom .... import a")},
		"loop.py":         {Data: []byte("import loop, a")},
		"all/__init__.py": {Data: []byte("__all__ = ['one']")},
	}
	for source, want := range map[string]string{
		"import numpy, a as b":                            "a.py",
		"\ufeffimport a\r\nimport \\\r\n b":               "a.py b.py",
		"def f():\n  try: import a; from b import *":      "a.py b.py",
		"from p import (f,  # it's\n  x as y,\n)":         "p/__init__.py p/x.py",
		"import p.q.y":                                    "p/__init__.py p/q/y.py p/q/z.py p/x.py",
		"import loop":                                     "a.py loop.py",
		"from all import *":                               "all/__init__.py all/one.py",
		"'''use:\nimport a\n'''\nfrom os import b # a, b": "",
	} {
		if got := strings.Join(OwnModules(folder, source), " "); got != want {
			t.Errorf("modules of %q: got %q, want %q", source, got, want)
		}
	}
}
