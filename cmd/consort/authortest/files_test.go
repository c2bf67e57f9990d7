package authortest

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestFolderOfFiles follows a definition whose files are a folder through try, publish and the way back.
func TestFolderOfFiles(t *testing.T) {
	w, dir := newWorld(t), filepath.Join(t.TempDir(), "try")
	code := folder(t, strings.Replace(source("mine", "1", ""), "files = [", "files = ['lib', ", 1),
		"./lib/sub/tool >answer.txt; test -x lib/data || echo plain >>answer.txt")
	write(t, filepath.Join(code, "lib/sub/tool"), "#!/bin/sh\necho ran\n")
	write(t, filepath.Join(code, "lib/data"), "1\n")
	write(t, filepath.Join(code, "lib/.password"), "hush\n")
	write(t, filepath.Join(code, "lib/windows.sh"), "a=1\r\n")

	for _, warning := range []string{`left out: "lib/.password" (hidden)`, `"lib/windows.sh" has Windows line endings`} {
		w.alice.want(0, warning, "definition lint", code)
		w.alice.want(0, warning, "definition publish", code)
	}
	w.alice.want(0, "has Windows line endings", "definition try -d", dir, code)
	wantFile(t, "ran\nplain\n", dir, "job/work/answer.txt")
	w.WantWords(w.GetAs(w.alice.token, "/publish/mine@1").Text(), "has Windows line endings", "lib/sub/tool")

	back := filepath.Join(t.TempDir(), "back")
	w.alice.ok("definition show mine --files", back)
	w.alice.want(0, "All files are the same", "definition diff", code, back)
	if out, err := exec.Command(filepath.Join(back, "lib/sub/tool")).Output(); string(out) != "ran\n" {
		t.Errorf("the script that was written out printed %q, %v; want that it runs", out, err)
	}
}
