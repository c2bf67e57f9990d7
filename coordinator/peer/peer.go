// Package peer connects the nodes of a cluster. Each node has one port, which requires TLS certificates of both sides.
// ALPN selects the protocol of a connection: Raft, calls, or a stream. A call is a small request with a name and its
// answer. A stream is a whole connection, for larger data. Only a node that wants to join needs no certificate.
//
// The package does not interpret Raft's messages or calls: other packages register handlers. Agents and users do not
// use this port.
package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"consort/shared/retry"
)

// The protocols of the port, as negotiated by ALPN.
const (
	RaftProtocol = "consort-raft/1"
	CallProtocol = "consort-call/1"
	JoinProtocol = "consort-join/1" // a stream whose caller has no certificate yet
)

const handshakeTimeout = 10 * time.Second

// Config configures a Port.
type Config struct {
	// Listen is the TCP address to listen on, such as "10.0.0.1:7000". Port 0 selects a free port.
	Listen string
	// Open opens the listener. Nil: net.Listen.
	Open func(network, address string) (net.Listener, error)
	// Dial connects to other nodes. Nil: DialTCP.
	Dial Dialer
	// Advertise is the address at which other nodes reach this one. Empty: the address of the listener, which must then
	// name a host.
	Advertise string
	// TLS is used for outgoing and accepted connections. It must verify the other side, as that of package pki does.
	// The port sets NextProtos.
	TLS *tls.Config
	// PeerID returns the id of the verified node at the other end of a connection.
	PeerID func(tls.ConnectionState) (string, error)
	// Logger receives messages about refused connections and failed calls.
	Logger *slog.Logger
}

// Port has all connections of a node to its peers.
type Port struct {
	cfg       Config
	listener  net.Listener
	addr      address
	raft      *RaftStream
	strangers strangers

	ctx    context.Context // ends when the port closes
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu          sync.Mutex
	handlers    map[string]Handler
	streams     map[string]StreamHandler // by protocol
	locate      func(node string) []string
	conns       map[*conn]struct{}     // all that Close must close
	remoteNodes map[string]*remoteNode // by address
	closed      bool
}

// Listen opens the port and serves it until Close.
func Listen(cfg Config) (*Port, error) {
	if cfg.TLS == nil || cfg.PeerID == nil || cfg.Logger == nil {
		return nil, errors.New("peer: TLS, PeerID and Logger are required")
	}
	if cfg.Open == nil {
		cfg.Open = net.Listen
	}
	if cfg.Dial == nil {
		cfg.Dial = DialTCP
	}
	l, err := cfg.Open("tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for peers on %q: %w", cfg.Listen, err)
	}
	addr := address(cfg.Advertise)
	if addr == "" {
		if t, ok := l.Addr().(*net.TCPAddr); ok && t.IP.IsUnspecified() {
			l.Close()
			return nil, fmt.Errorf("listen for peers on %q: other nodes cannot reach this address; set the address to advertise",
				cfg.Listen)
		}
		addr = address(l.Addr().String())
	}
	p := &Port{
		cfg: cfg, listener: l, addr: addr,
		handlers:    make(map[string]Handler),
		streams:     make(map[string]StreamHandler),
		locate:      func(string) []string { return nil },
		conns:       make(map[*conn]struct{}),
		remoteNodes: make(map[string]*remoteNode),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.raft = &RaftStream{port: p, accepted: make(chan net.Conn)}
	p.raft.ctx, p.raft.cancel = context.WithCancel(p.ctx)
	p.wg.Go(p.accept)
	return p, nil
}

// Addr returns the address at which other nodes reach this one.
func (p *Port) Addr() net.Addr { return p.addr }

// Close stops listening, closes all connections, cancels the contexts of handlers and waits for them. It may be called
// again.
func (p *Port) Close() error {
	p.mu.Lock()
	already := p.closed
	p.closed = true
	p.cancel()
	if !already {
		p.listener.Close()
	}
	conns := slices.Collect(maps.Keys(p.conns))
	p.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	p.wg.Wait()
	return nil
}

func (p *Port) accept() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			if p.ctx.Err() != nil {
				return
			}
			p.cfg.Logger.Warn("cannot accept a connection from another node", "error", err) // for example, too many open files
			_ = retry.Sleep(p.ctx, 100*time.Millisecond)
			continue
		}
		p.strangers.add(c)
		p.wg.Go(func() {
			defer p.strangers.remove(c)
			p.serve(c)
		})
	}
}

// serve authenticates an accepted connection and serves its protocol.
func (p *Port) serve(raw net.Conn) {
	c, err := p.handshake(p.ctx, tls.Server(raw, &tls.Config{GetConfigForClient: p.serverTLS}))
	if err != nil {
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, net.ErrClosed)
		if p.ctx.Err() == nil && !closed {
			p.cfg.Logger.Warn("refused a connection on the port for other nodes", "from", raw.RemoteAddr().String(), "error", err)
		}
		return
	}
	defer c.Close()
	if c.protocol != JoinProtocol {
		p.strangers.remove(raw)
	}
	switch c.protocol {
	case RaftProtocol:
		p.raft.passToAccept(c)
	case CallProtocol:
		p.serveCalls(c)
	default:
		p.streamHandler(c.protocol)(p.ctx, c.peer, c)
	}
}

// serverTLS returns the configuration for an accepted connection.
func (p *Port) serverTLS(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	cfg := p.cfg.TLS.Clone()
	cfg.NextProtos = []string{RaftProtocol, CallProtocol}
	if len(hello.SupportedProtos) == 1 && p.streamHandler(hello.SupportedProtos[0]) != nil {
		cfg.NextProtos = hello.SupportedProtos
	}
	if cfg.NextProtos[0] == JoinProtocol {
		cfg.ClientAuth, cfg.VerifyConnection = tls.NoClientCert, nil
	}
	return cfg, nil
}

// conn is an authenticated connection that its port can close.
type conn struct {
	*tls.Conn
	port     *Port
	peer     string // node id of the other end
	protocol string
	done     chan struct{} // closed with the connection
	once     sync.Once
	ofRaft   bool // handed to Raft; guarded by port.mu
}

func (c *conn) Close() error {
	err := net.ErrClosed
	c.once.Do(func() {
		c.port.mu.Lock()
		delete(c.port.conns, c)
		c.port.mu.Unlock()
		// Close the TCP connection: closing TLS would wait for a peer that does not read.
		err = c.NetConn().Close()
		close(c.done)
	})
	return err
}

// handshake makes the TLS handshake and checks which node is at the other end. After an error the connection is closed.
func (p *Port) handshake(ctx context.Context, secure *tls.Conn) (*conn, error) {
	c := &conn{Conn: secure, port: p, done: make(chan struct{})}
	if !p.register(c) {
		secure.NetConn().Close()
		return nil, ErrClosed
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("handshake: %w", err)
	}
	state := c.ConnectionState()
	if state.NegotiatedProtocol == JoinProtocol {
		c.protocol = JoinProtocol
		return c, nil
	}
	id, err := p.cfg.PeerID(state)
	if err == nil && state.NegotiatedProtocol == "" {
		err = errors.New("the other node supports none of the protocols of this port")
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	c.peer, c.protocol = id, state.NegotiatedProtocol
	return c, nil
}

// register adds a connection, so that Close closes it. It returns false if the port is closed.
func (p *Port) register(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.conns[c] = struct{}{}
	}
	return !p.closed
}

// address is a host and port; it satisfies net.Addr.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
