//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"consort/shared/testenv"
)

// federation is examples/federation/run.sh, in the home folder of an ordinary account that has installed the programs.
type federation struct {
	t       *testing.T
	home    string
	account []string // runs a command as that account
	port    int
	cmd     *exec.Cmd
}

func newFederation(t *testing.T) *federation {
	testenv.Need(t, "bash", "flock", "setpriv", "curl")
	f := &federation{t: t, home: t.TempDir(), port: 8100}
	bin := filepath.Join(f.home, "my programs")
	if err := os.Mkdir(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	testenv.Build{}.Programs(t).CopyTo(t, bin)
	if os.Getuid() == 0 {
		const nobody = 65534
		if err := errors.Join(os.Chmod(filepath.Dir(f.home), 0o755), os.Chown(f.home, nobody, nobody)); err != nil {
			t.Fatal(err)
		}
		f.account = []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"}
	}
	if out, err := f.command(filepath.Join(bin, "consort"), "examples").CombinedOutput(); err != nil {
		t.Fatalf("consort examples: %v\n%s", err, out)
	}
	t.Cleanup(f.interrupt)
	return f
}

func (f *federation) env() []string { return []string{"HOME=" + f.home, "PATH=/usr/bin:/bin"} }

func (f *federation) command(argv ...string) *exec.Cmd {
	argv = slices.Concat(f.account, argv)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = f.home, f.env()
	return cmd
}

func (f *federation) script() *exec.Cmd {
	cmd := f.command("bash", "examples/federation/run.sh")
	cmd.Env = append(cmd.Env, "PATH="+f.home+"/my programs:/usr/bin:/bin", fmt.Sprint("PORT=", f.port))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// start starts the script on new ports. They are below those that Linux and the tests' batch systems use.
func (f *federation) start() {
	f.t.Helper()
	f.port = 10_000 + 100*rand.IntN(99)
	f.cmd = f.script()
	out, err := f.cmd.StdoutPipe()
	f.cmd.Stderr = f.cmd.Stdout
	if err := errors.Join(err, f.cmd.Start()); err != nil {
		f.t.Fatal(err)
	}

	var printed string
	for lines := bufio.NewScanner(out); lines.Scan(); printed += lines.Text() + "\n" {
		if strings.HasPrefix(lines.Text(), "What to try") {
			return // the pipe has room for the few further lines
		}
	}
	_ = f.cmd.Wait()
	f.cmd = nil
	if !strings.Contains(printed, "another program uses the port") {
		f.t.Fatalf("the script has ended with:\n%s", printed)
	}
	f.start()
}

// interrupt presses Ctrl-C.
func (f *federation) interrupt() {
	if f.cmd != nil {
		_ = syscall.Kill(-f.cmd.Process.Pid, syscall.SIGINT)
		if err := f.awaitEnd(); err != nil {
			f.t.Errorf("after Ctrl-C the script ends with %v, want success", err)
		}
	}
}

// awaitEnd waits until no process has the federation's directory in its arguments or as its working directory.
func (f *federation) awaitEnd() error {
	err := f.cmd.Wait()
	f.cmd = nil
	testenv.WaitFor(f.t, "the end of all processes", func() bool {
		processes, _ := filepath.Glob("/proc/[0-9]*")
		return !slices.ContainsFunc(processes, func(p string) bool {
			arguments, _ := os.ReadFile(p + "/cmdline")
			dir, _ := os.Readlink(p + "/cwd")
			return strings.Contains(string(arguments)+dir, f.home+"/.local")
		})
	})
	return err
}

// follow runs blocks of the manual in a new terminal, with the ports of this federation.
func (f *federation) follow(page string) {
	f.t.Helper()
	prefix := strconv.Itoa(f.port / 100)
	const shorterSweep = "lin:2:3:32; until consort sweep get scan | grep -q EXECUTING; do sleep 0.1; done" // readers are slower
	page = strings.NewReplacer("1:81", "1:"+prefix, "lin:9:11:60", shorterSweep).Replace(page)
	steps := snippets(f.t, page)
	var blocks []string
	for _, s := range steps {
		blocks = append(blocks, s.text)
	}
	startShell(f.t, f.home, f.env(), slices.Concat(f.account, []string{"sh", "-u"})...).run(f.t, blocks, steps)
}

func (f *federation) run(want, commands string) {
	f.t.Helper()
	f.follow("<!-- run: " + want + " -->\n```sh\n. ~/.local/state/consort-federation/env\n" + commands + "\n```\n")
}

func (f *federation) wantRefusal(message string, variables ...string) {
	f.t.Helper()
	cmd := f.script()
	cmd.Env = append(cmd.Env, variables...)
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), message) {
		f.t.Errorf("the script gives %v and %q, want an error with %q", err, out, message)
	}
}

func TestFederation(t *testing.T) {
	f := newFederation(t)
	t.Parallel()
	f.wantRefusal("contains other files", "FEDERATION=~/examples")
	f.start()
	_ = f.cmd.Process.Kill()
	_ = f.awaitEnd()

	f.start()
	f.wantRefusal("is already running")
	f.run(`(?s)Everything works, but.*No backup yet.*>127\.0\.0\.1:8121<.*>127\.0\.0\.1:8122<.*>127\.0\.0\.1:8123<`,
		`curl -fsS -H "Authorization: Bearer $(cat $FEDERATION/token)" $CONSORT_SERVER/admin`)

	// Other accounts can read no file, find no secret in the process list, and need a login.
	f.run(`^700\n0\n`, `stat -c %a $FEDERATION; cat /proc/[0-9]*/cmdline 2>/dev/null |
		grep -acF -f $FEDERATION/token -f $FEDERATION/node2/invitation`)
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/api/v1/jobs", f.port+1))
	if err != nil || resp.StatusCode != http.StatusUnauthorized {
		t.Fatalf("a request without a token gets %v (%v), want 401", resp, err)
	}
	resp.Body.Close()

	f.follow(readPage(t, "docs/federation.md"))
	readme := regexp.MustCompile(`(?s)<!-- federation:(.*?\n` + "```\n)").FindStringSubmatch(readPage(t, "README.md"))
	f.run("", `until consort cluster transfer 127.0.0.1:8123 2>/dev/null; do sleep 0.2; done`)
	f.follow("<!-- run:" + readme[1])

	f.run("your own key", `consort-agent allow --config $FEDERATION/paris/agent.toml --yes --scripts --key $(consort key)`)
	f.run(`EXECUTING`, `consort job submit probe -p seconds=3600 >long
		until consort job get $(cat long) | grep 'phase.*EXECUTING'; do sleep 0.2; done`)
	f.interrupt()

	f.run("^3$", `cp -a $FEDERATION copy; grep -c '^..allow' copy/nice/policy.toml`) // each code once, after two starts
	f.wantRefusal("works only there", "FEDERATION=copy")

	taken, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", f.port+12))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	f.wantRefusal(fmt.Sprintf("another program uses the port %d; stop it, or choose other ports", f.port+12))

	f.start()
	f.run(`(?s)Phase +COMPLETED.*\n2 +(nice|paris) +running`, `consort sweep get scan
		until consort job get $(cat long) | grep -E '^2 .*running'; do sleep 0.2; done`)
}

func TestMakeOnMac(t *testing.T) {
	testenv.Need(t, "make")
	bin := t.TempDir()
	if err := os.Mkdir(bin+"/bin", 0o700); err != nil {
		t.Fatal(err)
	}
	(&devServer{dir: bin}).addScript(t, "uname", "#!/bin/sh\necho Darwin\n")
	run := func(target string) (string, error) {
		cmd := exec.Command("make", "--dry-run", "-C", repository, target)
		cmd.Env = append(os.Environ(), "PATH="+bin+"/bin:"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	if out, err := run("install"); err != nil || !strings.Contains(out, "755 bin/consort ") || strings.Contains(out, "agent") {
		t.Errorf("make install gives %v and %q, want that it installs only the client", err, out)
	}
	for _, target := range []string{"run", "federation", "test"} {
		if out, err := run(target); err == nil || !strings.Contains(out, `"make `+target+`" needs Linux`) {
			t.Errorf("make %s gives %v and %q, want that it needs Linux", target, err, out)
		}
	}
}
