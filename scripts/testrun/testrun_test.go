package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"consort/shared/testenv"
)

// asProgram makes the test program act as testrun.
const asProgram = "CONSORT_TEST_TESTRUN"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	os.Exit(m.Run())
}

// daemon leaves a stopped process that ignores signals in a group of its own, and a read-only folder. It prints the
// pid and TMPDIR.
const daemon = `mkdir -p "$TMPDIR/a/b" && chmod 500 "$TMPDIR/a"
set -m
(trap '' INT TERM HUP; exec sleep 600) >/dev/null 2>&1 &
kill -STOP $!
echo $! "$TMPDIR"
`

// contained is testrun with a script that has printed its first line.
type contained struct {
	cmd      *exec.Cmd
	messages strings.Builder
	pid      int
	tmp      string
}

func startScript(t *testing.T, script string) *contained {
	t.Helper()
	c := &contained{cmd: exec.Command(os.Args[0], testenv.Need(t, "bash")[0], "-ec", script)}
	c.cmd.Env, c.cmd.Stderr = append(os.Environ(), asProgram+"=1"), &c.messages
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fscan(bufio.NewReader(out), &c.pid, &c.tmp); err != nil {
		t.Fatalf("the script did not start: %v, %v: %s", err, c.cmd.Wait(), &c.messages)
	}
	return c
}

// pressCtrlC signals the process group, as a terminal does.
func (c *contained) pressCtrlC(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(-c.cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
}

func (c *contained) wantCleanEnd(t *testing.T, status int) {
	t.Helper()
	if err := c.cmd.Wait(); c.cmd.ProcessState.ExitCode() != status {
		t.Errorf("testrun ended with %v, want exit status %d: %s", err, status, &c.messages)
	}
	for _, path := range []string{fmt.Sprint("/proc/", c.pid), c.tmp} {
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("%s is left (%v), want it removed", path, err)
		}
	}
}

func TestEndsWhatTheCommandLeft(t *testing.T) {
	c := startScript(t, strings.Replace(daemon, "kill -STOP $!", "disown", 1)+"exit 7")
	c.wantCleanEnd(t, 7)
	if want := "a test has left: sleep 600"; !strings.Contains(c.messages.String(), want) {
		t.Errorf("the messages are %q, want %q in them", &c.messages, want)
	}
}

func TestCtrlC(t *testing.T) {
	c := startScript(t, daemon+"sleep 600")
	c.pressCtrlC(t)
	c.wantCleanEnd(t, 130)
}

func TestCtrlCRemovesHosts(t *testing.T) {
	testenv.NeedRoot(t, "to create hosts and disks")
	testenv.Need(t, "python3", "ip", "nft", "iptables", "mkfs.ext4", "losetup")
	name := fmt.Sprintf("testrun%d-", os.Getpid())
	hosts := fmt.Sprintf("HOSTS_STATE=$TMPDIR/hosts HOSTS_PREFIX=%s python3 ../faults/hosts", name)
	c := startScript(t, hosts+" up 1 >&2\n"+hosts+" disk 1 mk 16 >&2\n"+daemon+hosts+" exec 1 sleep 600")
	traces := func(pid int) (found []string) {
		mounts := readProc(pid, "mountinfo")
		for _, part := range []string{c.tmp + "/hosts/n1", "/run/netns/" + name} {
			if strings.Contains(mounts, part) {
				found = append(found, part)
			}
		}
		return found
	}
	if found := traces(c.pid); len(found) != 2 {
		t.Errorf("the script has mounted %q, want a disk and a network namespace", found)
	}

	c.pressCtrlC(t)
	c.wantCleanEnd(t, 130)
	names, _ := filepath.Glob("/run/netns/" + name + "*")
	if left := append(traces(os.Getpid()), names...); len(left) > 0 {
		t.Errorf("%q are left, want nothing", left)
	}
}

// Go's test cache forgets a result if TMPDIR differs.
func TestRunsReuseTheNameOfTheirFolder(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	first := startScript(t, daemon+"sleep 600")
	during := startScript(t, daemon+"sleep 600")
	first.pressCtrlC(t)
	first.wantCleanEnd(t, 130)

	after := startScript(t, daemon+"sleep 600")
	for _, c := range []*contained{during, after} {
		c.pressCtrlC(t)
		c.wantCleanEnd(t, 130)
	}
	if during.tmp == first.tmp || after.tmp != first.tmp {
		t.Errorf("TMPDIR was %s, then %s at the same time, and %s afterwards; want only the second to differ",
			first.tmp, during.tmp, after.tmp)
	}
}
