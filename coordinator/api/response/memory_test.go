package response

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"consort/shared/meter"
)

type fakeConn struct {
	net.Conn
	closed bool
}

func (c *fakeConn) Close() error { c.closed = true; return nil }

// TestMemoryLimit checks that a new answer replaces the slowest one, but none that has just begun.
func TestMemoryLimit(t *testing.T) {
	now := time.Now()
	a := &memoryLimiter{limit: 100, now: func() time.Time { return now }, reservations: map[*Reservation]struct{}{}}
	hold := func(size int64) (*fakeConn, *Reservation) {
		t.Helper()
		conn := new(fakeConn)
		h, err := a.reserve(conn, fmt.Sprintf("the user of %p", conn), size)
		if err != nil {
			t.Fatal(err)
		}
		return conn, h
	}
	alone, h := hold(500)
	if _, err := a.reserve(new(fakeConn), "bob", 1); !errors.Is(err, meter.ErrDownloads) || alone.closed {
		t.Fatalf("next to a large answer that has just begun: %v", err)
	}
	h.Release()

	quick, first := hold(50)
	slow, second := hold(50)
	first.CountSent(1000)
	second.CountSent(10)
	now = now.Add(minSendTime)
	_, third := hold(50)
	if quick.closed || !slow.closed {
		t.Errorf("cut off: the quick one %t, the slow one %t", quick.closed, slow.closed)
	}
	for _, h := range []*Reservation{first, second, second, third} {
		h.Release()
	}
	if a.used != 0 || len(a.reservations) != 0 {
		t.Errorf("%d bytes of %d answers are left", a.used, len(a.reservations))
	}
}

func TestShareOfAUser(t *testing.T) {
	a := &memoryLimiter{limit: 100, now: time.Now, reservations: map[*Reservation]struct{}{}}
	for _, c := range []struct {
		user string
		size int64
		want error
	}{{"alice", 30, nil}, {"alice", 20, nil}, {"alice", 1, meter.ErrDownloads}, {"bob", 50, nil}} {
		if _, err := a.reserve(new(fakeConn), c.user, c.size); !errors.Is(err, c.want) {
			t.Errorf("%s reserves %d more of 100 bytes: %v, want %v", c.user, c.size, err, c.want)
		}
	}
}
