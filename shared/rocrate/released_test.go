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

	"github.com/google/go-cmp/cmp"

	"consort/shared/testenv"
)

// The programs of the fourth release made sealedCrate from three steps in paper/scripts: a sweep of scale.sh, collect.sh
// and shift.sh. The last one has read ../data/offset.txt, which --without has excluded. No job has read
// ../reply-to-referee.txt.
const sealedCrate = "testdata/scripts-2.crate.zip"

// storedCrates has the number of warnings that the release itself gave for each crate. The programs of the third release
// made the crates "scripts-1", with and without --data, from a sweep of a script, and a second script that gathers the sweep.
var storedCrates = map[string]int{
	firstCrate:                          0,
	"testdata/scripts-1.crate.zip":      0,
	"testdata/scripts-1-data.crate.zip": 0,
	sealedCrate:                         1, // about the excluded file
}

// TestCratesOfRelease: published crates pass without a new warning for ever.
func TestCratesOfRelease(t *testing.T) {
	for name, warnings := range storedCrates {
		a := must(Open(name))
		defer a.Close()

		report, err := a.Check(t.Context())
		if err != nil || len(report.Warnings) != warnings || report.Foreign != nil {
			t.Errorf("%s: got %+v and %v, want a consistent crate with %d warnings", name, report, err, warnings)
		}
		t.Log("today's title:", a.title())
	}
}

// TestSealedCrateOfRelease checks what a reproduction needs: the files that a sealed list proves, and the excluded one.
func TestSealedCrateOfRelease(t *testing.T) {
	a := must(Open(sealedCrate))
	defer a.Close()

	report := must(a.Check(t.Context()))
	if a.Format != 2 || report.Jobs != 4 || report.Unsigned != 0 {
		t.Errorf("got format %d and %+v, want format 2 with 4 signed jobs", a.Format, report)
	}

	last := a.Codes[len(a.Codes)-1].Ref
	source := a.Source(last)
	if !source.Definition.IsSealed() || !source.HasHidden() {
		t.Errorf("%s: got sealed %t and hidden entries %t, want both", last, source.Definition.IsSealed(), source.HasHidden())
	}

	var shown []string
	for _, f := range source.Folder {
		shown = append(shown, f.Path)
	}
	want := []string{".consort-above/1/data/", ".consort-above/1/data/factor.txt", "scale.sh", "collect.sh", "shift.sh", "all.txt"}
	if diff := cmp.Diff(want, shown); diff != "" {
		t.Errorf("entries that the list of %s shows (-want +got):\n%s", last, diff)
	}

	excluded := []WithheldFile{{Code: last, Path: ".consort-above/1/data/offset.txt"}}
	if diff := cmp.Diff(excluded, a.Withheld); diff != "" {
		t.Errorf("excluded files (-want +got):\n%s", diff)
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
