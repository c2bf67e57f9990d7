package layered

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// files has contents by path. "P/" stands for site-packages, and a content "-> X" for a link.
type files map[string]string

func expand(name string) string {
	return strings.Replace(name, "P/", "lib/python3.13/site-packages/", 1)
}

func (all files) layer(t *testing.T) Layer {
	l := Layer{Prefix: t.TempDir(), ProgramsOf: "/base"}
	for name, text := range all {
		path := filepath.Join(l.Prefix, expand(name))
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if target, isLink := strings.CutPrefix(text, "-> "); isLink {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(text), 0o500))
		}
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(text, "/base/") {
			l.Programs = append(l.Programs, expand(name))
		}
	}
	return l
}

func link(t *testing.T, base files, wheels ...files) (string, error) {
	prefix := filepath.Join(t.TempDir(), "env")
	t.Cleanup(func() { _ = exec.Command("chmod", "-R", "u+w", prefix).Run() })
	var layers []Layer
	for _, wheel := range wheels {
		layers = append(layers, wheel.layer(t))
	}
	_, err := Link(t.Context(), prefix, base.layer(t), layers)
	return prefix, err
}

// seen returns the files and the empty folders that a program finds, through all links.
func seen(t *testing.T, prefix string) files {
	out, err := exec.Command("find", "-L", prefix, "(", "-type", "f", "-o", "-empty", ")", "-printf", "%P\n").Output()
	if err != nil {
		t.Fatal(err)
	}
	found := files{}
	for name := range strings.FieldsSeq(string(out)) {
		text, _ := os.ReadFile(filepath.Join(prefix, name))
		found[strings.Replace(name, expand("P/"), "P/", 1)] = strings.ReplaceAll(string(text), prefix, "/env")
	}
	return found
}

func TestLink(t *testing.T) {
	for name, c := range map[string]struct {
		base   files
		wheels []files
		want   files
	}{
		"wheels share a namespace with the base, and the last one wins": {
			files{"P/ns/a/x.py": "a", "share/doc/a": "a"},
			[]files{{"P/ns/b.py": "b", "P/same": "1", "share/doc/b": "b"}, {"P/ns/c.py": "c", "P/same": "2"}},
			files{"P/ns/a/x.py": "a", "P/ns/b.py": "b", "P/ns/c.py": "c", "P/same": "2", "share/doc/a": "a", "share/doc/b": "b"},
		},
		"scripts and kernels start the environment's Python": {
			files{"bin/pytest": "#!/base/bin/python", "bin/test": "-> pytest", "share/k/kernel.json": "/base/bin/python"},
			[]files{{"bin/fit": "#!/base/bin/python"}},
			files{
				"bin/pytest": "#!/env/bin/python", "bin/test": "#!/env/bin/python", "bin/fit": "#!/env/bin/python",
				"share/k/kernel.json": "/env/bin/python",
			},
		},
		"a wheel replaces a distribution": {
			files{
				"P/My_Lib-1.dist-info/RECORD": "lib/old/a.py,,\n\"lib/b,c.py\",,\nns/lib.py,,\n../../../bin/old,,\n",
				"P/lib/old/a.py":              "", "P/lib/old/__pycache__/a.cpython-313.pyc": "", "P/lib/b,c.py": "",
				"P/ns/lib.py": "", "P/ns/other.py": "stays", "P/ns/__pycache__/other.cpython-313.pyc": "stays", "bin/old": "",
			},
			[]files{{"P/my_lib-2.dist-info/RECORD": "", "P/lib/new.py": "new"}},
			files{
				"P/my_lib-2.dist-info/RECORD": "", "P/lib/new.py": "new", "P/ns/other.py": "stays",
				"P/ns/__pycache__/other.cpython-313.pyc": "stays",
			},
		},
		"a wheel replaces an egg": {
			files{
				"P/a-1-py3.13.egg-info/top_level.txt": "a\nb\nns\n", "P/a-1-py3.13.egg-info/namespace_packages.txt": "ns\n",
				"P/a/old.py": "", "P/b.py": "", "P/ns/other.py": "stays",
			},
			[]files{{"P/a-2.dist-info/RECORD": "", "P/a/new.py": "new"}},
			files{"P/a-2.dist-info/RECORD": "", "P/a/new.py": "new", "P/ns/other.py": "stays"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			prefix, err := link(t, c.base, c.wheels...)
			if got := seen(t, prefix); err != nil || !maps.Equal(got, c.want) {
				t.Errorf("got %v (%v), want %v", got, err, c.want)
			}
		})
	}
}

func TestConflicts(t *testing.T) {
	outside := files{"secret": "x"}.layer(t).Prefix
	for name, layers := range map[string][2]files{
		"a link where a wheel has a folder": {{"share": "-> " + outside}, {"share/a": ""}},
		"an egg without a list":             {{"P/a-1.egg-info": ""}, {"P/a-2.dist-info/RECORD": ""}},
		"a list that is a link":             {{"P/a-1.dist-info/RECORD": "-> " + outside + "/secret"}, {"P/a-2.dist-info/RECORD": ""}},
	} {
		_, err := link(t, layers[0], layers[1])
		if _, isConflict := errors.AsType[*Conflict](err); !isConflict {
			t.Errorf("%s gives %v, want a Conflict", name, err)
		}
	}
}

func TestWithoutHardLinks(t *testing.T) {
	other, err := os.MkdirTemp("/dev/shm", "layered-")
	if err != nil {
		t.Skip("needs a second file system")
	}
	defer os.RemoveAll(other)
	defer exec.Command("chmod", "-R", "u+w", other).Run()

	wheel := files{"P/a.py": "a"}.layer(t)
	shared, err := Link(t.Context(), other+"/env", files{"bin/python": "", "lib/libz.so": ""}.layer(t), []Layer{wheel})
	before, _ := os.Stat(filepath.Join(wheel.Prefix, expand("P/a.py")))
	after, statErr := os.Stat(filepath.Join(other, "env", expand("P/a.py")))
	if err := errors.Join(err, statErr); err != nil {
		t.Fatal(err)
	}
	if os.SameFile(before, after) {
		t.Skip("needs a second file system")
	}
	if links, _ := exec.Command("find", other, "-type", "l", "-printf", "%P").Output(); string(links) != "env/lib/libz.so" {
		t.Errorf("the symbolic links are %q, want only the base's library", links)
	}
	if shared.Files != 0 || !after.ModTime().Equal(before.ModTime()) || after.Mode() != before.Mode() {
		t.Errorf("the copy is %v, with %v shared; want the time and mode of %v, and nothing shared", after, shared, before)
	}
}
