package scripttest

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	m.Run()
}

// user has a home folder, and a shell in its folder "study/work".
type user struct {
	*testing.T
	home string
	env  []string
	as   []string // begins a command of another account
}

func newUser(t *testing.T, env ...string) *user {
	bin := filepath.Dir(testenv.Build{Failpoints: true}.Programs(t).Consort)
	u := &user{T: t, home: t.TempDir()}
	u.env = append([]string{"HOME=" + u.home, "LC_ALL=C.UTF-8", "PATH=" + bin + ":/usr/local/bin:/usr/bin:/bin"}, env...)
	if err := os.MkdirAll(u.home+"/study/work", 0o700); err != nil {
		t.Fatal(err)
	}
	return u
}

func (u *user) command(ctx context.Context, lines string) *exec.Cmd {
	words := slices.Concat(u.as, []string{"bash", "-ec", lines})
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = u.home+"/study/work", u.env, time.Minute
	return cmd
}

// want runs shell commands, and checks their status and words of their output. A word after "!" must be absent.
func (u *user) want(status int, lines string, words ...string) string {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.Context(), 10*time.Minute)
	defer cancel()
	cmd := u.command(ctx, lines)
	out, _ := cmd.CombinedOutput()
	u.Logf("$ %s\n%s", lines, out)
	if got := cmd.ProcessState.ExitCode(); got != status {
		u.Fatalf("the status is %d, want %d", got, status)
	}
	for _, word := range words {
		if text, isAbsent := strings.CutPrefix(word, "!"); strings.Contains(string(out), text) == isAbsent {
			u.Errorf("want %q in that output", word)
		}
	}
	return strings.TrimSpace(string(out))
}

func (u *user) ok(lines string, words ...string) string {
	u.Helper()
	return u.want(0, lines, words...)
}

func (u *user) until(lines string) {
	u.Helper()
	testenv.WaitFor(u, lines, func() bool { return u.command(u.Context(), lines).Run() == nil })
}

// serve starts a program that runs until the test ends, and returns its output.
func (u *user) serve(line string) *bufio.Reader {
	cmd := u.command(u.Context(), "exec "+line)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	var log strings.Builder
	out, err := cmd.StdoutPipe()
	if cmd.Stderr = &log; err != nil || cmd.Start() != nil {
		u.Fatalf("cannot start %s", line)
	}
	u.Cleanup(func() {
		if _ = cmd.Wait(); u.Failed() {
			u.Log(log.String())
		}
	})
	return bufio.NewReader(out)
}

// startDev starts "consort dev", and makes it the server of the user's commands.
func (u *user) startDev(flags string) { u.startDevOf("consort", flags) }

func (u *user) startDevOf(program, flags string) {
	ready, err := u.serve(program + " dev --http 127.0.0.1:0 --sftp 127.0.0.1:0 " + flags).ReadString('\n')
	if err != nil {
		u.Fatalf("consort dev has not started: %v", err)
	}
	u.env = append(u.env, "CONSORT_SERVER="+strings.TrimPrefix(strings.Fields(ready)[1], "http="))
}

// atDev returns a user who has started "consort dev".
func atDev(t *testing.T, env ...string) *user {
	t.Parallel()
	u := newUser(t, env...)
	u.startDev("")
	u.until("consort site ls | grep -q online")
	return u
}

// federation has users without roles, and a site whose policy allows nothing yet.
type federation struct {
	*coordtest.Node
	alice, bob, operator, anonymous *user
}

func newFederation(t *testing.T) *federation {
	t.Parallel()
	node := coordtest.New(t)
	as := func(token string) *user { return newUser(t, "CONSORT_SERVER="+node.URL, "CONSORT_TOKEN="+token) }
	f := &federation{node, as(coordtest.Alice), as(coordtest.Bob), as(coordtest.Operator), as("")}
	f.addSite("rome", "~/site")
	return f
}

func (f *federation) addSite(name, dir string) {
	f.operator.ok(`consort -q site add -o json ` + name + ` | sed -n 's/.*"token": "\([^"]*\)".*/\1/p' |
		consort-agent enroll --server $CONSORT_SERVER --token-file - --batch local --dir ` + dir)
	f.operator.serve("consort-agent run --config " + dir + "/agent.toml")
	f.operator.until("consort site ls | grep -qE '" + name + " +(online|paused)'")
}

func (f *federation) allow(flags string) {
	f.operator.ok("consort-agent --config ~/site/agent.toml allow --yes "+flags, "Added")
}

// tried returns a command with "consort run", after the same one with --dry-run, which says what is uploaded.
func tried(command string) string {
	return strings.Replace(command, "consort run", "consort run --dry-run", 1) + "; " + command
}
