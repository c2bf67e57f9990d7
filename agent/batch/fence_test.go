package batch

import (
	"os/exec"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func TestOnlyWrittenFilesAreSynced(t *testing.T) {
	testenv.Need(t, "strace")
	t.Parallel()
	for name, c := range map[string]struct {
		fence       string
		syncsUnused bool
	}{
		"fence":               {"chmod +t fence", false},
		"no promise":          {"true", true},
		"clock has gone back": {"chmod +t fence; touch -d tomorrow fence", true},
		"refused write":       {"chmod +t fence; touch refusals", true},
	} {
		a := newAttempt(t, nil, "sh", "-c", "echo 2 | tee new >sub/restored; touch -r unused sub/restored")
		wrapper, err := WriteWrapper(a.dir, a.Program)
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command("sh", "-ec", `cd "$1"; mkdir sub; echo 1 | tee unused >sub/restored; cd "$2"; : >fence
until touch tick; [ tick -nt fence ]; do :; done
`+c.fence+`; strace -fqqy -e trace=fsync sh "$0"`, wrapper, a.WorkDir, a.dir).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}

		for file, want := range map[string]bool{"new": true, "sub": true, "sub/restored": true, "unused": c.syncsUnused} {
			if got := strings.Contains(string(out), "/"+file+">"); got != want {
				t.Errorf("%s: %s is synced: %v, want %v", name, file, got, want)
			}
		}
	}
}
