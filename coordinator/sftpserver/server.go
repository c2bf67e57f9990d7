package sftpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/shared/keepalive"
	"consort/shared/openfiles"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// ErrUnknownKey is returned for a public key that belongs to no site.
var ErrUnknownKey = errors.New("no site has this key")

// Sites finds the site for a public key. SiteByKey fails for unknown keys.
type Sites interface {
	SiteByKey(ctx context.Context, key ssh.PublicKey) (site string, err error)
}

// ServerConfig is the configuration of a Server. The zero value of a limit is its default.
type ServerConfig struct {
	Uploads *Uploads     // required
	Sites   Sites        // required
	HostKey ssh.Signer   // the key that agents pin; required
	Logger  *slog.Logger // required
	Node    string       // id of this coordinator, for clients

	MaxConns                     int           // connections that are served at a time, default 256; see turns
	MaxConnsPerSite              int           // connections of one site, default 16
	MaxUnauthenticated           int           // connections without a login, default up to 512
	MaxUnauthenticatedPerAddress int           // connections without a login from one address, default up to 256
	MaxHandles                   int           // open files of one connection, default 1,280
	LoginGrace                   time.Duration // time limit for the login, default 20 s
	KeepAlive                    time.Duration // time between two checks whether the client answers, default 30 s
	RecheckLease                 time.Duration // how often writes check their lease, default 1 s
}

func (c ServerConfig) withDefaults() (ServerConfig, error) {
	if c.Uploads == nil || c.Sites == nil || c.HostKey == nil || c.Logger == nil {
		return c, errors.New("SFTP server: Uploads, Sites, HostKey and Logger are required")
	}
	setDefault(&c.MaxConns, 256)
	setDefault(&c.MaxUnauthenticated, openfiles.MaxStrangers())
	setDefault(&c.MaxUnauthenticatedPerAddress, openfiles.MaxStrangers()/2)
	setDefault(&c.MaxConnsPerSite, 16)
	setDefault(&c.MaxHandles, 1280)
	setDefault(&c.LoginGrace, 20*time.Second)
	setDefault(&c.KeepAlive, 30*time.Second)
	setDefault(&c.RecheckLease, time.Second)
	return c, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// siteExtension is the name under which checkKey stores the site in the permissions of the connection. checkKey cannot
// store it elsewhere, because it is also called for keys that the client offers but does not own.
const siteExtension = "consort-site"

// Server is an SSH server for agents. It only supports SFTP: no shell, commands, forwarding or passwords.
//
// A client can use /<job>/<epoch>/ of the attempts whose lease its site has. There it can make directories, write,
// rename and remove files, and list names and sizes. By setting the size of that directory, it reserves room. It cannot
// read files, or set links, modes, owners and times.
type Server struct {
	cfg         ServerConfig
	ssh         *ssh.ServerConfig
	connections connections
	turns       *turns
}

// NewServer returns a server; Serve starts it.
func NewServer(cfg ServerConfig) (*Server, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}

	s := &Server{cfg: cfg, connections: connections{
		max: cfg.MaxConns + maxWaiting, maxUnauthenticated: cfg.MaxUnauthenticated, maxPerSite: cfg.MaxConnsPerSite,
		maxUnauthenticatedPerAddress: cfg.MaxUnauthenticatedPerAddress,
		now:                          time.Now, open: map[net.Conn]*connection{}, knownAddresses: map[string]bool{},
	}}
	s.turns = newTurns(cfg.MaxConns)
	s.ssh = &ssh.ServerConfig{
		Config: ssh.Config{Ciphers: []string{
			ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305, ssh.CipherAES128CTR, ssh.CipherAES256CTR,
		}},
		MaxAuthTries:            6, // a client may offer other keys first
		PublicKeyAuthAlgorithms: []string{ssh.KeyAlgoED25519},
		ServerVersion:           strings.TrimSpace(siteapi.SSHVersion + " " + cfg.Node),
	}
	s.ssh.AddHostKey(cfg.HostKey)
	return s, nil
}

// checkKey accepts a key if it belongs to the site whose name is the user name.
func (s *Server) checkKey(ctx context.Context, meta ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	if key.Type() != ssh.KeyAlgoED25519 {
		return nil, fmt.Errorf("key of type %q: %w", key.Type(), ErrUnknownKey)
	}
	site, err := s.cfg.Sites.SiteByKey(ctx, key)
	if err != nil {
		return nil, err
	}
	if site == "" || site != meta.User() {
		return nil, fmt.Errorf("user %q: %w", meta.User(), ErrUnknownKey)
	}
	return &ssh.Permissions{Extensions: map[string]string{siteExtension: site}}, nil
}

// Serve accepts connections until ctx ends. Then it closes the listener and all connections, waits for their
// goroutines, and returns nil.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		ln.Close()
		s.connections.closeAll()
	})()
	wg.Go(func() { s.turns.rotate(ctx) })

	for {
		conn, err := ln.Accept()
		if ctx.Err() != nil {
			if err == nil {
				conn.Close()
			}
			s.connections.closeAll()
			return nil
		}
		if err != nil && isTemporary(err) {
			s.cfg.Logger.WarnContext(ctx, "accepting an SFTP connection", "error", err)
			_ = retry.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		if err != nil {
			ln.Close()
			s.connections.closeAll()
			return fmt.Errorf("accept SFTP connections: %w", err)
		}

		if !s.connections.add(conn) {
			conn.Close()
			continue
		}
		wg.Go(func() {
			defer s.connections.remove(conn)
			s.serveConn(ctx, conn)
		})
	}
}

// isTemporary reports whether accepting may succeed later, for example when there are file descriptors again.
func isTemporary(err error) bool {
	var ne net.Error
	return !errors.Is(err, net.ErrClosed) && errors.As(err, &ne)
}

// Disconnect closes the connections of a site whose key was revoked.
func (s *Server) Disconnect(site string) { s.connections.closeSite(site) }

// serveConn authenticates a client, and serves it until one side closes the connection.
func (s *Server) serveConn(ctx context.Context, nc net.Conn) {
	log := s.cfg.Logger.With("remote", nc.RemoteAddr().String())
	if err := nc.SetDeadline(time.Now().Add(s.cfg.LoginGrace)); err != nil {
		return
	}
	conf := *s.ssh
	conf.PublicKeyCallback = func(meta ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
		return s.checkKey(ctx, meta, key)
	}
	watched := &keepalive.Conn{Conn: nc}
	conn, chans, reqs, err := ssh.NewServerConn(watched, &conf)
	if err != nil {
		log.InfoContext(ctx, "SFTP login refused", "error", err)
		return
	}
	defer conn.Close()

	site := conn.Permissions.Extensions[siteExtension]
	log = log.With("site", site)
	if !s.connections.login(nc, site) {
		log.WarnContext(ctx, "SFTP connection refused: too many connections")
		return
	}
	if err := nc.SetDeadline(time.Time{}); err != nil {
		return
	}
	log.DebugContext(ctx, "SFTP connection open")

	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		defer cancel() // the connection has ended
		s.answerRequests(reqs)
	})
	wg.Go(func() {
		defer cancel()
		watched.Watch(ctx, conn, s.cfg.KeepAlive)
	})

	session := &session{server: s, site: site, ctx: ctx, log: log, end: cancel}
	defer s.turns.leave(session)
	if !s.turns.enter(session, string(conn.ClientVersion()) == siteapi.SSHExtraConnection) {
		conn.Close()
	}
	serveChannels(session, chans, &wg)
}

// answerRequests answers the global requests of a connection. For a keep-alive, a refusal is a valid answer.
func (s *Server) answerRequests(requests <-chan *ssh.Request) {
	for r := range requests {
		if r.Type == siteapi.SSHHandles {
			_ = r.Reply(true, []byte(strconv.Itoa(s.cfg.MaxHandles)))
		} else {
			_ = r.Reply(false, nil)
		}
	}
}

// serveChannels serves SFTP on the channels of a connection. It returns when the connection ends. The caller then
// cancels the context of the session and waits for wg.
func serveChannels(s *session, channels <-chan ssh.NewChannel, wg *sync.WaitGroup) {
	for channel := range channels {
		if channel.ChannelType() != "session" {
			_ = channel.Reject(ssh.Prohibited, "only SFTP is supported")
			continue
		}
		if !s.beginChannel() {
			_ = channel.Reject(ssh.ResourceShortage, "too many sessions on this connection")
			continue
		}
		wg.Go(func() {
			defer s.endChannel()
			s.serve(channel)
		})
	}
}
