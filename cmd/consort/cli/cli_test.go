package cli

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

var update = flag.Bool("update", false, "write the golden files")

// With asProgram set, the test binary runs a command line as consort does, so that tests see real exit statuses.
const asProgram = "CONSORT_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		app := New("1.0.0")
		os.Exit(app.Run(context.Background(), app.Root(), os.Args[1:]))
	}
	goleak.VerifyTestMain(testenv.Main(m), coordtest.KnownLeaks()...)
}

func TestGolden(t *testing.T) {
	for name, args := range map[string][]string{
		"job-ls":            {"job", "ls"},
		"job-ls-phase":      {"job", "ls", "--phase", "queued", "-o", "json"},
		"job-get":           {"job", "get", "j01ke5nzv1"},
		"job-get-error":     {"job", "get", failed},
		"job-get-json":      {"job", "get", failed, "-o", "json"},
		"job-why":           {"job", "why", fold},
		"job-logs":          {"job", "logs", fold},
		"job-logs-stderr":   {"job", "logs", "-f", "--stderr", fold},
		"job-run-refused":   {"job", "run", fold},
		"job-missing":       {"job", "get", "j01ke5nzvz"},
		"job-ambiguous":     {"job", "get", "j01ke5nz"},
		"results-ls":        {"job", "results", "ls", fold},
		"results-none":      {"job", "results", "get", failed},
		"results-unknown":   {"job", "results", "get", fold, "nothing"},
		"wait":              {"job", "wait", fold, series},
		"wait-error":        {"job", "wait", aborted, failed, fold},
		"wait-held":         {"job", "wait", held},
		"submit-nosuch":     {"job", "submit", "nosuch"},
		"submit-wait":       {"job", "submit", "fold", "-w", "-p", "period=1"},
		"definition-ls":     {"definition", "ls"},
		"definition-advice": {"definition", "advice", "fold"},
		"definition-show":   {"definition", "show", "fold"},
		"site-ls":           {"site", "ls"},
		"site-add":          {"site", "add", "lyon"},
		"user-show":         {"user", "show"},
		"user-ls":           {"user", "ls"},
		"user-add":          {"user", "add", "ada", "--group", "radio", "--max-jobs", "5", "--max-size", "none"},
		"user-set-none":     {"user", "set", "ada"},
		"group-ls":          {"group", "ls"},
		"token-ls":          {"token", "ls"},
		"share-show":        {"job", "share", fold},
		"share-user":        {"job", "share", fold, "--user", "bob", "--group", "radio"},
		"share-link":        {"job", "share", fold, "--link", "--days", "7"},
		"share-stop":        {"job", "share", fold, "--stop"},
		"share-days":        {"job", "share", fold, "--days", "7"},
		"token-add":         {"token", "add", "--name", "notebook", "--scope", "jobs"},
		"audit":             {"audit"},
		"usage":             {"usage"},
		"access-ls":         {"access", "ls"},
		"access-set":        {"access", "set", "site", "meudon", "--group", "radio"},
		"prov":              {"prov", "show", fold},
		"prov-ascii":        {"prov", "show", fold, "--result", "plot", "--ascii"},
		"prov-n":            {"prov", "show", series, "--format", "n"},
		"prov-unknown":      {"prov", "show", fold, "--result", "nothing"},
		"prov-lineage":      {"prov", "lineage", fold},
		"prov-lineage-of":   {"prov", "lineage", series + "/table", "--back", "--forth", "--ascii"},
		"prov-lineage-no":   {"prov", "lineage", fold + "/nothing"},
		"prov-diff":         {"prov", "diff", fold, series, "--all"},
		"prov-verify":       {"prov", "verify", failed},
		"prov-retract":      {"prov", "retract", fold + "/folded", "--reason", "bad", "-y"},
		"version":           {"version"},
		"help":              {},
		"unknown":           {"job", "sumbit"},
		"bad-flag":          {"job", "ls", "--limit", "many"},
		"bad-output":        {"job", "ls", "-o", "xml"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			o := w.run(args...)
			got := "$ consort " + strings.Join(args, " ") + "\n" + o.out +
				"--- standard error\n" + o.err + "--- exit status " + string(rune('0'+o.status)) + "\n"
			if i := strings.IndexFunc(got, func(r rune) bool { return r < ' ' && r != '\n' }); i >= 0 && name != "job-logs" {
				t.Errorf("control character %q in the output", got[i])
			}
			file := filepath.Join("testdata", name+".golden")
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o666); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil || string(want) != got {
				t.Errorf("%v; got:\n%s", err, got)
			}
		})
	}
}

func TestSubmit(t *testing.T) {
	w := newWorld(t)
	file := filepath.Join(t.TempDir(), "s.csv")
	if err := os.WriteFile(file, []byte("from a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	o := w.runWith(t.Context(), "from standard input", "job", "submit", "fold", "--run-id", "n", "--duration", "2h", "-p",
		"a=b=c", "-f", "one=@"+file, "-f", "two=@-", "-f", "three=consort:j01ke5nzv1/folded")
	if o.status != 0 || o.out != fresh+"\n" {
		t.Fatalf("%+v", o)
	}
	for _, part := range []string{"from a file", `filename="s.csv"`, "from standard input", `filename="two"`,
		"consort:" + fold + "/folded", "b=c", "7200", "RUN"} {
		if !strings.Contains(w.submitted[0], part) {
			t.Errorf("%q was not sent in %s", part, w.submitted[0])
		}
	}
	for _, args := range [][]string{
		{"-p", "a"}, {"-p", "=b"}, {"-f", "x"}, {"-f", "x=" + file}, {"-f", "x=consort:" + fold}, {"--duration", "soon"},
		{"--duration", "0"},
		{"--draft", "--wait"}, {"--timeout", "1m"}, {"extra"}, {"--token", "a", "--token-file", "b"},
		{"--server", "localhost:8080"},
	} {
		if o := w.run(append([]string{"job", "submit", "fold"}, args...)...); o.status != exitUsage || o.out != "" {
			t.Errorf("%q: %+v", args, o)
		}
	}
	if o := w.run("job", "submit", "fold", "-f", "x=@"+t.TempDir()); o.status != exitFailure ||
		!strings.Contains(o.err, "is a folder") {
		t.Errorf("%+v", o)
	}
	// The @ is missing: once for a file that exists, and once for one that does not.
	for _, given := range []string{file, "no-such-file.csv"} {
		o := w.run("job", "submit", "fold", "-f", "series="+given, "-f", "mask=consort:j01ke5nzv1/folded")
		if o.status == 0 || !strings.Contains(o.err, "write -f series=@"+given) || strings.Contains(o.err, "mask=@") {
			t.Errorf("%+v", o)
		}
	}
	if len(w.submitted) != 1 {
		t.Errorf("%d jobs were made", len(w.submitted))
	}
}

func TestBusyServerIsAskedAgain(t *testing.T) {
	w := newWorld(t)
	w.busy = 2
	if o := w.run("job", "submit", "fold", "-q"); o.status != 0 || o.err != "" || len(w.submitted) != 1 {
		t.Errorf("%+v", o)
	}
}

// TestForbiddenSaysWhoMay checks the advice after "forbidden": owners may change their jobs, only operators may manage
// sites.
func TestForbiddenSaysWhoMay(t *testing.T) {
	server := httptest.NewServer(withVersion(func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("Content-Type", "application/problem+json")
		rw.WriteHeader(http.StatusForbidden)
		io.WriteString(rw, `{"status":403,"code":"forbidden","detail":"you may not do this"}`)
	}))
	defer server.Close()
	w := &world{Server: server, t: t}
	for _, c := range []struct {
		args  string
		owner bool
	}{{"site add meudon", false}, {"site revoke meudon", false}, {"job abort " + fold, true}} {
		o := w.run(strings.Fields(c.args)...)
		if o.status != exitAuth || !strings.Contains(o.err, "operator") ||
			strings.Contains(o.err, "Only the owner") != c.owner {
			t.Errorf("%s: %+v", c.args, o)
		}
	}
}

func TestFollowingALogOutlastsAnOutage(t *testing.T) {
	var asked int
	server := httptest.NewServer(withVersion(func(rw http.ResponseWriter, r *http.Request) {
		switch asked++; {
		case asked == 1:
			http.Error(rw, "starting", http.StatusServiceUnavailable)
		case r.FormValue("offset") == "0":
			rw.Header().Set(userapi.LogNextHeader, "5")
			io.WriteString(rw, "hello")
		default:
			rw.Header().Set(userapi.LogNextHeader, "5")
			rw.Header().Set(userapi.LogCompleteHeader, "true")
		}
	}))
	defer server.Close()
	c, err := userapi.New(userapi.Config{Server: server.URL, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var out, messages bytes.Buffer
	app := &App{Err: &messages}
	if err := app.copyLog(t.Context(), c, fold, "stdout", logFlags{follow: true}, &out); err != nil || out.String() != "hello" ||
		messages.String() != "(starting; retrying)\n" {
		t.Errorf("%q %q %v", out.String(), messages.String(), err)
	}
}

func TestFollowingALogGoesOnWithTheNextAttempt(t *testing.T) {
	answers := []struct{ epoch, offset, next, complete, data string }{
		{"1", "0", "6", "false", "first\n"},
		{"2", "6", "7", "false", "\n"}, // where the old log ended, the new one is in its middle
		{"2", "0", "7", "false", "second\n"},
		{"2", "7", "7", "true", ""},
	}
	var asked int
	server := httptest.NewServer(withVersion(func(rw http.ResponseWriter, r *http.Request) {
		if r.FormValue("offset") == "" { // the job, which has no parts
			io.WriteString(rw, "{}")
			return
		}
		a := answers[min(asked, len(answers)-1)]
		asked++
		if r.FormValue("offset") != a.offset {
			t.Errorf("request %d asks for offset %s, want %s", asked, r.FormValue("offset"), a.offset)
		}
		rw.Header().Set(userapi.LogEpochHeader, a.epoch)
		rw.Header().Set(userapi.LogNextHeader, a.next)
		rw.Header().Set(userapi.LogCompleteHeader, a.complete)
		io.WriteString(rw, a.data)
	}))
	defer server.Close()
	c, err := userapi.New(userapi.Config{Server: server.URL, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var out, messages bytes.Buffer
	app := &App{Err: &messages}
	if err := app.copyLog(t.Context(), c, fold, "stdout", logFlags{follow: true}, &out); err != nil || out.String() != "first\nsecond\n" ||
		messages.String() != "(the job was started again: attempt 2)\n" {
		t.Errorf("%q %q %v", out.String(), messages.String(), err)
	}
}

func TestResultsGet(t *testing.T) {
	w := newWorld(t)
	dir := filepath.Join(t.TempDir(), "out")
	want := ""
	for _, name := range []string{"folded.csv", "folded-2.csv", "images/out/1.fits", "images/out/2.fits"} {
		want += filepath.Join(dir, name) + "\n"
	}
	for range 2 {
		if o := w.run("job", "results", "get", fold, "-d", dir); o.status != 0 || o.out != want {
			t.Errorf("%+v; want %s", o, want)
		}
	}
	if text, err := os.ReadFile(filepath.Join(dir, "folded-2.csv")); string(text) != "plots" {
		t.Errorf("%q, %v", text, err)
	}
	mine := filepath.Join(dir, "folded.csv")
	if err := os.WriteFile(mine, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if o := w.run("job", "results", "get", fold, "result", "-d", dir); o.status != 1 ||
		!strings.Contains(o.err, "--replace") {
		t.Errorf("%+v", o)
	}
	w.wrongContent = true
	if o := w.run("job", "results", "get", fold, "result", "-d", dir, "--replace"); o.status != 1 ||
		!strings.Contains(o.err, "differs from what the server announced") {
		t.Errorf("%+v", o)
	}
	if text, _ := os.ReadFile(mine); string(text) != "mine" {
		t.Errorf("a wrong download replaced a file: %q", text)
	}
	w.wrongContent = false
	if o := w.run("job", "results", "get", fold, "folded", "-d", dir, "--replace", "-o", "json"); o.status != 0 ||
		!strings.Contains(o.out, sha("folds")) {
		t.Errorf("%+v", o)
	}
	for _, j := range w.jobs {
		j.Incomplete = j.ID == fold
	}
	for _, args := range [][]string{{"ls", fold}, {"get", fold, "-d", dir}} {
		o := w.run(append([]string{"job", "results"}, args...)...)
		if !strings.Contains(o.err, "the results are incomplete") {
			t.Errorf("%s: %+v", args, o)
		}
	}
}

func TestHostileNamesStayInside(t *testing.T) {
	w := newWorld(t)
	base := t.TempDir()
	o := w.run("job", "results", "get", hostile, "-d", filepath.Join(base, "deep", "out"))
	if o.status != 0 {
		t.Fatalf("%+v", o)
	}
	var got []string
	err := filepath.WalkDir(base, func(p string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			rel, _ := filepath.Rel(base, p)
			got = append(got, rel)
		}
		return err
	})
	want := []string{"deep/out/..\\x", "deep/out/.._images/__/__/x", "deep/out/.._images/a/.ssh/__/__/authorized_keys",
		"deep/out/.._x", "deep/out/.bashrc", "deep/out/_[2J", "deep/out/_etc_passwd"}
	if !strings.Contains(o.err, `"../x" is saved as ".._x"`) || strings.Contains(o.err, "bashrc") {
		t.Errorf("got the messages %q, want one for each changed name only", o.err)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

// TestExamplesOfHelp: what the help begins with are real commands and flags.
func TestExamplesOfHelp(t *testing.T) {
	examples := regexp.MustCompile(`(?m)  consort (.*)$`).FindAllStringSubmatch(rootHelp, -1)
	if len(examples) == 0 {
		t.Fatal("the help has no examples")
	}
	for _, m := range examples {
		cmd, args, err := New("test").Root().Find(strings.Fields(m[1]))
		if err == nil {
			err = errors.Join(cmd.ParseFlags(args), cmd.ValidateArgs(cmd.Flags().Args()))
		}
		if err != nil || cmd.HasSubCommands() {
			t.Errorf("consort %s: found %q, %v; want a command that takes these arguments", m[1], cmd.CommandPath(), err)
		}
	}
}

func TestWaitTimesOutAndDetaches(t *testing.T) {
	w := newWorld(t)
	testenv.WithPatience(t, time.Second, func(limit time.Duration) error {
		o := w.run("job", "wait", running, "--timeout", limit.String())
		if o.status != exitTimeout || !strings.Contains(o.err, "not ended within "+limit.String()) ||
			!strings.Contains(o.err, "meudon: wall time 1 h is over its limit of 30 m") {
			return fmt.Errorf("got %+v, want a time-out with the job's reason", o)
		}
		return nil
	})
	testenv.WithPatience(t, 200*time.Millisecond, func(limit time.Duration) error {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(limit, cancel)
		o := w.runWith(ctx, "", "job", "wait", running)
		if o.status != exitInterrupted || !strings.Contains(o.err, "consort job wait "+running) {
			return fmt.Errorf("got %+v, want an interruption that says how to wait again", o)
		}
		return nil
	})
}

func TestToken(t *testing.T) {
	w := newWorld(t)
	w.token = "s3cret"
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\ufeffs3cret\r\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if o := w.run("job", "ls"); o.status != exitAuth || !strings.Contains(o.err, "--token-file") {
		t.Errorf("%+v", o)
	}
	if o := w.run("job", "ls", "--token-file", file); o.status != exitFailure || !strings.Contains(o.err, "chmod 600") {
		t.Errorf("%+v", o)
	}
	if err := os.Chmod(file, 0o600); err != nil {
		t.Fatal(err)
	}
	if o := w.run("job", "ls", "--token-file", file); o.status != 0 {
		t.Errorf("%+v", o)
	}
	if o := w.run("job", "ls", "--token", "s3cret"); o.status != 0 {
		t.Errorf("%+v", o)
	}
}

func TestLint(t *testing.T) {
	w := newWorld(t)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "definition.toml"),
		[]byte("format = 1\nname = \"Bad Name\"\n\ncolour = 3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	o := w.run("definition", "lint", dir, "../../../examples/fold", "/nonexistent")
	for _, part := range []string{dir + "/definition.toml:2: name: ", dir + "/definition.toml:4: colour: ",
		"../../../examples/fold: fold 1", "/nonexistent/definition.toml does not exist"} {
		if !strings.Contains(o.out, part) {
			t.Errorf("%q is not in:\n%s", part, o.out)
		}
	}
	if o.status != exitFailure || !strings.Contains(o.err, "2 of 3 definitions have errors") {
		t.Errorf("%+v", o)
	}
	if o := w.run("definition", "lint", "../../../examples/fold/definition.toml", "-o", "json"); o.status != 0 ||
		!strings.Contains(o.out, `"digest"`) {
		t.Errorf("%+v", o)
	}
	greedy := "format = 1\nname = \"x\"\nversion = \"1\"\ntitle = \"X\"\n[run]\ncommand = [\"x\"]\n" +
		"[resources]\ngpus = 1\n[[output]]\nname = \"out\"\nmain = true\nfile = \"out.txt\"\n"
	if err := os.WriteFile(filepath.Join(dir, "definition.toml"), []byte(greedy), 0o600); err != nil {
		t.Fatal(err)
	}
	if o := w.run("definition", "lint", dir); o.status != 0 ||
		!strings.Contains(o.out, "warning: resources.gpus: jobs wait for a site") {
		t.Errorf("%+v", o)
	}
}

func TestCompletion(t *testing.T) {
	w := newWorld(t)
	if o := w.run("__complete", "job", "get", ""); !strings.Contains(o.out, fold+"\tfold COMPLETED") {
		t.Errorf("%+v", o)
	}
	if o := w.run("__complete", "job", "submit", ""); !strings.Contains(o.out, "fold\tPhase folding") {
		t.Errorf("%+v", o)
	}
	if o := w.run("completion", "bash"); o.status != 0 || !strings.Contains(o.out, "consort") {
		t.Errorf("%+v", o)
	}
}

// TestProcess checks statuses and streams of a real process.
func TestProcess(t *testing.T) {
	w := newWorld(t)
	dead := httptest.NewServer(nil)
	dead.Close()
	for _, test := range []struct {
		args   []string
		server string
		status int
	}{
		{[]string{"job", "wait", fold}, w.URL, exitOK},
		{[]string{"job", "get", "j01ke5nzvz"}, w.URL, exitFailure},
		{[]string{"job", "frobnicate"}, w.URL, exitUsage},
		{[]string{"job", "wait", failed}, w.URL, exitJobError},
		{[]string{"job", "wait", aborted}, w.URL, exitJobAborted},
		{[]string{"site", "ls"}, dead.URL, exitUnreachable},
		{[]string{"--version"}, "", exitOK},
	} {
		cmd := exec.Command(os.Args[0], test.args...)
		cmd.Env = append(os.Environ(), asProgram+"=1", envServer+"="+test.server)
		var out, messages bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &messages
		err := cmd.Run()
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		if got := cmd.ProcessState.ExitCode(); got != test.status || (got > 4 || got == 1) && out.Len() > 0 {
			t.Errorf("%q: status %d, out %q, err %q", test.args, got, out.String(), messages.String())
		}
	}
}

func TestFilter(t *testing.T) {
	for text, want := range map[string]string{
		"plain\tä\n": "plain\tä\n", "\x1b[31mred\x07": "^[[31mred^G", "a\r\nb\rc\n": "a\nb\nc\n",
		"\x7f\u009b\u202e\xff": "^?\uFFFD\uFFFD\uFFFD",
		"\xe4":                 "\uFFFD", "10%\r": "10%\n",
	} {
		var out bytes.Buffer
		f := &controlFilter{w: &out}
		for i := range len(text) { // byte by byte, as a network may cut it
			if n, err := f.Write([]byte{text[i]}); n != 1 || err != nil {
				t.Fatal(n, err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if out.String() != want {
			t.Errorf("%q became %q, want %q", text, out.String(), want)
		}
	}
}

func TestTexts(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1 kB", 999_499: "999 kB", 999_500: "1 MB",
		2 << 30: "2.15 GB", 1 << 60: "1153 PB"} {
		if got := bytesText(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
	if got := truncate("häuser", 4); got != "häu…" {
		t.Error(got)
	}
	var out bytes.Buffer
	app := &App{Out: &out}
	if err := app.printJSON(map[string]string{"a": "\u009b\u202e<\U000e0001\x1b"}); err != nil ||
		out.String() != "{\n  \"a\": \"\\u009b\\u202e<\\udb40\\udc01\\u001b\"\n}\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}

// TestDefaultServerMustBeOwn: the default address is checked, unless the user has named it.
func TestDefaultServerMustBeOwn(t *testing.T) {
	for named, want := range map[string]bool{"": true, DefaultServer: false} {
		env := map[string]string{"XDG_CONFIG_HOME": t.TempDir(), envServer: named}
		app := &App{Getenv: func(name string) string { return env[name] }}
		if got := app.isOwnServer(DefaultServer); got != want {
			t.Errorf("with %s=%q, the server must be the user's own: %t, want %t", envServer, named, got, want)
		}
	}
}
