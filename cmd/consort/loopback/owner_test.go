//go:build linux

package loopback

import (
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func listen(t *testing.T, host string) net.Listener {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

func accept(t *testing.T, ln net.Listener) net.Conn {
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestProcesses(t *testing.T) {
	ln := listen(t, "127.0.0.1")
	connect := fmt.Sprintf("exec 3<>/dev/tcp/127.0.0.1/%d; read <&3", ln.Addr().(*net.TCPAddr).Port)
	owner := &Owner{isMarked: true, mark: math.MaxInt32}

	for _, c := range []struct {
		who, script string
		want        bool
	}{
		{"a command", `eval "$0"`, true},
		{"a job without its variables", `ulimit -x 2147483647; env -i bash -c "$0"`, false},
		{"a job with a lower limit", `ulimit -x 5; eval "$0"`, false},
		{"a job of another agent", `CONSORT_MARK=1 bash -c "$0"`, false},
		{"a proxy", `printf socat >/proc/$$/comm; eval "$0"`, false},
		{"a second command", `eval "$0"`, true},
	} {
		client := exec.Command("bash", "-c", c.script, connect)
		if err := client.Start(); err != nil {
			t.Fatal(err)
		}

		conn := accept(t, ln)
		if got := owner.Made(conn); got != c.want {
			t.Errorf("%s passes for the owner: %t, want %t", c.who, got, c.want)
		}

		conn.Close()
		_ = client.Wait() // its read fails
	}
}

// TestOwnConnection stands for downloads and webhooks. It also compares the two ways to find a socket.
func TestOwnConnection(t *testing.T) {
	hosts := []string{"127.0.0.1"}
	if ln, err := net.Listen("tcp", "[::1]:0"); err == nil {
		ln.Close()
		hosts = append(hosts, "::1")
	}

	for _, host := range hosts {
		ln := listen(t, host)
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if new(Owner).Made(accept(t, ln)) {
			t.Errorf("%s: a connection of the server itself passes for the owner's", host)
		}

		from, to := client.LocalAddr().(*net.TCPAddr), ln.Addr().(*net.TCPAddr)
		found, listed := findSocket(from, to), readTables(from, to)
		if found != listed || found.inode == 0 || int(found.uid) != os.Geteuid() {
			t.Errorf("%s: found %+v, and %+v in /proc; want the same socket of this account", host, found, listed)
		}

		client.Close()
		if closed := findSocket(from, to); closed.inode != 0 {
			t.Errorf("%s: a closed socket is %+v, want no inode", host, closed)
		}
	}
}

func TestForwarder(t *testing.T) {
	ln, front := listen(t, "127.0.0.1"), listen(t, "127.0.0.1")
	server := ln.Addr().(*net.TCPAddr)
	caller, err := net.Dial("tcp", front.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := accept(t, front).(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()

	forwarder := exec.Command("bash", "-c", fmt.Sprintf("exec 4<>/dev/tcp/127.0.0.1/%d; read <&4", server.Port))
	forwarder.ExtraFiles = []*os.File{accepted}
	if err := forwarder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = forwarder.Wait() }) // its read fails
	conn := accept(t, ln)

	if !new(Owner).Made(conn) {
		t.Error("want a process that serves only the owner, like a Jupyter kernel, to pass for the owner")
	}
	if !servesStrangers(forwarder.Process.Pid, uint32(os.Geteuid()+1), server) {
		t.Error("want the caller to be a stranger to another account")
	}

	e := ends{caller.LocalAddr().(*net.TCPAddr).AddrPort(), caller.RemoteAddr().(*net.TCPAddr).AddrPort()}
	if socketsInTables()[e].inode == 0 {
		t.Errorf("want %v in the tables of /proc", e)
	}

	caller.Close() // now no process here has the other end, as with a caller on another machine
	if new(Owner).Made(conn) {
		t.Error("want a process that serves an unknown caller to be a guest")
	}
}

func TestRelayWithoutListener(t *testing.T) {
	server := listen(t, "127.0.0.1").Addr().(*net.TCPAddr)
	front := listen(t, "127.0.0.1")
	caller, err := net.Dial("tcp", front.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()

	accept(t, front)
	front.Close()

	for owner, want := range map[int]bool{os.Geteuid(): false, os.Geteuid() + 1: true} {
		if got := servesStrangers(os.Getpid(), uint32(owner), server); got != want {
			t.Errorf("the caller is a stranger to the account %d: %t, want %t", owner, got, want)
		}
	}
}

func TestFreshReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f freshReads[time.Time]
		var reads atomic.Int32
		read := func() time.Time {
			begun := time.Now()
			reads.Add(1)
			time.Sleep(time.Second)
			return begun
		}

		var callers sync.WaitGroup
		for range 1000 {
			time.Sleep(time.Microsecond)
			callers.Go(func() {
				called := time.Now()
				if begun := f.get("", read); begun.Before(called) {
					t.Errorf("a call at %v got the read from %v, want a later one", called, begun)
				}
			})
		}
		callers.Wait()
		if reads.Load() != 2 {
			t.Errorf("1000 calls during one read took %d reads, want 2", reads.Load())
		}
	})
}

// TestChecksDoNotQueue lets the check of one connection wait for that of another.
func TestChecksDoNotQueue(t *testing.T) {
	ln := listen(t, "127.0.0.1")
	client := exec.Command("bash", "-c", fmt.Sprintf("exec 3<>/dev/tcp/127.0.0.1/%d; read <&3", ln.Addr().(*net.TCPAddr).Port))
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Wait() }) // its read fails
	conn := accept(t, ln)
	inode := findSocket(conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr)).inode

	var h holders
	if !h.has(inode, func(int) bool { return h.has(inode, func(pid int) bool { return pid == client.Process.Pid }) }) {
		t.Error("want both checks to find the client")
	}
}
