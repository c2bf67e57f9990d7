package selection

import (
	"os"
	"strings"
	"testing"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/news"
)

func TestIgnoredFilesNeedADecision(t *testing.T) {
	const data = "echo data/ >.gitignore; mkdir data; touch data/{a,b}"
	for _, c := range []struct {
		name, files     string // the commands run at the top of the project
		produced, own   string
		with, without   string
		results         string
		onlyNamed       bool
		isWithoutGit    bool
		isRepeatable    bool
		asked, admitted string // the patterns, and the files that are sent if the user wants them all
	}{
		{name: "directory above", files: data, asked: "data", admitted: "../data/a ../data/b"},
		{
			name: "several patterns", files: `printf '*.fits\n/work/key\n*.none\n' >.gitignore; touch a.fits work/{b.fits,key,:c.fits}`,
			asked: "*.fits work/key", admitted: "../a.fits :c.fits b.fits key",
		},
		{
			name: "two files of patterns", files: "mkdir a b; echo '*' | tee {a,b}/.gitignore; touch {a,b}/1",
			asked: "a/* b/*", admitted: "../a/1 ../b/1",
		},
		{
			name: "the user's own patterns", files: "mkdir -p ~/.config/git; echo '*.bak' >~/.config/git/ignore; touch work/a.bak",
			asked: "*.bak", admitted: "a.bak",
		},
		{name: "no repository", files: "cd work; " + data, isWithoutGit: true, asked: "data", admitted: "data/a data/b"},
		{
			name: "nested repository", files: "git init -q sub; echo key >sub/.gitignore; touch sub/key",
			asked: "sub/key", admitted: "../sub/key",
		},
		{name: "link to an ignored file", files: data + "; ln -s ../data/a work/l", asked: "data", admitted: "../data/a ../data/b l"},
		{name: "ignored link", files: "echo far >.gitignore; mkdir ~/x; touch ~/x/1; ln -s ~/x far", asked: "far", admitted: "../far/1"},
		{name: "circular link", files: data + "; ln -s . data/loop", asked: "data", admitted: "../data/a ../data/b"},
		{name: "ignored working directory", files: "echo work >.gitignore; touch work/a", asked: "work", admitted: "a"},
		{name: "metadata", files: "echo '*-info' >.gitignore; mkdir p.egg-info; touch p.egg-info/a", asked: "*-info", admitted: "../p.egg-info/a"},
		{name: "partly named", files: data, with: "../data/a", asked: "data", admitted: "../data/a ../data/b"},
		{name: "partly produced", files: data, produced: "../data/a", asked: "data", admitted: "../data/a ../data/b"},
		{name: "own output with --reuse", files: data, produced: "../data/a", isRepeatable: true, asked: "data", admitted: "../data/b"},
		{name: "own file in -d", files: data, produced: "../data/a", results: "../data", asked: "data", admitted: "../data/b"},

		{name: "no files", files: "echo data/ >.gitignore; mkdir -p data/empty"},
		{name: "hidden", files: "printf '.env\nout\n' >.gitignore; mkdir out; touch .env out/.a"},
		{name: "environment", files: "echo 'v*' >.gitignore; mkdir -p venv v/conda/conda-meta; touch venv/pyvenv.cfg v/conda/a"},
		{name: "cache", files: "echo '*.pyc' >.gitignore; mkdir __pycache__; touch __pycache__/a.pyc"},
		{name: "outputs", files: data, produced: "../data/a ../data/b", admitted: "../data/a ../data/b"},
		{name: "outputs with --reuse", files: data, produced: "../data/a ../data/b", isRepeatable: true},
		{name: "own stream", files: "echo logs >.gitignore; mkdir logs; touch logs/a", own: "../logs/a"},
		{name: "named", files: data, with: "../data", admitted: "../data/a ../data/b"},
		{name: "excluded", files: data, without: "[ab]"},
		{name: "only named", files: "cd work; " + data, onlyNamed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			begin := "cd ..; git init -q; "
			if c.isWithoutGit {
				begin = "cd ..; "
			}
			r := newProject(t, begin+c.files)
			produce(t, &r, c.produced)
			r.Without = strings.Fields(c.without)
			r.Results = r.Local(c.results)
			r.OnlyNamed = c.onlyNamed
			r.IsRepeatable = c.isRepeatable
			r.CommandID = "earlier"
			if c.with != "" {
				r.Names = append(r.Names, Name{c.with, With})
			}
			if info, err := os.Stat(r.Local(c.own)); c.own != "" && err == nil {
				r.Own = append(r.Own, info)
			}

			var asked []string
			r.Decide = func(undecided []Undecided) (*history.Decisions, error) {
				if asked != nil {
					t.Fatalf("asked again, about %v; want one question", undecided)
				}
				all := history.Decisions{IsSent: map[string]bool{}}
				for _, u := range undecided {
					asked = append(asked, u.Pattern)
					all.IsSent[u.Pattern] = true
				}
				return &all, nil
			}
			list := mustSelect(t, r)

			if got := strings.Join(asked, " "); got != c.asked {
				t.Errorf("asked about %q, want %q", got, c.asked)
			}
			if got := strings.Join(list.files(), " "); got != c.admitted {
				t.Errorf("sent %q, want %q", got, c.admitted)
			}
		})
	}
}

func TestDecisionsThatCannotBeMeantAreRefused(t *testing.T) {
	r := newProject(t, inRepository("echo work >.gitignore; touch work/a"))
	r.Decisions.LeavesOthers = true
	if _, err := Select(t.Context(), r); err == nil || !strings.Contains(err.Error(), `"--with ."`) {
		t.Errorf("in an ignored directory, got the error %v, want the advice --with .", err)
	}

	r.Names = append(r.Names, Name{".", With})
	if list := mustSelect(t, r); !list.Has("a") {
		t.Errorf("with --with ., sent %q, want a", sentPaths(list))
	}

	r.Wanted = []string{"wrok"}
	if _, err := Select(t.Context(), r); err == nil || !strings.Contains(err.Error(), "--with-ignored wrok") {
		t.Errorf("got the error %v, want one about the unknown pattern", err)
	}
}

func TestDecisionAlsoHoldsForPackage(t *testing.T) {
	r := newProject(t, inRepository("mkdir work/pkg; echo local.py >.gitignore; touch work/{setup.py,pkg/{__init__,local}.py}"))
	r.Decisions.IsSent = map[string]bool{"local.py": false}
	if paths, err := mustSelect(t, r).CodeMissingFromPackage(t.Context(), r.Here); paths != nil || err != nil {
		t.Errorf("got the undecided files %q and the error %v, want no second question", paths, err)
	}
}

func TestDeclinedFilesHaveNoSideDoor(t *testing.T) {
	for _, c := range []struct {
		files     string
		names     []Name
		onlyNamed bool
	}{
		{files: "mkdir work/d; touch work/d/{a.key,b}", names: []Name{{"d/a.key", Matched}}},
		{files: "mkdir work/d; touch work/d/a.key", names: []Name{{"d", Named}}, onlyNamed: true},
		{files: "mkdir work/d; touch work/d/a.key", names: []Name{{"d", Named}}},
		{files: "mkdir ~/store; touch ~/store/a.key; ln -s ~/store work/d"},
	} {
		r := newProject(t, inRepository("echo '*.key' >.gitignore; "+c.files))
		r.Decisions.IsSent = map[string]bool{"*.key": false}
		if r.OnlyNamed = c.onlyNamed; c.onlyNamed {
			r.Names = nil
		}
		r.Names = append(r.Names, c.names...)
		if _, err := Select(t.Context(), r); err == nil || !strings.Contains(err.Error(), "--with d or --without '*.key'") {
			t.Errorf("after %s: got the error %v, want a refusal of d/a.key", c.files, err)
		}

		r.Names = append([]Name{WorkingDir, {"d", With}}, c.names...)
		if list := mustSelect(t, r); !list.Has("d/a.key") {
			t.Errorf("after %s: --with d sends %q, want d/a.key", c.files, sentPaths(list))
		}
	}
}

func TestAdmittedOutputsOfOtherCommandsAreSent(t *testing.T) {
	r := newProject(t, "git init -q; echo '*.dat' >.gitignore; touch a.dat")
	r.Produced.Files = map[string]history.ProducedFile{r.Local("a.dat"): {Grant: history.Grant{Command: "gen", Main: "make"}}}
	r.Main = "make"
	r.Results = r.Local("out")
	var said string
	r.News = news.New(func(line string) { said += line })
	if list := mustSelect(t, r); list.Has("a.dat") || !strings.Contains(said, "--with-ignored '*.dat'") {
		t.Errorf("sent %q and said %q, want a warning in place of the trial's output", sentPaths(list), said)
	}

	r.Decisions.IsSent = map[string]bool{"*.dat": true}
	if list := mustSelect(t, r); !list.Has("a.dat") {
		t.Errorf("sent %q, want a.dat, whose pattern the user has admitted", sentPaths(list))
	}
}

func TestWithoutGitNothingIsSentUnasked(t *testing.T) {
	r := newProject(t, "git init -q; echo key >.gitignore; touch key")
	t.Setenv("PATH", "")
	if _, err := Select(t.Context(), r); err == nil || !strings.Contains(err.Error(), "--yes") {
		t.Errorf("got the error %v, want one that asks for --yes", err)
	}
	r.IsConfirmed = true
	mustSelect(t, r)
}
