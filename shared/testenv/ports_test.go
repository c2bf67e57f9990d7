package testenv

import (
	"net"
	"testing"
)

func TestReservedPortIsOnlyForItsServer(t *testing.T) {
	reserved := map[string]bool{}
	for range 100 {
		address := ReserveAddress(t)
		reserved[address] = true
		for range 2 { // a start and a restart
			l, err := net.Listen("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			l.Close()
		}
	}
	for range 2000 { // without the reservations, about ten of these get such a port
		l, err := net.Listen("tcp", Loopback+":0")
		if err != nil {
			t.Fatal(err)
		}
		if l.Close(); reserved[l.Addr().String()] {
			t.Fatalf("another listener got %s, want a port that is not reserved", l.Addr())
		}
	}
}
