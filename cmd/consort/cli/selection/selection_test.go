package selection

import (
	"cmp"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
)

// newProject runs shell commands in the working directory ~/study/work of a new user, and returns the default request.
func newProject(t *testing.T, commands string) Request {
	home := delivery.WithoutLinks(t.TempDir())
	t.Setenv("HOME", home) // git must not read the developer's own list of ignored files
	t.Setenv("XDG_CONFIG_HOME", "")

	dir := project.Dir{Here: home + "/study/work"}
	if err := os.MkdirAll(dir.Here, 0o700); err != nil {
		t.Fatal(err)
	}
	shell(t, dir, commands)
	dir.Levels = project.LevelsUp(dir.Shown(project.Of(dir.Here)))
	postpone := func([]Undecided) (*history.Decisions, error) { return nil, nil }
	return Request{Decide: postpone, Dir: dir, Results: dir.Here, Names: []Name{WorkingDir}, Hashes: hashindex.Open("", dir.Here), News: news.New(func(line string) { t.Log(line) })}
}

func shell(t *testing.T, dir project.Dir, commands string) {
	t.Helper()
	cmd := exec.Command("bash", "-ec", commands)
	cmd.Dir = dir.Here
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// inRepository makes ~/study the project, and tracks what the commands create there.
func inRepository(commands string) string { return "cd ..; git init -q; " + commands + "; git add .; " }

func mustSelect(t *testing.T, r Request) *List {
	t.Helper()
	list, err := Select(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// sentPaths ends directories with "/".
func sentPaths(list *List) string {
	var paths []string
	for p, f := range list.All() {
		if f.Info.IsDir() {
			p += "/"
		}
		paths = append(paths, p)
	}
	slices.Sort(paths)
	return strings.Join(paths, ", ")
}

func notesOf(list *List) (text string) {
	r := news.New(func(line string) { text += line + "\n" })
	r.IsDryRun = true
	r.SayAll(list.Notes())
	return text
}

func TestSelect(t *testing.T) {
	const ignored = `mkdir plots raw; printf '*.png\nraw/\n*.dat\n' >.gitignore; touch a plots/old.png raw/1 x.dat`
	const out = "git init -q; echo out/ >.gitignore; mkdir out; cd out; "
	const store = out + "mkdir m.zarr; echo {} >m.zarr/.zarray; echo 1 >m.zarr/0"
	data := inRepository("mkdir data; touch data/a; echo '*.big' >.gitignore")
	type reasons = map[string]Reason

	for _, c := range []struct {
		name, files      string
		produced, then   string // the files that a job has delivered, and shell commands after that
		without, results string
		names            []Name
		rows             []string
		sent, note       string
		why              reasons
	}{
		{name: "plain files", files: "mkdir d e; echo 1 | tee 'a b.txt' d/f; touch empty", sent: "a b.txt, d/, d/f, e/, empty"},
		{name: "hidden file", files: "touch a .env", sent: "a", note: "hidden: .env"},
		{name: "hidden but named", files: "touch .env", names: []Name{{".env", With}}, sent: ".env", why: reasons{".env": With}},
		{name: "caches", files: "mkdir __pycache__; touch a __pycache__/a.pyc .DS_Store", sent: "a"},
		{name: "virtual environment", files: "mkdir v; touch a v/pyvenv.cfg", sent: "a", note: "virtual environment: v"},
		{
			name: "ignored by git", files: "git init -q; " + ignored, sent: "a, plots/, raw/", note: "plots/old.png, raw",
			why: reasons{"a": InWorkingDir, "raw": Parent, "raw/1": Ignored, "x.dat": Ignored},
		},
		{name: "ignored without a repository", files: ignored, sent: "a, plots/, raw/", note: "plots/old.png, raw"},
		{
			name: "ignored but matched", files: ignored, names: []Name{{"x.dat", Matched}}, sent: "a, plots/, raw/, x.dat",
			note: "matches them or their directory: x.dat",
		},
		{name: "without", files: "mkdir d; touch a big.log d/b.log", without: "*.log", sent: "a, d/", why: reasons{"d/b.log": Excluded}},
		{
			name: "directory of the results", files: "mkdir -p out/d; touch a out/d/b", results: "out", produced: "out/d/b",
			sent: "a", note: "write it again: out/d/b",
		},
		{name: "own file among the results", files: "mkdir out; touch out/b", results: "out", sent: "out/, out/b"},
		{
			name: "symbolic links", sent: "../common/, ../common/a, common/, common/a, link", note: "are followed",
			files: `git init -q ..; echo 'secret*' >../.gitignore; mkdir ../common; touch ../common/{a,secret,.env}
				ln -s ../common .; ln -s ../common/a link`,
		},
		{name: "link and its target", files: "mkdir -p far/raw; ln -s far/raw .", sent: "far/, far/raw/, raw/", note: "raw and far/raw"},
		{name: "no regular files", files: "ln -s none broken; ln -s . loop; mkfifo pipe", note: "broken, loop, pipe"},
		{
			name: "rows", files: "touch a b", names: []Name{{"a", Named}}, rows: []string{"a", "b"}, sent: "a, b",
			why: reasons{"a": Named, "b": OfRow},
		},

		{name: "tracked", files: data, sent: "../data/, ../data/a", why: reasons{"../data": Elsewhere, "../data/a": Elsewhere}},
		{name: "hidden above", files: inRepository("touch .env"), note: "hidden: ../.env"},
		{
			name: "untracked and ignored", files: data + "mkdir -p fig/png; touch data/b.big private",
			sent: "../data/, ../data/a, ../fig/, ../fig/png/, ../private", note: "git ignores it: ../data/b.big",
		},
		{name: "without above", files: data, without: "../data", why: reasons{"../data/a": Excluded}},
		{
			name: "links above", files: inRepository("touch a ../outside; ln -s a near; ln -s ../outside far; ln -s . loop"),
			sent: "../a, ../far, ../near", note: "a pipe or a device: ../loop",
		},
		{name: "metadata of a package", files: inRepository("echo '*.egg-info' >.gitignore; mkdir {.,work}/p.egg-info")},
		{name: "deleted but tracked", files: data + "rm data/a", sent: "../data/"},
		{name: "ignored subdirectories", files: out + "mkdir -p a/b", sent: "out/, out/a/, out/a/b/"},

		{
			name: "produced and edited", files: out + "echo 1 | tee a b", produced: "out/a out/b", then: "echo 2 >out/b",
			sent: "out/, out/a", note: Edited.Message() + ": out/b", why: reasons{"out/a": Produced, "out/b": Edited},
		},
		{
			name: "produced store", files: store, produced: "out/m.zarr/.zarray out/m.zarr/0",
			sent: "out/, out/m.zarr/, out/m.zarr/.zarray, out/m.zarr/0",
		},
		{
			name: "half of a store", files: store, produced: "out/m.zarr/.zarray out/m.zarr/0", then: "touch out/m.zarr/1",
			sent: "out/", note: "git ignores it",
		},
		{
			name: "database with a new journal", files: out + "printf 'SQLite format 3' >r.db", produced: "out/r.db",
			then: "touch out/r.db-wal", sent: "out/, out/r.db, out/r.db-wal", why: reasons{"out/r.db-wal": Companion},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newProject(t, c.files)
			r.Names = append(r.Names, c.names...)
			r.Rows = c.rows
			r.Without = strings.Fields(c.without)
			r.Results = r.Local(c.results)
			r.CommandID = "earlier"
			produce(t, &r, c.produced)
			shell(t, r.Dir, c.then)
			list := mustSelect(t, r)

			if got := sentPaths(list); got != c.sent {
				t.Errorf("sent %q, want %q", got, c.sent)
			}
			if got := notesOf(list); !strings.Contains(got, c.note) || c.note == "" && got != "" {
				t.Errorf("got the notes %q, want %q", got, c.note)
			}
			for p, want := range c.why {
				if got := list.why(p); got != want {
					t.Errorf("the reason for %s is %d, want %d", p, got, want)
				}
			}
			if idle := list.IdlePatterns(); len(idle) > 0 {
				t.Errorf("the patterns %q match nothing, want all to match", idle)
			}
		})
	}
}

// produce makes some files the outputs of a job with the command "earlier".
func produce(t *testing.T, r *Request, paths string) {
	t.Helper()
	r.Produced.Files = map[string]history.ProducedFile{}
	for p := range strings.FieldsSeq(paths) {
		text, err := os.ReadFile(r.Local(p))
		if err != nil {
			t.Fatal(err)
		}
		r.Produced.Files[r.Local(p)] = history.ProducedFile{SHA256: filelist.Hash(text), Size: int64(len(text)), Grant: history.Grant{Command: "earlier"}}
	}
}

// why returns the reason of a path, or of the directory with which it is left out.
func (l *List) why(p string) Reason {
	why := l.sent[p].Reason
	for part := range project.WithFolders(p) {
		why = cmp.Or(why, l.leftOut[part])
	}
	return why
}

func TestLeftOutOfDatasets(t *testing.T) {
	r := newProject(t, "mkdir -p m.zarr/x; echo '*.tmp' >.gitignore; touch .env m.zarr/{.zgroup,.note,x/0,x/1.tmp,x/2}; ln -s none m.zarr/l")
	r.Without = []string{"2"}
	got := mustSelect(t, r).LeftOutOfDatasets()
	if want := []string{"m.zarr/.note", "m.zarr/l", "m.zarr/x/1.tmp", "m.zarr/x/2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEmptyDirectoriesAreLimited(t *testing.T) {
	list := mustSelect(t, newProject(t, "git init -q ..; echo '/[abf]*' >../.gitignore; mkdir -p ../a/{1..1000} ../b/{1..100} ../figures/png"))
	if list.Len() > maxEmptyDirs+2*minEmptyDirs || !list.Has("../figures/png") {
		t.Errorf("got %d directories, want about %d with ../figures/png", list.Len(), maxEmptyDirs)
	}
}

func TestAdviceOnSize(t *testing.T) {
	list := mustSelect(t, newProject(t, inRepository(`mkdir -p data/raw small work/cube; touch small/1 data/note work/a.py
		truncate -s 4M data/raw/{1,2}; truncate -s 2M work/cube/1; truncate -s 1M one.fits`)))
	got := list.AdviceOnSize(list.files())
	for _, want := range []string{
		"../data/raw (2 files, 8 MiB), cube (2 MiB)", "--without ../data/raw --without ./cube --without ../one.fits",
		"../consort.toml", `without = ["data/raw", "work/cube", "./one.fits"]`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got the advice %q, want it to have %q", got, want)
		}
	}
}

func TestFilesThatCannotBeSentAreRefused(t *testing.T) {
	for files, want := range map[string]string{
		`touch $'a\nb'`:                          "control characters",
		"ln -s .git/annex/objects/x/y cube.fits": "git annex get",
	} {
		r := newProject(t, inRepository(files))
		if _, err := Select(t.Context(), r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after %s: got the error %v, want one with %q", files, err, want)
		}
		r.Without = []string{"[ac]*"}
		mustSelect(t, r)
	}
}

func TestDerivedListsLeaveTheOriginal(t *testing.T) {
	r := newProject(t, inRepository("touch old new work/row"))
	r.Rows = []string{"row"}
	list := mustSelect(t, r)
	var stored script.Folder
	for _, p := range []string{"../old", "row"} {
		stored = append(stored, script.File{Entry: list.Entry(p, list.File(p))})
	}

	forSweep, aside := list.ForSweep(stored)
	if sentPaths(forSweep) != "../old, row" || !slices.Equal(aside, []string{"../new"}) || forSweep.why("row") != OfStoredRow {
		t.Errorf("the sweep gets %q without %q, want ../old and the row's file for all rows", sentPaths(forSweep), aside)
	}
	if trimmed := list.Drop(Vanished, []string{"../old"}); trimmed.Has("../old") || trimmed.why("../old") != Vanished {
		t.Errorf("after Drop, the list has %q, want ../old to be left out", sentPaths(trimmed))
	}
	if sentPaths(list) != "../new, ../old, row" || list.why("row") != OfRow || notesOf(list) != "" {
		t.Errorf("the original has %q and the notes %q, want it unchanged", sentPaths(list), notesOf(list))
	}
}

func TestPackagesLackWhatIsNotUploaded(t *testing.T) {
	const fill = `for d in work lib vendor/lib; do mkdir -p $d/pkg
		touch $d/setup.py $d/pkg/{a.py,local.py,.env,draft.py,wanted.py}; done
		printf 'local.py\nwanted.py\nvendor/\n' >.gitignore; echo local.py >vendor/lib/.gitignore; touch README.md`
	for _, c := range []struct {
		dir       string
		onlyNamed bool
		want      string
	}{
		{"../work", false, "../README.md ../reply.txt pkg/a.py pkg/new.py pkg/wanted.py setup.py"},
		{"../lib", false, "../README.md ../reply.txt pkg/a.py pkg/new.py setup.py"},
		{"../lib", true, "pkg/a.py pkg/new.py setup.py"},
		{"../vendor/lib", false, "pkg/a.py pkg/new.py setup.py"},
	} {
		r := newProject(t, inRepository(fill)+"touch {work,lib,vendor/lib}/pkg/new.py reply.txt")
		r.Without, r.OnlyNamed = []string{"draft.py"}, c.onlyNamed
		r.Names = append(r.Names, Name{"pkg/wanted.py", With})
		dir := project.Dir{Here: r.Local(c.dir)}
		isWithheld, err := mustSelect(t, r).WithheldFromPackage(t.Context(), dir.Here)
		if err != nil {
			t.Fatal(err)
		}

		all := strings.Fields("../README.md ../reply.txt pkg/.env pkg/a.py pkg/draft.py pkg/local.py pkg/new.py pkg/wanted.py setup.py")
		got := slices.DeleteFunc(all, func(p string) bool { return isWithheld(dir.Local(p)) })
		if strings.Join(got, " ") != c.want || isWithheld(dir.Local("pkg")) {
			t.Errorf("%+v: the build sees %q, and the directory pkg: %t", c, got, !isWithheld(dir.Local("pkg")))
		}
	}
}

func TestCodeMissingFromPackage(t *testing.T) {
	const fill = `mkdir -p work/vendor/lib/{pkg/sub,scripts,build/pkg}
		touch work/vendor/lib/{setup.py,scripts/local.py,build/pkg/__init__.py}
		touch work/vendor/lib/pkg/{__init__.py,local.py,local.txt,draft.py,sub/__init__.py}
		`
	const prefix = "vendor/lib/"
	for patterns, want := range map[string]string{
		"vendor/ build/":                   "",
		"vendor/ build/ local.* draft.py":  "pkg/local.py pkg/local.txt",
		"vendor/* build/ local.py":         "pkg/local.py",
		"/vendor /vendor/lib/pkg/sub /pkg": "pkg/sub",
		"vendor/**":                        "setup.py",
	} {
		script := fill + "echo '" + patterns + "' | tr ' ' '\\n' >work/.gitignore; "
		for _, setup := range []string{"cd ..; " + script, inRepository(script + "true")} {
			r := newProject(t, setup)
			r.Without = []string{"draft.py"}
			paths, err := mustSelect(t, r).CodeMissingFromPackage(t.Context(), r.Local(prefix))
			if got := strings.ReplaceAll(strings.Join(paths, " "), prefix, ""); got != want || err != nil {
				t.Errorf("after %s: got %q and the error %v, want %q", setup, got, err, want)
			}
		}
	}
}

func TestWithCompletesPackageInIgnoredDirectory(t *testing.T) {
	r := newProject(t, inRepository(`mkdir -p work/vendor/lib/pkg; printf 'vendor/\nlocal.py\n' >.gitignore
		touch work/vendor/lib/{setup.py,pkg/__init__.py,pkg/local.py}`))
	r.Names = append(r.Names, Name{"vendor/lib/pkg/local.py", With})
	list, dir := mustSelect(t, r), r.Local("vendor/lib")

	if paths, err := list.CodeMissingFromPackage(t.Context(), dir); paths != nil || err != nil {
		t.Errorf("the package lacks %q, with the error %v; want all its files", paths, err)
	}
}
