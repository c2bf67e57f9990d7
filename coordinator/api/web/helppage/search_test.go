package helppage

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func indexOf(t *testing.T, manual fs.FS) *searchIndex {
	t.Helper()
	x, err := newSearchIndex(manual)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// TestQuestions allows some misses, so that a page can be rewritten without a look at the search.
func TestQuestions(t *testing.T) {
	x, err := manualIndex()
	if err != nil {
		t.Fatal(err)
	}
	list, err := os.ReadFile("testdata/questions.txt")
	if err != nil {
		t.Fatal(err)
	}

	asked, missed := 0, 0
	for line := range strings.Lines(string(list)) {
		question, pages, isQuestion := strings.Cut(line, " | ")
		if !isQuestion {
			continue
		}
		var got []string
		hits := x.answer(question, "").Hits
		for _, h := range hits[:min(3, len(hits))] {
			page, _, _ := strings.Cut(h.URL[1:], "#")
			got = append(got, page, h.URL[1:])
		}
		if asked++; !slices.ContainsFunc(strings.Fields(pages), func(p string) bool { return slices.Contains(got, p) }) {
			missed++
			t.Logf("%q: got %v, want one of %v", question, got, strings.Fields(pages))
		}
	}
	if asked == 0 || missed > asked/10 {
		t.Errorf("%d of %d questions have no answer among the first three hits, want at most a tenth", missed, asked)
	}
	for name := range readTopics() {
		file, anchor, _ := strings.Cut(name, "#")
		if !slices.ContainsFunc(x.sections, func(s *section) bool { return s.page.file == file && s.anchor == anchor }) {
			t.Errorf("topics.txt names %s, which does not exist", name)
		}
	}
	for _, s := range x.sections {
		if folder, _, found := strings.Cut(s.page.file, "/"); found && audiences[folder].factor == 0 {
			t.Fatalf("add the folder %s to audiences", folder)
		}
	}
}

func TestHitsHaveTheirSectionAndText(t *testing.T) {
	x := indexOf(t, fstest.MapFS{
		"reference/definition-toml.md": {Data: []byte("# A\n## Logs\nDust.\n## `[[parameter]]`\nGas.\n")},
	})
	if hits := x.answer("checkbox", "").Hits; len(hits) != 1 || hits[0].URL != "/reference/definition-toml#parameter" {
		t.Errorf("a topic of a section: got %+v, want only the section on parameters", hits)
	}
	if hits := x.answer("syntax", "").Hits; len(hits) != 1 || len(hits[0].Snippet) == 0 {
		t.Errorf("a topic of a page without an introduction: got %+v, want one hit with a text", hits)
	}
}

func TestSearch(t *testing.T) {
	manual := fstest.MapFS{}
	for file, text := range map[string]string{
		"README.md":       "# Nebulae\n",
		"operators/a.md":  "# A\n## Same\nNebulae glow.\n## Keys\nThe max of jobs. A dry run. Give `--port` a value.\n",
		"users/a.md":      "# A\n## Same\nNebulae glow.\n## Abort\nIt retries.\n<!-- hidden -->\n",
		"users/values.md": "# C\nDust.\n",
		"reference/b.md": "# B\n## Keys\n| key | flag |\n| - | - |\n| `max_jobs` | `--dry-run`, `-p` |\n" +
			"## Messages\n```text\nit is not\n  there\n```\n",
	} {
		manual[file] = &fstest.MapFile{Data: []byte(text)}
	}
	x := indexOf(t, manual)

	for query, want := range map[string]string{
		"nebulae":           "/help/users/a#same", // before the same text for operators
		"How do I cancel?":  "/help/users/a#abort",
		"RETRYING":          "/help/users/a#abort",
		"sexagesimal":       "/help/users/values", // by topics.txt
		"max_jobs":          "/help/reference/b#keys",
		"--dry-run":         "/help/reference/b#keys",
		"-p":                "/help/reference/b#keys",
		`"it is not there"`: "/help/reference/b#messages",
		"hidden":            "",
		"?":                 "",
	} {
		got := ""
		if hits := x.answer(query, "/help").Hits; len(hits) > 0 {
			got = hits[0].URL
		}
		if got != want {
			t.Errorf("%s: the first hit is %q, want %q", query, got, want)
		}
	}
}

func TestSnippet(t *testing.T) {
	filler := strings.Repeat("and ", 100)
	var got string
	for _, part := range snippet(filler+"two stars "+filler, []queryPart{{typed: "star"}}) {
		if part.IsMatch {
			got += "*"
		}
		got += part.Text
	}
	want := "… " + filler[:4*4] + "two *stars " + filler[:34*4] + "…"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("snippet (-want +got):\n%s", diff)
	}
}
