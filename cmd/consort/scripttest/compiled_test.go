package scripttest

import (
	"os"
	"path/filepath"
	"testing"

	"consort/shared/testenv"
)

// ownExtension has no MANIFEST.in for its header. Its build imports a package that the job must not get.
const ownExtension = `git init -q; mkdir fast; touch fast/__init__.py; echo '#define ANSWER 42' >fast/answer.h
cat >setup.py <<'END'
import sys
from setuptools import Extension, setup
if "bdist_wheel" in sys.argv:
    import tabulate
setup(name="fast", version="1", packages=["fast"], ext_modules=[Extension("fast._c", ["fast/c.c"])],
      setup_requires=["tabulate"])
END
cat >fast/c.c <<'END'
#include <Python.h>
#include "answer.h"
static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_c"};
PyMODINIT_FUNC PyInit__c(void) {
    PyObject *m = PyModule_Create(&module);
    PyModule_AddIntConstant(m, "answer", ANSWER);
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
	u.ok("git rm -qf --cached fast/answer.h; echo answer.h >.gitignore")
	u.want(125, "consort run a.py", "answer.h: No such file")
	u.ok("consort run --with fast/answer.h a.py; rm .gitignore", "answer 43 None")
	u.want(125, "sed -i s/43/unknown/ fast/answer.h; consort run a.py",
		"cannot build fast-1.zip: fast/answer.h:1", "undeclared", "!will try", "!Linking")
}

func TestArchiveWithOlderPrograms(t *testing.T) {
	testenv.Soak(t)
	old := testenv.Release{Commit: "d4ded39b7c20150739fa8872242d8ff0a281735d"}.Programs(t)

	t.Run("server", func(t *testing.T) {
		u := newUser(t, testenv.NeedChannel(t)...)
		u.startDevOf(old.Consort, "")
		u.until("consort site ls | grep -q online")
		u.runsWithWheel("the server")
	})
	t.Run("agent", func(t *testing.T) {
		f := newFederation(t)
		f.alice.env = append(f.alice.env, testenv.NeedChannel(t)...)
		f.operator.env = append(f.operator.env, "PATH="+filepath.Dir(old.Consort)+":/usr/bin:/bin")
		f.addSite("paris", "~/old")
		f.operator.ok("consort-agent --config ~/old/agent.toml allow --yes --scripts --key " + f.alice.ok("consort key"))
		f.alice.until("consort run --dry-run true")
		f.alice.runsWithWheel("the agent of paris")
	})
}

// runsWithWheel runs a script with a package whose newest version has only a source archive.
func (u *user) runsWithWheel(tooOld string) {
	u.ok(`mkdir -p ~/index ~/tabulate-99; cd ~; touch tabulate-99/c.c
		echo 'from setuptools import *; setup(name="tabulate", version="99", ext_modules=[Extension("c", ["c.c"])])' \
			>tabulate-99/setup.py
		tar czf index/tabulate-99.tar.gz tabulate-99`)
	u.ok(`printf -- "--find-links $HOME/index\ntabulate\n" >requirements.txt
		echo 'import tabulate; print("version", tabulate.__version__)' >a.py; consort run a.py`,
		tooOld+" needs an upgrade to build tabulate from source", "version 0.")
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
