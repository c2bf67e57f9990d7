package coordinator

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// Browsers look for localhost and the names below it at both of these addresses. Whoever has the port at one of them
// gets the cookies.
var (
	localhost4 = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	localhost6 = netip.IPv6Loopback()
)

type listenFunc = func(network, address string) (net.Listener, error)

// atBothLocalhosts changes listen: if it takes a port at one address of localhost, it also takes it at the other.
func atBothLocalhosts(listen listenFunc) listenFunc {
	return func(network, address string) (net.Listener, error) {
		const maxTries = 20
		_, port, _ := net.SplitHostPort(address) // listen reports a malformed address
		isAnyPort := port == "0" || port == ""

		for try := 1; ; try++ {
			listener, err := listenTwice(listen, network, address)
			if !errors.Is(err, syscall.EADDRINUSE) || !isAnyPort || try == maxTries {
				return listener, err
			}
		}
	}
}

func listenTwice(listen listenFunc, network, address string) (net.Listener, error) {
	first, err := listen(network, address)
	if err != nil {
		return nil, err
	}

	taken, _ := netip.ParseAddrPort(first.Addr().String())
	other, isLocalhost := map[netip.Addr]netip.Addr{localhost4: localhost6, localhost6: localhost4}[taken.Addr()]
	if !isLocalhost {
		return first, nil
	}

	second, err := listen(network, netip.AddrPortFrom(other, taken.Port()).String())
	switch {
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT): // the machine has no IPv6
		return first, nil
	case err != nil:
		first.Close()
		return nil, fmt.Errorf("browsers could send your login to another program: %w", err)
	}
	return joinListeners(first, second), nil
}

// joinedListener accepts the connections of two listeners. It has the address of the first.
type joinedListener struct {
	net.Listener
	second net.Listener

	accepted  chan acceptResult
	closed    chan struct{}
	closeOnce sync.Once
	accepting sync.WaitGroup
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func joinListeners(first, second net.Listener) net.Listener {
	l := &joinedListener{Listener: first, second: second, accepted: make(chan acceptResult), closed: make(chan struct{})}
	l.accepting.Go(func() { l.acceptFrom(first) })
	l.accepting.Go(func() { l.acceptFrom(second) })
	return l
}

func (l *joinedListener) acceptFrom(from net.Listener) {
	for {
		conn, err := from.Accept()
		select {
		case l.accepted <- acceptResult{conn, err}:
		case <-l.closed:
			if err == nil {
				conn.Close()
			}
			return
		}
	}
}

func (l *joinedListener) Accept() (net.Conn, error) {
	select {
	case result := <-l.accepted:
		return result.conn, result.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *joinedListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	err := errors.Join(l.Listener.Close(), l.second.Close())
	l.accepting.Wait()
	return err
}
