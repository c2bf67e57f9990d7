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
	"sync/atomic"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"consort/shared/keepalive"
	"consort/shared/siteapi"
)

const (
	// packet is the size of one write request in bytes. The server's limit for a message is 256 KiB.
	packet = 255 << 10
	// lanesPerSession fill what TCP usually has in flight, 4 MiB. An SSH channel has a window of 2 MiB.
	lanesPerSession = 2
)

// session is one SSH connection with a watchdog.
type session struct {
	server Server
	node   string // id of the coordinator
	conn   *ssh.Client
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// lane is one SFTP channel of a session.
type lane struct {
	*sftp.Client
	inFlight atomic.Int64 // bytes
}

// connectTo logs in, with version as its first line. The session ends with ctx. Closing it calls stop, which must end
// ctx.
func (u *Uploader) connectTo(
	ctx context.Context, stop context.CancelFunc, server Server, version string,
) (*session, error) {
	nc, err := u.cfg.Dial(ctx, server.Addr)
	if err != nil {
		return nil, fmt.Errorf("connect to the SFTP server: %w", err)
	}
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	watched := &keepalive.Conn{Conn: nc}
	_ = nc.SetDeadline(time.Now().Add(u.cfg.LoginTimeout)) // the login reports a closed connection
	conn, chans, reqs, err := ssh.NewClientConn(watched, server.Addr, u.clientConfig(server.HostKey, version))
	if err != nil {
		return nil, fmt.Errorf("log in to the SFTP server: %w", err)
	}
	_ = nc.SetDeadline(time.Time{})

	s := &session{server: server, stop: stop, conn: ssh.NewClient(conn, chans, reqs)}
	_, s.node, _ = strings.Cut(string(conn.ServerVersion()), siteapi.SSHVersion+" ")
	s.wg.Go(func() { watched.Watch(ctx, conn, u.cfg.KeepAlive) })
	return s, nil
}

// openLanes starts SFTP. A server that is busy with other sites answers when it is this site's turn.
func (s *session) openLanes() ([]*lane, error) {
	lanes := make([]*lane, lanesPerSession)
	var g errgroup.Group
	for i := range lanes {
		g.Go(func() error {
			channel, requests, err := s.conn.OpenChannel("session", nil)
			if err != nil {
				return err
			}
			s.wg.Go(func() { ssh.DiscardRequests(requests) })
			// Waiting for the reply would cost a round trip.
			if _, err := channel.SendRequest("subsystem", false, ssh.Marshal(struct{ Name string }{"sftp"})); err != nil {
				return err
			}
			client, err := sftp.NewClientPipe(channel, channel, sftp.MaxPacketUnchecked(packet))
			lanes[i] = &lane{Client: client}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, fmt.Errorf("start SFTP: %w", err)
	}
	return lanes, nil
}

func (u *Uploader) clientConfig(hostKey ssh.PublicKey, version string) *ssh.ClientConfig {
	return &ssh.ClientConfig{
		Config: ssh.Config{Ciphers: []string{
			ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305, ssh.CipherAES128CTR, ssh.CipherAES256CTR,
		}},
		User:              u.cfg.Site,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(u.cfg.Signer)},
		HostKeyAlgorithms: []string{hostKey.Type()},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if !bytes.Equal(key.Marshal(), hostKey.Marshal()) {
				return fmt.Errorf("%w: got %s, expected %s",
					ErrHostKey, ssh.FingerprintSHA256(key), ssh.FingerprintSHA256(hostKey))
			}
			return nil
		},
		ClientVersion: version,
	}
}

// close closes the connection and waits for the session's goroutines.
func (s *session) close() {
	s.stop()
	s.wg.Wait()
	_ = s.conn.Wait() // the error is that of the closed connection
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
	case errors.As(err, &status) && strings.Contains(status.Error(), siteapi.SFTPNoRoom):
		return noRoom(status)
	case errors.As(err, &status) &&
		status.FxCode() != sftp.ErrSSHFxConnectionLost && status.FxCode() != sftp.ErrSSHFxNoConnection:
		return fmt.Errorf("%w: %s", ErrRefused, status.Error())
	}
	return err
}

// noRoom returns ErrNoRoom or ErrElsewhere with the server's reason, which pkg/sftp shows only between quotation marks.
func noRoom(status *sftp.StatusError) error {
	_, reason, _ := strings.Cut(status.Error(), siteapi.SFTPNoRoom)
	reason, _, _ = strings.Cut(reason, `"`)
	if reason, found := strings.CutSuffix(reason, siteapi.SFTPElsewhere); found {
		return fmt.Errorf("%w: %s", ErrElsewhere, reason)
	}
	return fmt.Errorf("%w: %s", ErrNoRoom, reason)
}

// isFinal reports whether an error would be the same after reconnecting.
func isFinal(err error) bool {
	return errors.Is(err, ErrNoLease) || errors.Is(err, ErrRefused) || errors.Is(err, ErrChanged) ||
		errors.Is(err, ErrHostKey) || errors.Is(err, errLocal) || errors.Is(err, ErrMoved)
}

// errLocal means that a file cannot be read from the local disk.
var errLocal = errors.New("read a local file")
