package rocrate

import (
	"encoding/json"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// The programs of the third release made the crates "scripts-1", with and without --data, from a sweep of a script, and
// a second script that gathers the sweep.
var storedCrates = []string{firstCrate, "testdata/scripts-1.crate.zip", "testdata/scripts-1-data.crate.zip"}

// TestCratesOfRelease: published crates pass without a warning for ever.
func TestCratesOfRelease(t *testing.T) {
	for _, name := range storedCrates {
		a := must(Open(name))
		defer a.Close()

		report, err := a.Check(t.Context())
		if err != nil || report.Warnings != nil || report.Foreign != nil {
			t.Errorf("%s: got %+v and %v, want a consistent crate without warnings", name, report, err)
		}
		t.Log("today's title:", a.title())
	}
}

// TestWordingCanChange runs TestCratesOfRelease with another template, and with other words in the source files.
func TestWordingCanChange(t *testing.T) {
	testenv.Slow(t)
	const word, phrase = `[a-z]{2}`, `[a-z] | [a-z]`
	sources := map[string]string{
		"study_page.tmpl":      "<p>Another page</p>",
		"study_page.go":        reworded("study_page.go", phrase),
		"study_metadata.go":    reworded("study_metadata.go", phrase),
		"study_citation.go":    reworded("study_citation.go", phrase),
		"metadata.go":          reworded("metadata.go", phrase),
		"../study/summary.go":  reworded("../study/summary.go", word),
		"../study/software.go": reworded("../study/software.go", phrase),
		"../study/cite.go":     reworded("../study/cite.go", phrase),
	}

	dir := t.TempDir()
	replace := map[string]string{}
	for name, text := range sources {
		replace[name] = filepath.Join(dir, filepath.Base(name))
		must(0, os.WriteFile(replace[name], []byte(text), 0o600))
	}
	overlay := filepath.Join(dir, "overlay.json")
	must(0, os.WriteFile(overlay, must(json.Marshal(map[string]any{"Replace": replace})), 0o600))

	out, err := exec.Command("go", "test", "-count=1", "-overlay", overlay, "-vet=off", "-v",
		"-run", "^TestCratesOfRelease$").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "today's title: reworded") {
		t.Errorf("got %v, want that the test passes with reworded titles:\n%s", err, out)
	}
}

// reworded returns a Go file with a further word in each string that matches a pattern.
func reworded(name, pattern string) string {
	english := regexp.MustCompile(pattern)
	positions := token.NewFileSet()
	source := must(parser.ParseFile(positions, name, nil, parser.ParseComments))

	ast.Inspect(source, func(n ast.Node) bool {
		if text, isLiteral := n.(*ast.BasicLit); isLiteral && text.Kind == token.STRING && english.MatchString(text.Value) {
			text.Value = text.Value[:1] + "reworded " + text.Value[1:]
		}
		_, isImport := n.(*ast.ImportSpec)
		return !isImport
	})

	var text strings.Builder
	must(0, format.Node(&text, positions, source))
	return text.String()
}
