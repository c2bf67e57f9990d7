package cause

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
)

const bySignal = "the code was ended by signal "

// TestMessage has invented samples, in the forms that the programs print.
func TestMessage(t *testing.T) {
	const traceback = "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\n    f()\n"
	block := func(text string) string { return mpiRule + "\n" + text + "\n" + mpiRule + "\n" }
	for _, c := range []struct {
		status       int
		stderr, want string
	}{
		{3, "", "the code ended with exit code 3"},
		{1, "one\ntwo\n\n  \n", "two"},
		{1, "\r98% done\r99% done\r\x1b[31mERROR: no WCS\x1b[0m\n", "ERROR: no WCS"},
		{150, "no stars", "no stars"},
		{129, "no stars", "no stars (exit code 129 or signal SIGHUP)"},
		{140, "", "the code ended with exit code 140 or signal SIGUSR2"},
		{170, "no stars", "no stars"},
		{255, "no stars", "no stars"},
		{139, "WARNING: default configuration\n", bySignal + "SIGSEGV"},
		{134, "a.c:3: Assertion `n' failed.\nAborted (core dumped)\n", bySignal + "SIGABRT: a.c:3: Assertion `n' failed."},
		{1, "37%\nrun.sh: line 3: 28475 Killed                  fit a\n",
			"37% (then a process was ended by signal SIGKILL)"},
		{137, "37%\nKilled\n", bySignal + "SIGKILL"},
		{2, "no table\nTerminated\n", "no table"},
		{1, "Segmentation fault\nTerminated\n", bySignal + "SIGSEGV"},
		{1, "no flat\nAborted\n", "no flat"},
		{1, "Aborted\n", "the code ended with exit code 1: Aborted"},
		{134, "Aborted\n", bySignal + "SIGABRT"},
		{139, "FITSIO status = 139: x\n", "FITSIO status = 139: x (exit code 139 or signal SIGSEGV)"},
		{139, "ERROR: no flat\n", bySignal + "SIGSEGV: ERROR: no flat"},
		{139, "srun: error: Unable to create step\nread 139 stars\n", bySignal + "SIGSEGV"},
		{1, traceback + "VerifyError: \nVerification reported errors:\nHDU 0:\n    Card 5:\n        bad\nNote: x\n",
			"VerifyError: Verification reported errors: HDU 0: Card 5: bad"},
		{1, "a.Error: x\n\tat a.B.c(B.java:1)\nCaused by: a.Cut: y\n\tat java.base/a.B.<init>(Native Method)\n" +
			"\t... 14 more\n", "Caused by: a.Cut: y"},
		{1, "Segmentation fault\nno result\n", "no result"},
		{1, "Aborted because of clouds\n", "Aborted because of clouds"},
		{3, "no WCS\nsrun: error: n1: tasks 0-1: Exited with exit code 3\n", "no WCS"},
		{3, "no WCS\nslurmstepd: error: *** STEP 4.0 ON n1 CANCELLED ***\nsrun: error: n2: task 1: Killed\n", "no WCS"},
		{1, "srun: error: n1: task 0: Bus error (core dumped)\n", bySignal + "SIGBUS"},
		{2, "slurmstepd: error: execve(): fit: No such file or directory\nsrun: error: n1: task 0: Exited with exit code 2",
			"the code ended with exit code 2: slurmstepd: error: execve(): fit: No such file or directory"},
		{1, "no WCS\nINFO:    Cleaning up image...\n", "no WCS"},
		{1, "no WCS\n" + block("Primary job  terminated normally") + "[n1:04711] 1 more process has sent help", "no WCS"},
		{1, block("mpirun noticed that process rank 1 exited on signal 11 (Segmentation fault)."), bySignal + "SIGSEGV"},
		{1, block("no WCS") + "give up", "give up"},
		{2, "Fortran runtime error: End of file\n\nError termination. Backtrace:\n#0  0x7f3a in ???\n\tat a.f90:3\n",
			"Fortran runtime error: End of file"},
		{1, " 5%|#  |" + traceback + "a.Error: no format\nThe formats are:\n  rdb  Yes\n", "a.Error: no format"},
		{1, traceback + "AssertionError: \nArrays are not equal\n x: 1\n", "AssertionError: Arrays are not equal"},
		{1, traceback + "KeyError: 1\n2026-01-02 03:04:05 ERROR no WCS\n", "2026-01-02 03:04:05 ERROR no WCS"},
		{1, strings.Replace(traceback, "<module>", "fit", 1) + "KeyError: 1\nno stars\n", "no stars"},
		{1, traceback + "KeyError: 1\nException ignored in: <f>\n" + traceback + "OSError: 2\n", "KeyError: 1"},
	} {
		if got := (Exit{Status: c.status, Stderr: []byte(c.stderr)}).Message(); got != c.want {
			t.Errorf("status %d after %q:\n got %q\nwant %q", c.status, c.stderr, got, c.want)
		}
	}

	for want, e := range map[string]Exit{
		"the file": {Status: 1, ErrorFile: []byte("the\nfile\n"), Stderr: []byte("log")},
		"log":      {Status: 1, ErrorFile: []byte(" \n"), Stderr: []byte("log")},
		"the file (exit code 139 or signal SIGSEGV)": {Status: 139, ErrorFile: []byte("the file")},
		"chosen (exit code 135 or signal SIGBUS)":    {Status: 135, IsListed: true, Stderr: []byte("chosen")},
		bySignal + "SIGKILL: of task":                {Status: 137, IsMPI: true, Stderr: []byte("of task")},
	} {
		if got := e.Message(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRealPrograms(t *testing.T) {
	const crash = `sh -c 'kill -SEGV $$' || exit 1`
	const missing = "the program no-such could not be started: not found"
	mpi := []string{"mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "2", "sh", "-c"}
	for _, c := range []struct {
		argv []string
		want string
	}{
		{[]string{"sh", "-c", crash}, bySignal + "SIGSEGV"},
		{[]string{"bash", "-c", crash}, bySignal + "SIGSEGV"},
		{[]string{"sh", "-c", "env no-such"}, missing},
		{[]string{"sh", "-c", "exec no-such", "consort"}, missing},
		{[]string{"python3", "-c", "try: 1/0\nexcept Exception as e: raise OSError('a\\nb') from e"}, "OSError: a"},
		{[]string{"python3", "-c", "raise ExceptionGroup('g', [OSError()])"}, "ExceptionGroup: g (1 sub-exception)"},
		{[]string{"python3", "-c", "x = ("}, "SyntaxError: '(' was never closed"},
		{append(mpi, "echo no WCS >&2; exit 3"), "no WCS"},
		{[]string{"sh", "-c", "tar xf nope.tar"}, "tar: nope.tar: Cannot open: No such file or directory"},
		{[]string{"sh", "-c", `sleep 2 & trap "kill $!; wait $!" EXIT; echo no table >&2; exit 2`}, "no table"},
		{[]string{"sh", "-c", "cp a"}, "cp: missing destination file operand after 'a'"},
		{[]string{"stilts", "-debug", "tpipe", "in=nope.fits"},
			`Caused by: java.io.FileNotFoundException: No file, URL or command "nope.fits"`},
	} {
		t.Run(c.argv[0], func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command(testenv.Need(t, c.argv[0])[0], c.argv[1:]...)
			cmd.Dir, cmd.Env = t.TempDir(), append(cmd.Environ(), "LC_ALL=C.UTF-8")
			_, err := cmd.Output()
			var exit *exec.ExitError
			if !errors.As(err, &exit) {
				t.Fatalf("%q: got %v, want a failure", c.argv, err)
			}
			if got := (Exit{Status: exit.ExitCode(), Stderr: exit.Stderr}).Message(); got != c.want {
				t.Errorf("after %q:\n got %q\nwant %q", exit.Stderr, got, c.want)
			}
		})
	}
}

// TestProgramOfMpirunIsMissing: Open MPI then exits with a status above 128.
func TestProgramOfMpirunIsMissing(t *testing.T) {
	cmd := exec.Command(testenv.Need(t, "mpirun")[0], "--allow-run-as-root", "-n", "1", "/missing/program")
	out, _ := cmd.CombinedOutput()
	got := Exit{Status: cmd.ProcessState.ExitCode(), Stderr: out}.Message()
	if strings.HasPrefix(got, bySignal) || !strings.Contains(got, "/missing/program") {
		t.Errorf("after %q: got %q, want the name of the program", out, got)
	}
}

func TestGeneral(t *testing.T) {
	job := Job{ID: "01abc", Dirs: []string{"/w/01abc-2"}, Nodes: "n[01-03,7],sky.obs.example"}
	job.Start = time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)
	job.End = job.Start.Add(time.Minute)
	for message, want := range map[string]string{
		"no '/w/01abc-2/work/in/a.fits' in /w/01abc-2/work":    "no 'in/a.fits' in .",
		"no /consort/work/a.fits, /w/01abc-2/home/.rc":         "no a.fits, $HOME/.rc",
		"'/tmp/.consort-0a1b2c3d/tmp/tmpk2_x9abc.fits' is cut": "'$TMPDIR/tmpXXXX.fits' is cut",
		"/scratch/consort-01abc-2/tmp/tmp.Ab3dEf6hIj/a":        "$TMPDIR/tmpXXXX/a",
		"/tmp/pymp-abcd_123/a":                                 "$TMPDIR/tmpXXXX/a",
		"job 01abc (pid 4711) died on n02":                     "job $CONSORT_JOB (pid N) died on NODE",
		"no sky on sky.obs.example":                            "no sky on NODE",
		"fit[4711]: <Star at 0x7f3a12345678>":                  "fit: <Star at 0x…>",
		"2026-01-02 03:04:05,678 - ERROR - no WCS":             "ERROR - no WCS",
		"Error: 2026-01-02 03:04:05 SEVERE no table":           "Error: SEVERE no table",
		"ERROR 2026-01-02 08:34:11,084 no stars":               "ERROR no stars",
		"no log-2026-01-02T03:04:05Z.txt":                      "no log-TIME.txt",
		"2019-01-02 03:04:05 is before 2026-01-02T01:10:00":    "2019-01-02 03:04:05 is before 2026-01-02T01:10:00",
		"no /tmp/calib/flat.fits, /tmp/calib/tmpk2_x9abc":      "no /tmp/calib/flat.fits, /tmp/calib/tmpXXXX",
		"cannot process 5 of /data/tmp/n02.fits, row[3]: 0x1f": "cannot process 5 of /data/tmp/n02.fits, row[3]: 0x1f",
	} {
		if got := job.General(message); got != want {
			t.Errorf("%q became %q, want %q", message, got, want)
		}
	}
}
