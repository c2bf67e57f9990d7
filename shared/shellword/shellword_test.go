package shellword

import (
	"os/exec"
	"testing"
)

func TestShellReadsTheWord(t *testing.T) {
	for _, word := range []string{"/usr/bin/consort", "", "my codes/consort", "it's", "$HOME", "a\nb", "~", "*", "étoile"} {
		out, err := exec.Command("sh", "-c", "printf '[%s]' "+Quote(word)).Output()
		if want := "[" + word + "]"; err != nil || string(out) != want {
			t.Errorf("the shell read %s as %s (%v), want %s", Quote(word), out, err, want)
		}
	}
	if got := Quote("/usr/bin/consort"); got != "/usr/bin/consort" {
		t.Errorf("a plain word became %s, want it without quotes", got)
	}
}
