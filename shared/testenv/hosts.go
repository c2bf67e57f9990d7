package testenv

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Hosts are simulated hosts with their own network and disks, in which tests cause faults. See scripts/faults.
type Hosts struct {
	t   testing.TB
	dir string // the disk of host 1 is mounted at dir/n1
}

// NewHosts starts n hosts and stops them at the end of the test. It needs root.
func NewHosts(t testing.TB, n int) *Hosts {
	t.Helper()
	NeedRoot(t, "to create hosts and disks")
	Need(t, "python3", "ip", "nft", "iptables", "strace", "mkfs.ext4", "losetup")
	h := &Hosts{t: t, dir: filepath.Join(t.TempDir(), "hosts")}
	t.Cleanup(func() { h.Run("down") })
	h.Run("up", fmt.Sprint(n))
	return h
}

// Disk creates a disk for a host and returns the folder where it is mounted.
func (h *Hosts) Disk(host, megabytes int) string {
	h.t.Helper()
	h.Run("disk", fmt.Sprint(host), "mk", fmt.Sprint(megabytes))
	return filepath.Join(h.dir, fmt.Sprintf("n%d", host))
}

// Run runs a command of scripts/faults/hosts and returns its output.
func (h *Hosts) Run(args ...string) string {
	h.t.Helper()
	out, err := h.Command(args...).CombinedOutput()
	if err != nil {
		h.t.Fatalf("hosts %s: %v: %s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// Command returns a command of scripts/faults/hosts that has not been started, such as exec.
func (h *Hosts) Command(args ...string) *exec.Cmd {
	words := append([]string{"HOSTS_STATE=" + h.dir, "HOSTS_PREFIX=" + prefix(), "python3",
		RepositoryPath("scripts/faults/hosts")}, args...)
	return exec.Command("env", words...)
}

func prefix() string { return fmt.Sprintf("t%d-", os.Getpid()) }

// Address returns the IP address of a host.
func (h *Hosts) Address(host int) string { return fmt.Sprintf("10.77.0.%d", host) }

// Enter returns the beginning of a command line. It runs the command that follows in a host, in the same process.
func (h *Hosts) Enter(host int) []string { return h.Command("exec", fmt.Sprint(host)).Args }

// Dial connects from a host to an IP address.
func (h *Hosts) Dial(ctx context.Context, host int, network, address string) (net.Conn, error) {
	runtime.LockOSThread() // only this thread enters the host's network
	defer runtime.UnlockOSThread()
	back, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer back.Close()
	namespace, err := os.Open(fmt.Sprintf("/run/netns/%s%d", prefix(), host))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()

	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("enter the network of host %d: %w", host, err)
	}
	defer func() {
		if err := unix.Setns(int(back.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(err) // the thread must not be used in the wrong network
		}
	}()
	return new(net.Dialer).DialContext(ctx, network, address)
}
