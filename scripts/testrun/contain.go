package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// ownMounts begins a command in a new mount namespace. Its mounts end with its last process. Network namespaces are
// mounts too, with their names in /run/netns. scripts/sites/oar-up changes /etc/oar, so the command gets a copy.
const ownMounts = `mkdir -p /run/netns && mount -t tmpfs -o mode=755 none /run/netns
if [ -d /etc/oar ]; then cp -a /etc/oar "$TMPDIR/etc-oar" && mount --bind "$TMPDIR/etc-oar" /etc/oar; fi
exec "$@"`

// runContained runs a command until it ends or a signal comes, removes what it has left, and returns its exit status.
func runContained(argv []string) (status int, err error) {
	// Daemons leave their parent and their session. From now on they become children of this process, not of init.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 1, fmt.Errorf("adopt the processes of the tests: %w", err)
	}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	// Ctrl-C also ends a pager or tee that reads the output. A write must not end this process then.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	tmp, err := makeTempDir(os.TempDir())
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, removeTempDir(tmp)) }()
	memory := makeMemoryDir()
	if memory != "" {
		defer func() { err = errors.Join(err, removeTempDir(memory)) }()
	}

	pid, err := start(argv, "TMPDIR="+tmp, "CONSORT_MEMORY_TMPDIR="+memory)
	if err != nil {
		return 1, err
	}
	ended, empty := reapChildren(pid)
	select {
	case status = <-ended:
		reportSurvivors(empty)
	case s := <-interrupts:
		status = 128 + int(s.(syscall.Signal))
	}
	return status, killDescendants(empty)
}

func start(argv []string, variables ...string) (pid int, err error) {
	cmd := exec.Command(argv[0], argv[1:]...)
	if canMount() {
		cmd = inOwnMountNamespace(append([]string{"sh", "-ec", ownMounts, "sh"}, argv...)...)
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), variables...)
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	return cmd.Process.Pid, nil
}

// canMount is false for ordinary accounts, and for root in most containers. Their tests cannot mount either.
func canMount() bool { return inOwnMountNamespace("true").Run() == nil }

func inOwnMountNamespace(argv ...string) *exec.Cmd {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	return cmd
}

// makeTempDir creates a folder like /tmp, because tests also run programs as other accounts. Its name is short, so that
// the paths of sockets in it fit. It takes the first free number, because Go's test cache needs the same TMPDIR each time.
func makeTempDir(parent string) (string, error) {
	for number := 0; ; number++ {
		dir := filepath.Join(parent, fmt.Sprintf("t%d-%d", os.Getuid(), number))
		err := os.Mkdir(dir, 0o700)
		if errors.Is(err, os.ErrExist) {
			continue
		}
		if err != nil {
			return "", err
		}
		return dir, os.Chmod(dir, os.ModeSticky|0o777)
	}
}

func removeTempDir(dir string) error {
	_ = exec.Command("chmod", "-R", "u+rwX", dir).Run() // tests make read-only folders; RemoveAll reports what stays
	return os.RemoveAll(dir)
}
