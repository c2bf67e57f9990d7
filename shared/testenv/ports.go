package testenv

import (
	"net"
	"testing"
)

// Loopback is the host on which servers of tests listen.
const Loopback = "127.0.0.1"

// ReservePort returns a free TCP address of a host, on which a server can listen, also again after a restart. Until the
// test ends, the kernel gives the port to no other listener or connection that asks for any port.
//
// A connection that the port has accepted holds it. The server must set SO_REUSEADDR, as Go and most programs do.
func ReservePort(t testing.TB, host string) *net.TCPAddr {
	t.Helper()
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return listener.Addr().(*net.TCPAddr)
}

// ReserveAddress is ReservePort on Loopback, as a text.
func ReserveAddress(t testing.TB) string {
	t.Helper()
	return ReservePort(t, Loopback).String()
}
