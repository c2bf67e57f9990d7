package peer

import (
	"context"
	"net"
	"testing"
)

// TestIdleStrangers: if the port waited for their time limits, the handshake of the call would fail.
func TestIdleStrangers(t *testing.T) {
	ps := nodes(t, 2)
	ps[0].Handle("vote", func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
	for range 2*maxStrangers + 1 {
		c, err := net.Dial("tcp", ps[0].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if _, err := ps[1].Call(t.Context(), ps[0].Addr().String(), "vote", nil); err != nil {
		t.Error(err)
	}
}

type connFrom struct {
	net.Conn
	from   address
	closed bool
}

func (c *connFrom) RemoteAddr() net.Addr { return c.from }
func (c *connFrom) Close() error         { c.closed = true; return nil }

func TestFloodReplacesItsOwnConnections(t *testing.T) {
	var s strangers
	node, first := &connFrom{from: "10.0.0.1:1"}, &connFrom{from: "10.0.0.2:1"}
	s.add(node)
	s.add(first)
	for range maxStrangers {
		s.add(&connFrom{from: first.from})
	}
	if node.closed || !first.closed || len(s.open) != maxStrangers {
		t.Errorf("%+v, %+v, %d are open", node, first, len(s.open))
	}
}
