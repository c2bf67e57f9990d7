package study

import (
	"strings"
	"testing"
	"time"

	"consort/shared/userapi"
)

func TestCitationOfScripts(t *testing.T) {
	s := new(userapi.Study)
	for _, c := range []struct{ name, version, command, numpy string }{
		{"my-fit", "4", "python -u 'src/My fit.py' data.txt", "2.1"},
		{"my-fit", "5", "'src/My fit.py'", "2.2"},
		{"plot", "1", "uv run plot.py", "2.2"},
	} {
		ref := c.name + "--0123456789abcdef0123@" + c.version
		s.Codes = append(s.Codes, userapi.StudyCode{
			Ref: ref, Credit: userapi.Credit{Command: c.command},
			Dependencies: []userapi.Dependency{{Name: "numpy", Version: c.numpy}, {Name: "Python", Version: "3.13"}},
		})
		s.Steps = append(s.Steps, userapi.Step{
			StepFacts: userapi.StepFacts{Jobs: 1, Codes: map[string]int{ref: 1}, Ended: time.Unix(1e9, 0)},
			Project:   &userapi.StepProject{Commits: []userapi.Git{{Commit: strings.Repeat("a", 40)}}},
		})
	}

	want := "The results were computed with the scripts My fit.py (2 jobs) and plot.py, using Python 3.13 and " +
		"numpy (versions 2.1 and 2.2). The scripts were run from git commit aaaaaaaaaaaa."
	if got := Methods(s); got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	s.Codes[2].Dependencies = nil
	s.Codes[2].Files = []userapi.DefinitionFile{{Path: "definition.toml"}}
	want = "Of these, My fit.py used Python 3.13 and numpy (versions 2.1 and 2.2); plot.py used the software installed at the site."
	if got := Methods(s); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}

	want = `@misc{plot-1,
  title = {{Gas \& dust}},
  author = {van de Hulst, Jr., Henk and {The Survey Team} and Vera Rubin},
  year = {2001},
  note = {Script plot.py, git commit aaaaaaaaaaaa},
}`
	got := BibTeX(s, "Gas & dust", []Author{
		{Given: "Henk", Family: "van de Hulst", Suffix: "Jr."}, {Name: "The Survey Team", IsOrganisation: true}, {Name: "Vera Rubin"},
	})
	if !strings.Contains(got, want) || strings.Count(got, "@misc") != 2 {
		t.Errorf("got:\n%s\nwant one entry for each script, such as:\n%s", got, want)
	}
}
