package authortest

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"consort/shared/testenv"
)

func TestTry(t *testing.T) {
	u, dir := user{t: t}, ""
	curve := "curve=@" + write(t, filepath.Join(t.TempDir(), "lc.csv"), "1,2\n")
	try := func(status int, text, keys, script string, more ...string) {
		t.Helper()
		dir = filepath.Join(t.TempDir(), "try")
		code := folder(t, source("mine", "1", "input = [{ name = 'curve' }]\n"+keys), script)
		u.want(status, text, "definition try", append([]string{code, "-d", dir}, more...)...)
	}

	t.Setenv("MINE", "leaked")
	try(0, "answer.txt", "parameter = [{ name = 'key', secret = true }]\nresources = { cores = 999 }",
		`{ cat curve; echo "$MINE$TZ"; grep -c hush "$CONSORT_SECRETS"; } >answer.txt`, "-f", curve, "-p", "key=hush")
	wantFile(t, "1,2\nUTC\n1\n", dir, "job/work/answer.txt")
	if _, err := os.Stat(filepath.Join(dir, "job/meta/secrets.json")); err == nil {
		t.Error("the secrets are kept")
	}
	u.want(1, "create a new directory", "definition try -d", dir, folder(t, source("mine", "1", ""), ""))
	wantFile(t, "1,2\n", dir, "job/work/curve")

	try(3, `no file matches "answer.txt"`, "", "echo x >other.txt", "-f", curve)
	wantFile(t, "x\n", dir, "job/work/other.txt")
	try(3, "(class user): no such star", "run.exit.user = [2]", "echo no such star >&2; exit 2", "-f", curve)
	try(3, "run limit", "duration.default = '1s'", "sleep 600", "-f", curve)
	try(1, "curve: ", "", "")
	try(1, "clip: ", "", "", "-f", curve, "-p", "clip=2")
	try(1, "definition.toml:9", "wrong = 1", "")
	try(2, "needs a server", "", "", "-f", "curve=consort:j01ke5nz/answer")
}

// firstLine calls a function with the first text that is written.
type firstLine struct{ call func(string) }

func (f *firstLine) Write(p []byte) (int, error) {
	if f.call != nil {
		f.call(strings.TrimSpace(string(p)))
		f.call = nil
	}
	return len(p), nil
}

func TestInterruptEndsTheTriedCode(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	pid := 0
	log := &firstLine{func(text string) { pid, _ = strconv.Atoi(text); interrupt() }}
	status, _ := user{t: t}.run(ctx, log, "definition try -d", filepath.Join(t.TempDir(), "try"),
		folder(t, source("mine", "1", ""), "echo $$; exec sleep 600"))
	if status != 130 || pid == 0 {
		t.Fatalf("status %d, process %d", status, pid)
	}
	testenv.WaitFor(t, "the end of the code", func() bool {
		command, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
		return len(command) == 0
	})
}

func TestTryShowsValues(t *testing.T) {
	u := user{t: t}
	text := strings.Replace(source("mine", "1", ""), "main = true",
		"main = true, values = true, value = [{ name = 'p', unit = 'd' }]", 1)
	try := func(status int, want, file string) {
		code := folder(t, text, "echo '"+file+"' >answer.txt")
		u.want(status, want, "definition try", code, "-d", filepath.Join(t.TempDir(), "try"))
	}
	try(0, "11.0 ± 0.5  d", `{"p": 11.0, "p_err": 0.5}`)
	try(3, "the values of output answer cannot be read", `{"p"`)
}
