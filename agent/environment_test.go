package agent

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/policy"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// startWith starts the agent with more text in its policy.
func (w *world) startWith(more string) {
	w.t.Helper()
	if err := os.WriteFile(w.cfg.Policy, []byte(agenttest.AllowCode+more), 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.start()
}

// printed runs a job to its completion, and returns its standard output.
func (w *world) printed(lease siteapi.Lease) string {
	w.t.Helper()
	return string(w.c.WaitPhase(w.c.Queue(lease), "COMPLETED").Logs["stdout"])
}

func TestVariablesCanBeReplaced(t *testing.T) {
	w := newWorld(t)
	w.startWith("[environment]\nTZ = 'site'\nUSER = 'site'\n")
	const script = `echo "$TZ $USER $PYTHONUNBUFFERED ${OMP_NUM_THREADS-none} $TMPDIR" | tee answer.txt`
	for format, want := range map[string]string{"1": "site own 1 none /own\n", "2": "site own 1 2 /own\n"} {
		files := agenttest.Code(script + " # " + format)
		files["definition.toml"] = strings.NewReplacer("format = 1", "format = "+format,
			"[run]\n", "[run]\nenvironment = { USER = 'own', TMPDIR = '/own' }\n").Replace(files["definition.toml"])
		lease := w.c.Lease(files)
		lease.Resources.Cores = 2
		if got := w.printed(lease); got != want {
			t.Errorf("format %s: got %q, want %q", format, got, want)
		}
	}
}

func TestCacheOfOwners(t *testing.T) {
	w, cache := newWorld(t), filepath.Join(t.TempDir(), "cache")
	w.startWith(fmt.Sprintf("[cache]\npath = %q\n", cache))
	for _, c := range [][2]string{{"../a", "x\n"}, {"../a", "x\nx\n"}, {"..:a", "x\n"}, {"", "x\n"}} {
		lease := w.c.Lease(agenttest.Code(`: >answer.txt; cd "$XDG_CACHE_HOME/astropy" && echo x >>table && cat table`))
		lease.Owner = c[0]
		got := w.printed(lease)
		kept, _ := os.ReadFile(filepath.Join(cache, policy.Access{}.CacheFolder(c[0]), "astropy", "table"))
		if got != c[1] || string(kept) != c[1] {
			t.Errorf("owner %q: the code read %q, and the cache has %q; want %q", c[0], got, kept, c[1])
		}
	}
}

func TestCacheInSandbox(t *testing.T) {
	testenv.Need(t, "bwrap")
	const script = `: >answer.txt; touch "$XDG_CACHE_HOME/new"; ls "$XDG_CACHE_HOME"; ls %q | grep -c other; true`
	for readOnly, want := range map[bool]string{false: "astropy\nnew\n0\n", true: "other\n1\n"} {
		w, cache := newWorld(t), t.TempDir()
		if err := os.Mkdir(filepath.Join(cache, "other"), 0o700); err != nil {
			t.Fatal(err)
		}
		w.startWith(fmt.Sprintf("[cache]\npath = %q\nread_only = %v\n", cache, readOnly))
		if got := w.printed(w.c.Lease(agenttest.Code(fmt.Sprintf(script, cache)))); got != want {
			t.Errorf("read_only = %v: the code saw %q, want %q", readOnly, got, want)
		}
	}
}

// TestPython: multiprocessing has room for its socket, and astropy finds in the cache what an earlier job put there.
func TestPython(t *testing.T) {
	python := testenv.Need(t, "/usr/bin/python3")[0]
	if out, err := exec.Command(python, "-c", "import astropy").CombinedOutput(); err != nil {
		testenv.Skip(t, "needs python3-astropy: "+string(out))
	}
	w := newWorld(t)
	w.startWith(fmt.Sprintf("[cache]\npath = %q\n", t.TempDir()))
	for _, want := range []string{"False\n", "True\n"} {
		if got := w.printed(w.c.Lease(agenttest.Code(`: >answer.txt; /usr/bin/python3 -c '
import getpass, multiprocessing, astropy.utils.data as data
getpass.getuser(), multiprocessing.Manager().shutdown()
print(data.is_url_in_cache("https://a.example/table"))
data.import_file_to_cache("https://a.example/table", "run.sh")'`))); got != want {
			t.Errorf("the table is in the cache: %q, want %q", got, want)
		}
	}
}

// TestLeftoversAtRunLimit: the script has ended in time, so the job completes, and says what was ended.
func TestLeftoversAtRunLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newWorld(t)
	w.start()
	testenv.WithPatience(t, 3*time.Second, func(limit time.Duration) error {
		lease := w.c.Lease(agenttest.Code("echo x >answer.txt; while :; do echo x >>answer.txt; sleep 0.1; done &"))
		lease.RunLimitSeconds = int64(limit.Seconds())
		j := w.c.Wait(w.c.Queue(lease), "ended", func(j agenttest.Job) bool { return j.Phase == "COMPLETED" || j.Phase == "ERROR" })
		notes := strings.Join(j.Facts.Notes, "\n")
		if j.Phase != "COMPLETED" || !strings.Contains(notes, "time limit; results may be incomplete") {
			return fmt.Errorf("%s with the notes %q, want COMPLETED with one about the ended processes", j.Phase, notes)
		}
		return nil
	})
}

func TestLeftoversAtAbort(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.start()
	ref := w.c.Queue(w.c.Lease(agenttest.Code("while :; do echo x >>answer.txt; sleep 0.1; done &")))
	w.c.Wait(ref, "only the loop is left", func(agenttest.Job) bool {
		return exists(w.state("attempts", folder(ref), "meta", "leftovers"))
	})
	w.c.Change(ref, func(j *agenttest.Job) { j.Phase = "ABORTED" })
	if notes := strings.Join(w.c.WaitPhase(ref, "ABORTED").Facts.Notes, "\n"); !strings.Contains(notes, "still running after the code ended (") {
		t.Errorf("the notes are %q, want one about the ended processes", notes)
	}
}
