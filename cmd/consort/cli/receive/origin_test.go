package receive_test

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/userapi"
)

func TestWhatComesBack(t *testing.T) {
	type byPath = map[string]string
	const backup, absent = ".consort-replaced/j1/", ""
	const linked = "mkdir ../common; printf old | tee ../common/{a,b}; ln -s ../common .; ln -s ../common/a link"

	for _, c := range []struct {
		name, files string
		command     ownscript.Command
		meanwhile   string // shell commands of the user while the job runs
		outputs     byPath // contents by stored path
		want        byPath // contents after the delivery
		withheld    byPath // reasons
	}{
		{name: "new file", outputs: byPath{"deep/file": "new"}, want: byPath{"deep/file": "new"}},
		{name: "changed file", files: "printf old >a", outputs: byPath{"a": "new"}, want: byPath{"a": "new", backup + "a": "old"}},
		{
			name: "edited meanwhile", files: "printf old >notes", meanwhile: "printf mine >notes",
			outputs: byPath{"notes": "new"}, want: byPath{"notes": "mine", "notes.j1": "new"},
		},
		{
			name: "ignored file", files: "printf old >a; echo a >.gitignore",
			outputs: byPath{"a": "new"}, want: byPath{"a": "new", backup + "a": "old"},
		},
		{
			name: "read-only file", files: "printf old >a; chmod a-w a",
			outputs: byPath{"a": "new"}, want: byPath{"a": "old", "a.j1": "new"},
		},
		{
			name: "hidden file", outputs: byPath{".bashrc": "new"},
			want: byPath{".bashrc": absent}, withheld: byPath{".bashrc": receive.WhyHidden},
		},
		{
			name: "hidden file on request", command: ownscript.Command{Fetch: []string{".bashrc"}},
			outputs: byPath{".bashrc": "new"}, want: byPath{".bashrc": "new"},
		},
		{
			name: "modules", files: "printf old >helper.py",
			outputs:  byPath{"helper.py": "new", "json.py": "new", "numpy/__init__.py": "new"},
			want:     byPath{"helper.py": "old", "json.py": absent, "numpy/__init__.py": absent},
			withheld: byPath{"helper.py": receive.WhyCode, "json.py": receive.WhyCode, "numpy/__init__.py": receive.WhyCode},
		},
		{
			name: "script and sourced file", files: "printf old >setup.env; printf '. ./setup.env' >job",
			command:  ownscript.Command{Words: []string{"sh", "job"}},
			outputs:  byPath{"job": "new", "setup.env": "new"},
			want:     byPath{"job": ". ./setup.env", "setup.env": "old"},
			withheld: byPath{"job": receive.WhyCode, "setup.env": receive.WhyCode},
		},
		{
			name: "outside the project", files: "mkdir ../out",
			command:  ownscript.Command{Words: []string{"touch", "~/study/out/named"}},
			outputs:  byPath{"out/named": "1", "out/other": "2"},
			want:     byPath{"../out/named": "1", "../out/other": absent},
			withheld: byPath{"../out/other": receive.WhyOutside},
		},
		{
			name: "above in a repository", files: "git init -q ..",
			outputs: byPath{".consort-above/1/a": "new"}, want: byPath{"../a": "new"},
		},
		{
			name: "pattern without dots", files: "git init -q ..",
			command: ownscript.Command{Words: []string{"ls", ".."}, Fetch: []string{"n*"}},
			outputs: byPath{".consort-above/1/new": "new"},
			want:    byPath{"../../new": absent}, withheld: byPath{"../../new": receive.WhyOutside},
		},
		{name: "linked file", files: linked, outputs: byPath{"link": "new"}, want: byPath{"../common/a": "old", "link.j1": "new"}},
		{
			name: "linked directory", files: linked,
			outputs: byPath{"common/b": "new"}, want: byPath{"../common/b": "new", backup + "common/b": "old"},
		},
		{
			name: "back into the directory", files: "printf old >d",
			outputs: byPath{".consort-above/1/work/d": "new"}, want: byPath{"d": "new", backup + "d": "old"},
		},
		{
			name: "other directory", files: "printf old | tee a b", command: ownscript.Command{Results: "out"},
			outputs: byPath{"a": "new"}, want: byPath{"a": "old", "out/a": "new", "out/b": absent},
		},
		{
			name: "the user's file is no earlier result", files: "mkdir o; printf old >o/found", command: ownscript.Command{Results: "o"},
			want: byPath{"o/found": "old"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newProject(t, c.files)
			origin := p.submit(c.command)
			p.shell(c.meanwhile)

			job := &userapi.Job{}
			job.ID = "j1"
			job.Phase = "COMPLETED"
			report, err := deliverStored(t.Context(), origin, job, c.outputs)
			if err != nil {
				t.Fatal(err)
			}

			for name, want := range c.want {
				got, err := os.ReadFile(filepath.Join(p.dir, name))
				if string(got) != want || errors.Is(err, fs.ErrNotExist) != (want == absent) {
					t.Errorf("%s contains %q (%v), want %q; the report is %v", name, got, err, want, report)
				}
			}

			reasons := byPath{}
			for _, w := range report.Withheld {
				reasons[w.Path] = w.Why
			}
			if !maps.Equal(reasons, c.withheld) {
				t.Errorf("withheld %q, want %q", reasons, c.withheld)
			}

			if leftover := report.Paths[delivery.Leftover]; leftover != nil {
				t.Errorf("reported %q as left over, want nothing, because no job has written these files", leftover)
			}
		})
	}
}

// testProject is the working directory ~/study/work of a new user.
type testProject struct {
	*testing.T
	home, dir string
}

func newProject(t *testing.T, commands string) *testProject {
	home := delivery.WithoutLinks(t.TempDir())
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", "")
	p := &testProject{t, home, home + "/study/work"}
	p.shell(commands)
	return p
}

func (p *testProject) shell(commands string) {
	p.Helper()
	if out, err := exec.Command("bash", "-ec", `mkdir -p "$0"; cd "$0"; `+commands, p.dir).CombinedOutput(); err != nil {
		p.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// submit expands "~" in the words of a command, as a shell does. The default command is "true".
func (p *testProject) submit(c ownscript.Command) *receive.Origin {
	p.Helper()
	c.Words = strings.Split(strings.ReplaceAll(cmp.Or(strings.Join(c.Words, "\n"), "true"), "~", p.home), "\n")
	c.Dir, c.StateDir = p.dir, p.home+"/state"
	c.Account, c.Resources = new(ownscript.Account), map[string]string{}
	c.Reporter = news.New(func(line string) { p.Log(line) })
	c.Ignored.LeavesOthers = true
	s, err := ownscript.Read(p.Context(), c)
	if err != nil {
		p.Fatalf("read the command %q: %v", c.Words, err)
	}
	return &s.Origin
}
