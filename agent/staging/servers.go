package staging

import (
	"context"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/shared/siteapi"
)

// headStart is how long a server has for the login before the next one is tried as well.
const headStart = 5 * time.Second

// Server is the SFTP server of a coordinator.
type Server struct {
	Addr    string // host:port
	HostKey ssh.PublicKey
}

// SetServers sets the servers for new connections, at least one, in order of preference. The server that worked last
// stays the first, because it may have a part of an upload.
func (u *Uploader) SetServers(servers []Server) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.servers = servers
}

// serversFrom returns all servers, beginning with the one at an address, if there is one. The caller holds mu.
func (u *Uploader) serversFrom(addr string) []Server {
	i := max(0, slices.IndexFunc(u.servers, func(s Server) bool { return s.Addr == addr }))
	return slices.Concat(u.servers[i:], u.servers[:i])
}

// avoid makes the server of a link the last choice after it has refused data, for example with a full disk. The next
// push logs in again, because one address can lead to several nodes.
func (u *Uploader) avoid(l *link) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.link == l {
		u.link = nil
	}
	if servers := u.serversFrom(l.server.Addr); u.preferred == l.server.Addr && len(servers) > 1 {
		u.preferred = servers[1].Addr
	}
}

// connect opens a session with any server. It ends with ctx or when it is closed.
func (u *Uploader) connect(ctx context.Context) (*session, error) {
	u.mu.Lock()
	servers := u.serversFrom(u.preferred)
	u.mu.Unlock()

	s, err := u.connectFirst(ctx, servers)
	if err != nil {
		return nil, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.preferred = s.server.Addr
	return s, nil
}

// connectFirst returns the first session that opens, or the error of the first server. It tries the next server when
// one fails or is slow, so that a host that hangs or is behind a firewall costs little time.
func (u *Uploader) connectFirst(ctx context.Context, servers []Server) (*session, error) {
	sessions, errs := make([]*session, len(servers)), make([]error, len(servers))
	ended := make(chan int)
	var stops []context.CancelFunc
	running, winner := 0, -1
	for winner < 0 && (running > 0 || len(stops) < len(servers)) {
		if i := len(stops); i < len(servers) {
			life, stop := context.WithCancel(ctx)
			stops = append(stops, stop)
			running++
			go func() {
				sessions[i], errs[i] = u.connectTo(life, stop, servers[i], siteapi.SSHFirstConnection)
				ended <- i
			}()
		}
		select {
		case <-time.After(headStart):
		case i := <-ended:
			if running--; errs[i] == nil {
				winner = i
			}
		}
	}

	for i, stop := range stops {
		if i != winner {
			stop()
		}
	}
	for range running {
		if i := <-ended; errs[i] == nil {
			sessions[i].close()
		}
	}
	if winner < 0 {
		return nil, errs[0]
	}
	return sessions[winner], nil
}

// Check logs in to the SFTP server once and logs out again. It fails with ErrHostKey if the server has another key.
func (u *Uploader) Check(ctx context.Context) error {
	s, err := u.connect(ctx)
	if err != nil {
		return err
	}
	s.close()
	return nil
}
