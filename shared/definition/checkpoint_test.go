package definition

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

const checkpointCode = `files = ["lib/run.py"]
input = [{ name = "in", file = "in.dat" }, { name = "ms", file = "obs.ms", writable = true }]
output = [{ name = "a", main = true, file = "a" }]
[checkpoint]
`

func TestCheckpointKeys(t *testing.T) {
	d := withOutputs(t, "2", checkpointCode+"files = ['./restart/']\nsignal = 'sigusr1'")
	if c := d.Checkpoint; c.Files[0] != "restart" || c.Signal != "USR1" || d.ShortestPart() != 10*time.Minute {
		t.Errorf("got %+v, want restart, USR1 and 5 minutes", c)
	}

	const files, signal = "files = ['s']\n", "signal = 'TERM'\n"
	for keys, want := range map[string]string{
		signal:                               "checkpoint.files: must name",
		signal + "files = ['../s']":          "checkpoint.files[0]",
		signal + "files = ['in.dat']":        "an input without writable",
		signal + "files = ['lib/run.py']":    "one of the definition's files",
		files:                                "checkpoint.signal: must be set",
		files + "signal = 'KILL'":            "supported: USR1",
		files + signal + "notice = '0s'":     "checkpoint.notice",
		files + signal + "exit = 0":          "leave it out",
		files + signal + "exit = 3\n# twice": "another meaning",
	} {
		text := "format = 2\nname = 'x'\nversion = '1'\ntitle = 'X'\nrun.command = ['x']\nrun.exit.user = [3]\n"
		if _, err := Parse("d.toml", []byte(text+checkpointCode+keys)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", keys, err, want)
		}
	}
}

func TestCheckpointPaths(t *testing.T) {
	d := withOutputs(t, "2", checkpointCode+"signal = 'USR1'\nfiles = ['obs.ms', '*.dat', '**/*.py']")
	work := fstest.MapFS{"obs.ms/t/0": {}, "in.dat": {}, "s.dat": {}, "lib/run.py": {}, "lib/new.py": {}, "other": {}}
	matches, err := d.MatchCheckpoint(WorkFolder{FS: work})
	got, want := summary(matches), []string{"obs.ms/ obs.ms/t/0", "s.dat", "lib/new.py"}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("found %q, %v; want %q", got, err, want)
	}
	if err := d.CheckCheckpointPaths(strings.Fields(strings.Join(got, " ")), nil); err != nil {
		t.Errorf("a path that was found is refused: %v", err)
	}
	for _, path := range []string{"in.dat", "lib/run.py", "other", "lib/s.dat"} {
		if d.CheckCheckpointPaths([]string{path}, nil) == nil {
			t.Errorf("%s is accepted in a checkpoint, want an error", path)
		}
	}
}
