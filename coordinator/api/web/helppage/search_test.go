package helppage

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"consort/docs"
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
		for _, h := range x.answer(question, "").Hits {
			page, _, _ := strings.Cut(h.URL[1:], "#")
			got = append(got, page)
		}
		got = got[:min(3, len(got))]
		if asked++; !slices.ContainsFunc(strings.Fields(pages), func(p string) bool { return slices.Contains(got, p) }) {
			missed++
			t.Logf("%q: got %v, want one of %v", question, got, strings.Fields(pages))
		}
	}
	if asked == 0 || missed > asked/10 {
		t.Errorf("%d of %d questions have no answer among the first three hits, want at most a tenth", missed, asked)
	}
	for file := range readTopics() {
		if _, err := fs.Stat(docs.FS, file); err != nil {
			t.Errorf("topics.txt names a page that does not exist: %v", err)
		}
	}
	for _, s := range x.sections {
		if folder, _, found := strings.Cut(s.page.file, "/"); found && audiences[folder].factor == 0 {
			t.Fatalf("add the folder %s to audiences", folder)
		}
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
