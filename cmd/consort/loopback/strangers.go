//go:build linux

package loopback

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// ends are the addresses of a socket. The peer of a listener has the port 0.
type ends struct{ local, peer netip.AddrPort }

// servesStrangers reports whether a process holds an accepted connection that is not known to come from the account
// uid on this machine. Such a process may be passing that connection on to the server.
func servesStrangers(pid int, uid uint32, server *net.TCPAddr) bool {
	sockets := map[ends]socket{}
	if !dumpSockets(sockets, unix.AF_INET, server) || !dumpSockets(sockets, unix.AF_INET6, server) {
		sockets = socketsInTables()
	}

	isListening := map[uint16]bool{} // in any process, because a forwarder can fork for each connection
	for e := range sockets {
		if e.peer.Port() == 0 {
			isListening[e.local.Port()] = true
		}
	}

	isOwn := func(s socket) bool { return s.inode != 0 && s.uid == uid }
	suspects := map[string]ends{}
	for e, s := range sockets {
		peer := sockets[ends{e.peer, e.local}]
		// A relay can close its listener after it accepts. Then either end may be the caller.
		mayBeAccepted := isListening[e.local.Port()] || peer.inode != 0 && !isListening[e.peer.Port()]
		if s.inode != 0 && e.peer.Port() != 0 && mayBeAccepted && !isOwn(peer) {
			suspects[fmt.Sprintf("socket:[%d]", s.inode)] = e
		}
	}
	if len(suspects) == 0 {
		return false
	}

	return slices.ContainsFunc(numbersIn(procPath(pid, "fd")), func(fd int) bool {
		e, isSuspect := suspects[targetOf(pid, fd)]
		// The list can lack one end of a new connection, so ask again.
		return isSuspect && !isOwn(findSocket(net.TCPAddrFromAddrPort(e.peer), net.TCPAddrFromAddrPort(e.local)))
	})
}

// dumpSockets adds the TCP sockets of a family, except for the server's connections, which can be thousands.
func dumpSockets(sockets map[ends]socket, family uint8, server *net.TCPAddr) (ok bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return false
	}
	defer unix.Close(fd)

	filter := filterWithout(server)
	request := diagRequest{Family: family, Protocol: unix.IPPROTO_TCP, States: 0xfff &^ (1 << unix.BPF_TCP_TIME_WAIT)}
	request.Header = unix.NlMsghdr{Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST | unix.NLM_F_DUMP}
	request.Header.Len = uint32(binary.Size(request) + len(filter))
	message, _ := binary.Append(nil, binary.NativeEndian, request) // the type has a fixed size
	if _, err := unix.Write(fd, append(message, filter...)); err != nil {
		return false
	}

	address := func(ip [16]byte, port [2]byte) netip.AddrPort {
		host := netip.AddrFrom16(ip).Unmap()
		if family == unix.AF_INET {
			host = netip.AddrFrom4([4]byte(ip[:]))
		}
		return netip.AddrPortFrom(host, binary.BigEndian.Uint16(port[:]))
	}

	buffer := make([]byte, 32<<10)
	for {
		n, err := unix.Read(fd, buffer) // each read makes the kernel prepare the next part
		if err != nil {
			return false
		}
		messages, err := syscall.ParseNetlinkMessage(buffer[:n])
		if err != nil {
			return false
		}

		for _, m := range messages {
			if m.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
				return m.Header.Type == unix.NLMSG_DONE && slices.Equal(m.Data, []byte{0, 0, 0, 0})
			}

			var s diagSocket
			if _, err := binary.Decode(m.Data, binary.NativeEndian, &s); err != nil {
				return false
			}
			e := ends{address(s.ID.Address, s.ID.Port), address(s.ID.PeerAddress, s.ID.PeerPort)}
			sockets[e] = socket{s.UID, s.Inode}
		}
	}
}

// filterWithout returns the bytecode of linux/inet_diag.h that rejects the sockets with an address at either end.
func filterWithout(address *net.TCPAddr) []byte {
	const bytecode, jump, isSource, isDestination, ruleSize = 1, 1, 7, 8, 32
	type operation struct {
		Code, Yes uint8
		No        uint16
	}
	rule := struct {
		Compare            operation
		Family, Bits, _, _ uint8
		Port               int32
		IP                 [16]byte
		Reject             operation
	}{Family: unix.AF_INET6, Bits: 128, Port: int32(address.Port)}

	ip := address.IP
	if ip.To4() != nil {
		ip, rule.Family, rule.Bits = ip.To4(), unix.AF_INET, 32
	}
	copy(rule.IP[:], ip)

	filter, _ := binary.Append(nil, binary.NativeEndian, unix.NlAttr{Len: 4 + 2*ruleSize, Type: bytecode})
	for i, code := range []uint8{isSource, isDestination} {
		rule.Compare = operation{code, ruleSize - 4, ruleSize}
		rule.Reject = operation{jump, 4, uint16(8 + (1-i)*ruleSize)} // to 4 bytes after the end
		filter, _ = binary.Append(filter, binary.NativeEndian, rule)
	}
	return filter
}

// socketsInTables lists the open TCP sockets on a kernel without the module tcp_diag.
func socketsInTables() map[ends]socket {
	sockets := map[ends]socket{}
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile("/proc/net/" + table) // a kernel can lack IPv6
		for line := range strings.Lines(string(text)) {
			var local, peer, skip string
			var s socket
			_, err := fmt.Sscan(line, &skip, &local, &peer, &skip, &skip, &skip, &skip, &s.uid, &skip, &s.inode)
			if err == nil && s.inode != 0 {
				sockets[ends{parseTableAddress(local), parseTableAddress(peer)}] = s
			}
		}
	}
	return sockets
}

func parseTableAddress(text string) netip.AddrPort {
	var ip []byte
	var port uint16
	_, _ = fmt.Sscanf(text, "%X:%X", &ip, &port) // the kernel wrote the text
	for word := range slices.Chunk(ip, 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}

	host, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(host.Unmap(), port)
}
