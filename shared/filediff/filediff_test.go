package filediff

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"consort/shared/testenv"

	"consort/shared/definition"
)

func TestCompare(t *testing.T) {
	got := compare(
		map[string][]byte{"a": []byte("1\n2\n3\n4\n5\n6\n7\n"), "binary": {0}, "gone": []byte("x"), "same": {0}},
		map[string][]byte{"a": []byte("1\n2\n3\n4\nnew\n5\n6\n"), "binary": {0, 1}, "same": {0}})
	const want = "--- old/a\n+++ new/a\n@@ -2,6 +2,6 @@\n 2\n 3\n 4\n+new\n 5\n 6\n-7\n" +
		"Files old/binary and new/binary differ\n" +
		"--- old/gone\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-x\n\\ No newline at end of file\n"
	if got != want {
		t.Errorf("got\n%s", got)
	}
}

// TestPatchApplies: the program patch makes the new file from the old one and the difference.
func TestPatchApplies(t *testing.T) {
	testenv.Need(t, "patch")
	path := filepath.Join(t.TempDir(), "f")
	check := func(t rapid.TB, a, b string) {
		if err := os.WriteFile(path, []byte(a), 0o600); err != nil {
			t.Fatal(err)
		}
		diff := compare(map[string][]byte{"f": []byte(a)}, map[string][]byte{"f": []byte(b)})
		cmd := exec.Command("patch", "--force", "--fuzz=0", path)
		cmd.Stdin = strings.NewReader(diff)
		out, err := cmd.CombinedOutput()
		if got, _ := os.ReadFile(path); err != nil || string(got) != b {
			t.Fatalf("%v: %s\n%.2000s", err, out, diff)
		}
	}
	text := rapid.StringMatching(`((a|b|c)\n|(d\n){8}){0,12}e?`)
	rapid.Check(t, func(t *rapid.T) { check(t, text.Draw(t, "a"), text.Draw(t, "b")) })

	var a, b strings.Builder // too many lines to compare all pairs
	for i := range 3000 {
		fmt.Fprintln(&a, i)
		fmt.Fprintln(&b, 2*i)
	}
	check(t, a.String(), b.String())
}

func compare(before, after map[string][]byte) string {
	diff, _ := Compare(definition.NewFiles(before), definition.NewFiles(after), nil) // files in memory cannot fail
	return diff
}
