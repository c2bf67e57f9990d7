package scripttest

import (
	"os"
	"testing"

	"consort/shared/testenv"
)

// ownExtension has no MANIFEST.in for its header. Its build imports a package that the job must not get.
const ownExtension = `git init -q; mkdir fast; touch fast/__init__.py; echo '#define ANSWER 42' >fast/answer.h
cat >setup.py <<'END'
import os, sys
from setuptools import Extension, setup
if "bdist_wheel" in sys.argv:
    import tabulate
setup(name="fast", version="1", packages=["fast"], ext_modules=[Extension("fast._c", ["fast/c.c"],
      define_macros=[("N", os.environ.get("N", "0"))])],
      setup_requires=["tabulate"])
END
cat >fast/c.c <<'END'
#include <Python.h>
#include "answer.h"
static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_c"};
PyMODINIT_FUNC PyInit__c(void) {
    PyObject *m = PyModule_Create(&module);
    PyModule_AddIntConstant(m, "answer", ANSWER + N);
    return m;
}
END
cat >a.py <<'END'
import importlib.util, fast._c
print("answer", fast._c.answer, importlib.util.find_spec("tabulate"))
END
echo '-e .' >requirements.txt; git add .
`

func TestOwnExtension(t *testing.T) {
	testenv.Slow(t)
	u := atDev(t, testenv.NeedChannel(t)...)
	u.ok(ownExtension+"consort run a.py; ls", "answer 42 None", "!Warning", "!egg-info")
	if !testenv.SoakTier() {
		return
	}

	u.ok("touch fast/c.c; echo >>a.py; consort run a.py", "answer 42 None", "!Choosing")
	u.ok("sed -i s/42/43/ fast/answer.h; consort run a.py", "answer 43 None")
	u.ok(`echo 'extra-build-variables.fast.N = "100"' >uv.toml; consort run a.py; rm uv.toml`, "answer 143 None")
	u.ok("git rm -qf --cached fast/answer.h; echo answer.h >.gitignore")
	u.want(125, "consort run --no-ignored a.py", "answer.h: No such file")
	u.ok("consort run --with fast/answer.h a.py; rm .gitignore", "answer 43 None")
	u.want(125, "sed -i s/43/unknown/ fast/answer.h; consort run a.py",
		"cannot build fast-1.zip: fast/answer.h:1", "undeclared", "!will try", "!Linking")
}

// The packages take turns, because each build needs much memory.
func TestCompiledPackages(t *testing.T) {
	testenv.Soak(t)
	const archives = testenv.Channels + "/compiled"
	if _, err := os.Stat(archives); err != nil {
		testenv.Skip(t, `needs the archives of "scripts/sites/channel-install soak"`)
	}
	u := atDev(t, append(testenv.NeedChannel(t), "PIP_FIND_LINKS="+archives)...)
	for name, module := range map[string]string{
		"esutil": "esutil.htm", "celerite": "celerite.solver", "classy": "classy", "ultranest": "ultranest.mlfriends",
	} {
		u.ok("echo "+name+" >requirements.txt; echo 'import "+module+"; print(6 * 7, 1)' >a.py; consort run --yes a.py",
			"so the site builds it", "42 1", "!Warning")
	}
}
