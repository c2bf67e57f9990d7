package userapi

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Any account can listen on a free port of this machine. This file finds out which one does; see Config.IsOwn.

// ErrOtherAccount is the cause of an Unreachable if Config.IsOwn does not hold. Nothing was sent.
var ErrOtherAccount = errors.New("the program at this address does not belong to your account")

// firstUser is the lowest id of an account of a person. Only an administrator starts programs with lower ids.
const firstUser = 1000

// IsOwnServer reports whether a program of the caller's account listens at a URL. Only Linux tells.
func IsOwnServer(ctx context.Context, server string) bool {
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "http" {
		return false
	}
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", addressOf(u))
	if err != nil {
		return false
	}
	defer conn.Close()

	account, err := listenerOf(conn.RemoteAddr().(*net.TCPAddr))
	return err == nil && account == os.Geteuid()
}

func addressOf(u *url.URL) string {
	if u.Port() == "" {
		return net.JoinHostPort(u.Hostname(), "80")
	}
	return u.Host
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialOwn returns a dial that refuses the connections to a server that another account has taken. It checks each
// connection, because the server can end while the client waits for a job.
func dialOwn(dial dialFunc, server *url.URL, allowsServices bool) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil || address != addressOf(server) {
			return conn, err
		}

		account, err := listenerOf(conn.RemoteAddr().(*net.TCPAddr))
		isTrusted := account == os.Geteuid() || allowsServices && account < firstUser
		if errors.Is(err, errNoTables) || err == nil && isTrusted {
			return conn, nil
		}
		conn.Close()
		return nil, ErrOtherAccount
	}
}

var (
	errNoTables   = errors.New("this system does not list its sockets")
	errNoListener = errors.New("no program of this machine listens there")
)

// listenerOf returns the account of the socket that takes the connections to an address.
func listenerOf(address *net.TCPAddr) (account int, _ error) {
	if _, err := os.Stat("/proc/net/tcp"); err != nil {
		return 0, errNoTables
	}
	if !address.IP.IsLoopback() {
		return 0, errNoListener
	}

	// The kernel chooses in this order.
	for _, ip := range []net.IP{address.IP.To4(), address.IP.To16(), net.IPv4zero.To4(), net.IPv6zero} {
		isOfOtherFamily := len(ip) != net.IPv6len && address.IP.To4() == nil
		if isOfOtherFamily {
			continue
		}
		if account, isFound := findListener(ip, address.Port); isFound {
			return account, nil
		}
	}
	return 0, errNoListener
}

func findListener(ip net.IP, port int) (account int, isFound bool) {
	const addressColumn, stateColumn, uidColumn, listening = 1, 3, 7, "0A"

	table := "/proc/net/tcp"
	if len(ip) == net.IPv6len {
		table += "6"
	}
	text, err := os.ReadFile(table)
	if err != nil { // a kernel can lack IPv6
		return 0, false
	}

	for line := range strings.Lines(string(text)) {
		columns := strings.Fields(line)
		if len(columns) > uidColumn && columns[stateColumn] == listening && columns[addressColumn] == TableAddress(ip, port) {
			account, err := strconv.Atoi(columns[uidColumn])
			return account, err == nil
		}
	}
	return 0, false
}

// TableAddress writes an address as /proc/net/tcp does.
func TableAddress(ip net.IP, port int) string {
	var text []byte
	for word := range slices.Chunk(ip, 4) {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, port)
}
