package script

import (
	"testing"

	"consort/shared/ids"
)

func TestShownName(t *testing.T) {
	for _, c := range []struct{ name, command, want string }{
		{"fit", "python -u scripts/fit.py fit.txt", "fit.py"},
		{"fit", "", "fit"},
		{"fit", "tool --fit fit.sh", "fit.sh"},
		{"my-fit", "'My Fit.py' 3", "My Fit.py"},
		{"script", "mpirun -n 4 星.py", "星.py"},
		{"re-fit", "./fit.py", "fit.py"},
		{"re-periodogram", "", "re-periodogram"},
	} {
		if got := ShownName(ids.ScriptName("ada", c.name), c.command); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.name, c.command, got, c.want)
		}
	}
}
