package sftpserver

import (
	"fmt"
	"net"
	"testing"
	"time"

	"consort/shared/testenv"
)

type visit struct {
	net.Conn
	from   string
	closed bool
}

func (v *visit) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(v.from), Port: 1} }
func (v *visit) Close() error         { v.closed = true; return nil }

// TestFlood checks that many new connections interrupt no login, even if they have the address of the sites, and
// that sites can still log in.
func TestFlood(t *testing.T) {
	testenv.Slow(t)
	now := time.Now()
	v := &connections{
		max: 10, maxUnauthenticated: 512, maxPerSite: 2, maxUnauthenticatedPerAddress: 256,
		now:  func() time.Time { return now },
		open: map[net.Conn]*connection{}, knownAddresses: map[string]bool{},
	}
	for i := range 1000 { // 80 in a second
		now = now.Add(time.Second / 80)
		site := &visit{from: "10.0.0.1"}
		if !v.add(site) {
			t.Fatalf("connection %d is refused", i)
		}
		for range 79 * 2 { // a login of two seconds
			now = now.Add(time.Second / 80)
			v.add(&visit{from: "10.0.0.1"})
		}
		if site.closed {
			t.Fatalf("login %d is cut short", i)
		}
		if i == 0 && !v.login(site, "paris") {
			t.Fatal("the login is refused")
		}
	}

	young := &visit{from: "10.0.0.1"}
	now = now.Add(minLoginTime)
	if !v.add(young) {
		t.Fatal("no connection gives way after its time")
	}
	for i := range 1000 { // all at once, faster than any login
		v.add(&visit{from: "10.0.0.1"})
		v.add(&visit{from: fmt.Sprint("10.0.1.", i%250)})
	}
	if young.closed {
		t.Error("a login that has just begun is cut")
	}
	if v.add(&visit{from: "10.0.2.1"}) {
		t.Error("there is a place for a stranger, though no connection had its time")
	}
	now = now.Add(minLoginTime)
	site := &visit{from: "10.0.0.1"}
	if !v.add(site) || len(v.open) > 512+1 {
		t.Errorf("%d connections", len(v.open))
	}
}
