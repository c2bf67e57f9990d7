//go:build linux

package loopback

import (
	"encoding/binary"
	"math"
	"net"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"consort/shared/userapi"
)

// socket is one end of a connection. Its inode is 0 if it was not found, or if its process has closed it.
type socket struct{ uid, inode uint32 }

// findSocket returns the client's end of a connection. The tables in /proc are only for kernels without the module
// tcp_diag, because reading them takes milliseconds.
func findSocket(client, server *net.TCPAddr) socket {
	if s, found := askKernel(client, server); found {
		return s
	}
	return readTables(client, server)
}

// The messages of sock_diag(7).
type (
	socketID struct {
		Port, PeerPort       [2]byte
		Address, PeerAddress [16]byte
		Interface            uint32
		Cookie               uint64
	}
	diagRequest struct {
		Header                 unix.NlMsghdr
		Family, Protocol, _, _ uint8
		States                 uint32
		ID                     socketID
	}
	diagAnswer struct {
		Header unix.NlMsghdr
		Socket diagSocket
	}
	diagSocket struct {
		_                   [4]byte
		ID                  socketID
		_, _, _, UID, Inode uint32
	}
)

func newDiagRequest(client, server *net.TCPAddr) diagRequest {
	r := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: math.MaxUint32}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}

	from, to := client.IP, server.IP
	if from.To4() != nil {
		r.Family = unix.AF_INET
		from, to = from.To4(), to.To4()
	}

	copy(r.ID.Address[:], from)
	copy(r.ID.PeerAddress[:], to)
	binary.BigEndian.PutUint16(r.ID.Port[:], uint16(client.Port))
	binary.BigEndian.PutUint16(r.ID.PeerPort[:], uint16(server.Port))
	r.ID.Cookie = math.MaxUint64 // any
	return r
}

func askKernel(client, server *net.TCPAddr) (_ socket, found bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return socket{}, false
	}
	defer unix.Close(fd)

	request := newDiagRequest(client, server)
	message, _ := binary.Append(nil, binary.NativeEndian, request) // the type has a fixed size
	if _, err := unix.Write(fd, message); err != nil {
		return socket{}, false
	}

	message = make([]byte, 1024)
	n, err := unix.Read(fd, message) // the kernel has answered during the write
	if err != nil {
		return socket{}, false
	}

	var answer diagAnswer
	if _, err := binary.Decode(message[:n], binary.NativeEndian, &answer); err != nil {
		return socket{}, false
	}

	// If the connection is gone, the kernel reports a listener on the client's port instead.
	found = answer.Header.Type == unix.SOCK_DIAG_BY_FAMILY && answer.Socket.ID.PeerPort == request.ID.PeerPort
	return socket{answer.Socket.UID, answer.Socket.Inode}, found
}

func readTables(client, server *net.TCPAddr) socket {
	const uidColumn, inodeColumn = 7, 9

	// Java also uses sockets of IPv6 for addresses of IPv4.
	for table, form := range map[string]func(net.IP) net.IP{"tcp": net.IP.To4, "tcp6": net.IP.To16} {
		text, _ := os.ReadFile("/proc/net/" + table) // a kernel can lack IPv6
		ends := ": " + userapi.TableAddress(form(client.IP), client.Port) + " " + userapi.TableAddress(form(server.IP), server.Port)

		for line := range strings.Lines(string(text)) {
			if !strings.Contains(line, ends) {
				continue
			}

			columns := strings.Fields(line)
			uid, uidErr := strconv.ParseUint(columns[uidColumn], 10, 32)
			inode, inodeErr := strconv.ParseUint(columns[inodeColumn], 10, 32)
			if uidErr == nil && inodeErr == nil && inode != 0 {
				return socket{uint32(uid), uint32(inode)}
			}
		}
	}
	return socket{}
}
