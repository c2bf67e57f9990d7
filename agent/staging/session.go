package staging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"consort/shared/siteapi"
)

const (
	// packet is the size of one write request in bytes. The server's limit for a message is 256 KiB, and large writes
	// need fewer round trips.
	packet = 255 << 10
	// perFile is how many writes of one file are sent before the first is acknowledged, enough to fill the SSH window.
	perFile = 64
)

// session is one SFTP connection with a watchdog.
type session struct {
	*sftp.Client
	addr string
	node string // id of the coordinator
	conn ssh.Conn
	stop context.CancelFunc
	wg   sync.WaitGroup

	small chan struct{} // limits the small files that are sent at the same time, by all pushes
}

// connectTo opens a session, which ends with ctx. Closing it calls stop, which must end ctx.
func (u *Uploader) connectTo(ctx context.Context, stop context.CancelFunc, server Server) (*session, error) {
	nc, err := u.cfg.Dial(ctx, server.Addr)
	if err != nil {
		return nil, fmt.Errorf("connect to the SFTP server: %w", err)
	}
	s := &session{addr: server.Addr, stop: stop, small: make(chan struct{}, u.cfg.InFlight)}
	s.wg.Go(func() { // also during the login
		<-ctx.Done()
		nc.Close()
	})
	if err := s.open(ctx, u, nc, server.HostKey); err != nil {
		s.close()
		return nil, err
	}
	s.wg.Go(func() { s.keepAlive(ctx, u.cfg.KeepAlive) })
	return s, nil
}

func (s *session) open(ctx context.Context, u *Uploader, nc net.Conn, hostKey ssh.PublicKey) error {
	if err := nc.SetDeadline(time.Now().Add(u.cfg.LoginTimeout)); err != nil {
		return fmt.Errorf("connect to the SFTP server: %w", err)
	}
	conn, chans, reqs, err := ssh.NewClientConn(nc, s.addr, u.clientConfig(hostKey))
	if err != nil {
		return fmt.Errorf("log in to the SFTP server: %w", err)
	}
	s.conn = conn
	_, s.node, _ = strings.Cut(string(conn.ServerVersion()), siteapi.SSHVersion+" ")
	client, err := sftp.NewClient(ssh.NewClient(conn, chans, reqs),
		sftp.UseConcurrentWrites(true), sftp.MaxPacketUnchecked(packet), sftp.MaxConcurrentRequestsPerFile(perFile))
	if err != nil {
		return fmt.Errorf("start SFTP: %w", err)
	}
	s.Client = client
	if err := nc.SetDeadline(time.Time{}); err != nil {
		return fmt.Errorf("start SFTP: %w", err)
	}
	return ctx.Err()
}

func (u *Uploader) clientConfig(hostKey ssh.PublicKey) *ssh.ClientConfig {
	return &ssh.ClientConfig{
		Config: ssh.Config{Ciphers: []string{
			ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305, ssh.CipherAES128CTR, ssh.CipherAES256CTR,
		}},
		User:              u.cfg.Site,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(u.cfg.Signer)},
		HostKeyAlgorithms: []string{hostKey.Type()},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if !bytes.Equal(key.Marshal(), hostKey.Marshal()) {
				return fmt.Errorf("%w: got %s, pinned is %s",
					ErrHostKey, ssh.FingerprintSHA256(key), ssh.FingerprintSHA256(hostKey))
			}
			return nil
		},
		ClientVersion: "SSH-2.0-ConsortAgent",
	}
}

// keepAlive closes the connection if the server does not answer within an interval. Otherwise an upload would wait
// many minutes for a server that a firewall has cut off.
func (s *session) keepAlive(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		late := time.AfterFunc(every, s.stop)
		_, _, err := s.conn.SendRequest("keepalive@openssh.com", true, nil)
		late.Stop()
		if err != nil {
			return
		}
	}
}

// close closes the connection and waits for the session's goroutines.
func (s *session) close() {
	s.stop()
	s.wg.Wait()
	if s.Client != nil {
		s.Client.Close()
	}
	if s.conn != nil {
		s.conn.Close()
		_ = s.conn.Wait() // the error is that of the closed connection
	}
}

// fromServer converts the server's refusals to this package's errors. Any other error is one of the connection.
func fromServer(err error) error {
	var status *sftp.StatusError
	switch {
	case err == nil || isFinal(err): // or of the local disk
		return err
	case errors.Is(err, fs.ErrNotExist):
		return ErrNoLease
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: permission denied", ErrRefused)
	case errors.As(err, &status) && strings.Contains(status.Error(), siteapi.SFTPOverLimit):
		return fmt.Errorf("%w: %s", ErrOverLimit, status.Error())
	case errors.As(err, &status) &&
		status.FxCode() != sftp.ErrSSHFxConnectionLost && status.FxCode() != sftp.ErrSSHFxNoConnection:
		return fmt.Errorf("%w: %s", ErrRefused, status.Error())
	}
	return err
}

// isFinal reports whether an error would be the same after reconnecting.
func isFinal(err error) bool {
	return errors.Is(err, ErrNoLease) || errors.Is(err, ErrRefused) || errors.Is(err, ErrChanged) ||
		errors.Is(err, ErrHostKey) || errors.Is(err, errLocal) || errors.Is(err, ErrMoved)
}

// errLocal means that a file cannot be read from the local disk.
var errLocal = errors.New("read a local file")
