package login

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFailedInteractiveLogin(t *testing.T) {
	const fails = `exec sh -c 'echo not a terminal >&2; exit 1'`
	for _, c := range []struct{ line, value, warning string }{
		{`[ ! -t 0 ] || ` + fails, "/data", ""},
		{`[ -n "$TMUX" ] || ` + fails, "/data", "inside tmux"},
		{fails, "", "jobs do not get the variables"},
	} {
		home := t.TempDir()
		t.Setenv("HOME", home)
		t.Setenv("SHELL", "/bin/bash")
		profile := "case $- in *i*) ;; *) return ;; esac\n" + c.line + "\nexport CALDB=/data\n"
		if err := os.WriteFile(filepath.Join(home, ".profile"), []byte(profile), 0o600); err != nil {
			t.Fatal(err)
		}

		e, err := askInteractive(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := e.Variables["CALDB"] + e.Variables["TMUX"]; got != c.value {
			t.Errorf("%s: CALDB and TMUX are %q, want %q", c.line, got, c.value)
		}
		hasCause := strings.Contains(e.Warning, "not a terminal")
		if !strings.Contains(e.Warning, c.warning) || hasCause != (c.warning != "") {
			t.Errorf("%s: the warning is %q, want %q and its cause", c.line, e.Warning, c.warning)
		}
	}
}
