package ownscript

import (
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// testProject is the working directory ~/study/work of a new user.
type testProject struct {
	*testing.T
	home, dir string
	notes     string
}

// newProject makes the files of a project with shell commands.
func newProject(t *testing.T, commands string) *testProject {
	home := delivery.WithoutLinks(t.TempDir())
	t.Setenv("HOME", home) // git must not read the developer's own list of ignored files
	t.Setenv("XDG_CONFIG_HOME", "")

	p := &testProject{T: t, home: home, dir: home + "/study/work"}
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	p.shell(commands)
	return p
}

func (p *testProject) shell(commands string) {
	p.Helper()
	cmd := exec.Command("bash", "-ec", commands)
	cmd.Dir = p.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		p.Fatalf("%s: %v\n%s", commands, err, out)
	}
}

// read expands "~" in the words of a command, as a shell does. The default command is "true".
func (p *testProject) read(c Command) (*Script, error) {
	words := []string{"true"}
	if c.Words != nil {
		words = slices.Clone(c.Words)
	}
	for i, word := range words {
		words[i] = strings.Replace(word, "~", p.home, 1)
	}

	c.Words = words
	c.Dir = p.dir
	c.StateDir = p.home + "/state"
	c.Account = new(Account)
	c.Resources = map[string]string{}
	c.Reporter = news.New(func(line string) { p.notes += line + "\n" })
	c.IsDryRun = true
	c.Ignored.LeavesOthers = true
	return Read(p.Context(), c)
}

func (p *testProject) mustRead(c Command) *Script {
	p.Helper()
	s, err := p.read(c)
	if err != nil {
		p.Fatalf("read the command %q: %v", c.Words, err)
	}
	return s
}

func TestWhatIsSent(t *testing.T) {
	const ignored = `mkdir plots raw; printf '*.png\nraw/\n*.dat\n' >.gitignore; touch a plots/old.png raw/1 x.dat y.dat`
	const data = "mkdir ../data; touch ../data/{x,y}"
	for _, c := range []struct {
		name, files string
		command     Command
		secrets     []string
		sent        string   // directories end with "/"
		arguments   []string // in the definition; nil: not checked
		note        string
	}{
		{
			name: "ignored but named", files: ignored, command: Command{Words: []string{"cat", "--in=x.dat"}},
			sent: "a, plots/, raw/, x.dat", arguments: []string{"--in=x.dat"},
		},
		{name: "regular expression", files: "touch .env", command: Command{Words: []string{"grep", ".*"}}},
		{name: "with", files: ignored, command: Command{With: []string{"y.dat"}}, sent: "a, plots/, raw/, y.dat"},
		{name: "without a match", files: "touch a", command: Command{Without: []string{"b"}}, sent: "a", note: "matches no file"},
		{
			name: "file above", files: data, command: Command{Words: []string{"cat", "../data/x"}},
			sent: "../data/, ../data/x", arguments: []string{"../data/x"}, note: "also work at the site: ../data/x",
		},
		{
			name: "absolute directory", files: data, command: Command{Words: []string{"ls", "~/study/data"}},
			sent: "../data/, ../data/x, ../data/y", arguments: []string{"../data"}, note: "Paths rewritten",
		},
		{
			name: "absolute file", files: "touch 'a b.txt'", command: Command{Words: []string{"cat", "~/study/work/a b.txt"}},
			sent: "a b.txt", arguments: []string{"a b.txt"}, note: "Paths rewritten",
		},
		{
			name: "absolute output", files: data, command: Command{Words: []string{"touch", "~/study/data/new"}},
			sent: "../data/", arguments: []string{"../data/new"},
		},
		{
			name: "path of the site", command: Command{Words: []string{"cat", "/no/such"}},
			arguments: []string{"/no/such"}, note: "these paths at the site: /no/such",
		},
		{
			name: "parent directory", files: data, command: Command{Words: []string{"find", "../.."}},
			arguments: []string{"../.."}, note: "not uploaded in full",
		},
		{
			name: "keys and tokens", files: "mkdir ~/.config; touch token ~/.config/{key.pem,other}",
			command: Command{With: []string{"~/.config"}}, secrets: []string{"token", "../../.config/key.pem"},
			sent: "../../.config/, ../../.config/other", note: "your key or a token",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newProject(t, c.files)
			for _, name := range c.secrets {
				info, err := os.Stat(p.dir + "/" + name)
				if err != nil {
					t.Fatal(err)
				}
				c.command.Secret = append(c.command.Secret, info)
			}
			s := p.mustRead(c.command)

			if got := sentPaths(s); got != c.sent {
				t.Errorf("sent %q, want %q", got, c.sent)
			}
			if c.arguments != nil && !slices.Equal(s.argv[1:], c.arguments) {
				t.Errorf("got the command %q, want the arguments %q", s.argv, c.arguments)
			}
			if !strings.Contains(p.notes, c.note) {
				t.Errorf("got the notes %q, want %q", p.notes, c.note)
			}
		})
	}
}

// sentPaths lists the Folder of a script, relative to the working directory.
func sentPaths(s *Script) string {
	var paths []string
	for _, f := range s.Folder {
		p := s.Origin.WrittenPath(s.Origin.Here, path.Clean(f.Path))
		if project.IsAncestor(p) {
			continue
		}
		if strings.HasSuffix(f.Path, "/") {
			p += "/"
		}
		paths = append(paths, p)
	}
	slices.Sort(paths)
	return strings.Join(paths, ", ")
}

func TestOldestFileIsSentFirst(t *testing.T) {
	for _, order := range [][2]string{{"a", "b"}, {"b", "a"}} {
		p := newProject(t, "touch -d 2001-01-01 "+order[0]+"; touch -d 2002-01-01 "+order[1])
		if got := p.mustRead(Command{}).Folder; len(got) != 2 || got[0].Path != order[0] {
			t.Errorf("got the files %v, want the order %v", got, order)
		}
	}
}

func TestRefusedScripts(t *testing.T) {
	jobScript := func(lines string) string { return `printf '#!/bin/sh\n` + lines + `\n' >job` }
	for _, c := range []struct{ name, files, script, want string }{
		{"missing", "", "missing.py", "no file missing.py"},
		{"for macOS", `printf '\xcf\xfa\xed\xfe' >model; echo ./model >m.sh`, "m.sh", "model was built for macOS"},
		{"partition", jobScript("#SBATCH -p gpu"), "job", "line 2: #SBATCH --partition=gpu: this option works only at your own site"},
		{"exclusive", jobScript(`\n#SBATCH --exclusive`), "job", "line 3: #SBATCH --exclusive: this option works only at your own site"},
		{"log above", jobScript("#SBATCH -o ../log"), "job", "must be in the working directory"},
		{"no time limit", jobScript("#SBATCH -t 0"), "job", "expected a time limit"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := newProject(t, c.files).read(Command{Words: []string{c.script}})
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
		})
	}
}

func TestDirectiveInAnotherEncoding(t *testing.T) {
	p := newProject(t, `printf '#!/bin/sh\n#SBATCH -o caf\xe9.log\n' >job`)
	p.mustRead(Command{Words: []string{"job"}})
	if !strings.Contains(p.notes, "line 2") || !strings.Contains(p.notes, "not UTF-8") {
		t.Errorf("got the notes %q, want a warning about the encoding of line 2", p.notes)
	}
}
