package peer

import (
	"net"
	"slices"
	"sync"

	"consort/shared/openfiles"
)

// maxStrangers is the greatest number of accepted connections that have not shown a certificate.
var maxStrangers = openfiles.MaxStrangers()

// strangers are the accepted connections that have not shown a certificate. A new one never waits for room, because
// it may be a node that asks for a vote. It replaces the oldest one of the host that has the most.
type strangers struct {
	mu   sync.Mutex
	open []stranger // the oldest first
}

type stranger struct {
	conn net.Conn
	host string
}

func (s *strangers) add(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	if s.open = append(s.open, stranger{c, host}); len(s.open) <= maxStrangers {
		return
	}

	counts, most := map[string]int{}, 0
	for _, o := range s.open {
		counts[o.host]++
		most = max(most, counts[o.host])
	}
	i := slices.IndexFunc(s.open, func(o stranger) bool { return counts[o.host] == most })
	s.open[i].conn.Close()
	s.open = slices.Delete(s.open, i, i+1)
}

func (s *strangers) remove(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(o stranger) bool { return o.conn == c })
}
