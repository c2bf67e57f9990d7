//go:build linux

// Package loopback finds out whether a TCP connection comes from the person who has started "consort dev".
//
// Linux reports the account of the socket at the other end. That is not enough, because jobs, the server's own
// downloads and some proxies run under the same account. So the package also finds the process that has the socket.
// If it cannot, the connection is not the owner's. Package coordinator/api decides what follows from the answer.
package loopback

import (
	"bytes"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// forwarders are programs that pass on the connections of others, and need not add a header.
var forwarders = []string{
	"apache2", "caddy", "docker-proxy", "haproxy", "httpd", "nc", "nc.openbsd", "nc.traditional", "ncat", "netcat",
	"nginx", "pasta", "pasta.avx2", "rootlessport", "slirp4netns", "socat", "ssh", "sshd", "sshd-session", "stunnel",
	"stunnel4",
}

// jobVariable is in the environment of all jobs, also of those that another agent or an older version has started.
const jobVariable = "CONSORT_MARK="

// Owner recognises the connections of the account that runs this process. The zero value is ready to use.
type Owner struct {
	isMarked bool
	mark     uint64
	holders  holders
	relays   freshReads[bool]
}

// MarkJobs marks this process and all that it starts from now on. Call it before Made.
//
// The mark is a lower hard limit on file locks, which Linux stores but does not enforce. A job can clear its
// environment and leave its parent, but it cannot raise a hard limit. The mark also outlasts a restart of the server.
func (o *Owner) MarkJobs() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_LOCKS, &limit); err != nil {
		return fmt.Errorf("read the limit on file locks: %w", err)
	}

	mark := min(limit.Max-1, math.MaxInt32)
	if err := unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: min(limit.Cur, mark), Max: mark}); err != nil {
		return fmt.Errorf("lower the limit on file locks: %w", err)
	}

	o.mark = mark
	o.isMarked = true
	return nil
}

// Made reports whether the owner has made a connection that this process has accepted.
func (o *Owner) Made(conn net.Conn) bool {
	client, isTCP := conn.RemoteAddr().(*net.TCPAddr)
	if !isTCP || !client.IP.IsLoopback() {
		return false
	}

	server := conn.LocalAddr().(*net.TCPAddr)
	s := findSocket(client, server)
	if s.inode == 0 || int(s.uid) != os.Geteuid() {
		return false
	}
	return o.holders.has(s.inode, func(pid int) bool {
		return o.actsForOwner(pid) && !o.mayRelay(pid, s.uid, server)
	})
}

// mayRelay is servesStrangers, which lists all sockets: Linux cannot be asked for those of one process.
func (o *Owner) mayRelay(pid int, uid uint32, server *net.TCPAddr) bool {
	return o.relays.get(fmt.Sprint(pid, uid, server), func() bool { return servesStrangers(pid, uid, server) })
}

func (o *Owner) actsForOwner(pid int) bool {
	name, err := os.ReadFile(procPath(pid, "comm"))
	if err != nil || slices.Contains(forwarders, strings.TrimSpace(string(name))) {
		return false
	}

	environment, err := os.ReadFile(procPath(pid, "environ"))
	if err != nil || bytes.Contains(environment, []byte(jobVariable)) {
		return false
	}
	return !o.isMarked || lockLimit(pid) > o.mark
}

// lockLimit returns the hard limit on file locks of a process, or 0 if it is unknown.
func lockLimit(pid int) uint64 {
	limits, _ := os.ReadFile(procPath(pid, "limits"))
	_, line, _ := strings.Cut(string(limits), "Max file locks")

	var soft, hard string
	_, _ = fmt.Sscan(line, &soft, &hard)
	if hard == "unlimited" {
		return math.MaxUint64
	}

	limit, _ := strconv.ParseUint(hard, 10, 64)
	return limit
}
