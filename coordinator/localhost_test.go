package coordinator

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
)

// listenAtIPv6 takes a port at [::1], like a program of another account.
func listenAtIPv6(t *testing.T) (port string) {
	other, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skipf("the machine has no IPv6: %v", err)
	}
	t.Cleanup(func() { other.Close() })
	_, port, _ = net.SplitHostPort(other.Addr().String())
	return port
}

func TestPortThatIsTakenAtIPv6(t *testing.T) {
	taken := listenAtIPv6(t)
	_, err := atBothLocalhosts(net.Listen)("tcp", "127.0.0.1:"+taken)
	if !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("listen at a port that is taken at [::1]: got %v, want that it is in use", err)
	}

	next := "127.0.0.1:" + taken // what the system chooses for port 0
	listener, err := atBothLocalhosts(func(network, address string) (net.Listener, error) {
		if address == "127.0.0.1:0" {
			address, next = next, address
		}
		return net.Listen(network, address)
	})("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("listen at any port: got %v, want another port", err)
	}
	defer listener.Close()
	if strings.HasSuffix(listener.Addr().String(), ":"+taken) {
		t.Errorf("listen at any port: got %s, want a port that is free at [::1]", listener.Addr())
	}
}

func TestLocalhostWithoutIPv6(t *testing.T) {
	listener, err := atBothLocalhosts(func(network, address string) (net.Listener, error) {
		if strings.HasPrefix(address, "[") {
			return nil, syscall.EADDRNOTAVAIL
		}
		return net.Listen(network, address)
	})("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("got %v, want a listener at 127.0.0.1", err)
	}
	listener.Close()
}
