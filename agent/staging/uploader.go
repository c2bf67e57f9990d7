package staging

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"consort/shared/retry"
)

// Config configures an Uploader. Durations and numbers that are zero have the default value.
type Config struct {
	Addr    string        // host:port of the SFTP server, until SetServers; required
	Site    string        // this site's name, the user name; required
	Signer  ssh.Signer    // the site's Ed25519 key; required
	HostKey ssh.PublicKey // the server's key, pinned at enrolment; required
	Logger  *slog.Logger  // required

	// Dial connects to an address; nil: directly or through Proxy.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Proxy returns the proxy for an https URL of the server; nil: from HTTPS_PROXY, ALL_PROXY and NO_PROXY.
	Proxy func(*url.URL) (*url.URL, error)

	InFlight     int           // small files that are sent at the same time, default 32
	LargeFiles   int           // files of more than one packet that are sent at the same time, default 3
	KeepAlive    time.Duration // interval of keep-alive requests, default 15 s
	LoginTimeout time.Duration // to log in, default 30 s
	MinBackoff   time.Duration // before the first reconnection, default 200 ms
	MaxBackoff   time.Duration // longest pause between reconnections, default 30 s
}

// Uploader sends outputs to a coordinator. Its methods can be called concurrently. Pushes of few bytes share a
// connection, because a login takes longer than sending them. Every other push has its own connection.
type Uploader struct {
	cfg         Config
	ownSessions chan struct{} // limits the connections that are not shared

	mu        sync.Mutex
	shared    *sharedSession // nil: none
	servers   []Server
	preferred string // address to try first
}

// NewUploader checks the configuration and returns an uploader. It does not connect yet.
func NewUploader(cfg Config) (*Uploader, error) {
	if cfg.Addr == "" || cfg.Site == "" || cfg.Signer == nil || cfg.HostKey == nil || cfg.Logger == nil {
		return nil, errors.New("uploader: Addr, Site, Signer, HostKey and Logger are required")
	}
	if cfg.Proxy == nil {
		cfg.Proxy = environmentProxy
	}
	if cfg.Dial == nil {
		cfg.Dial = dialer{proxy: cfg.Proxy}.dial
	}

	setDefault(&cfg.InFlight, 32)
	setDefault(&cfg.LargeFiles, 3)
	setDefault(&cfg.KeepAlive, 15*time.Second)
	setDefault(&cfg.LoginTimeout, 30*time.Second)
	setDefault(&cfg.MinBackoff, 200*time.Millisecond)
	setDefault(&cfg.MaxBackoff, 30*time.Second)
	return &Uploader{
		cfg: cfg, ownSessions: make(chan struct{}, maxOwnSessions), servers: []Server{{cfg.Addr, cfg.HostKey}},
	}, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// File is one output to send.
type File struct {
	Folder string // the attempt's folder, which no link may leave; empty: the folder of Local
	Local  string // path at the site
	Remote string // path in the attempt's folder at the coordinator
	Size   int64  // expected size in bytes
}

// ManifestFile is a file that was sent, with the hash of the sent data.
type ManifestFile struct {
	Path   string // File.Remote
	Size   int64  // bytes
	SHA256 string // 64 lower-case hexadecimal digits
}

// Upload is the input of Push.
type Upload struct {
	Job   string
	Epoch uint64
	Files []File
	// Node is the id of the coordinator that has other files of the attempt. Empty: any coordinator will do.
	Node string
	// Avoid is a node that could not complete the upload. If it is reached, Push fails with ErrMoved, and the next one
	// tries other servers first.
	Avoid string
	// Reached is called with the id of the coordinator before the first byte is sent, if Node is empty. It may be nil.
	Reached func(node string)
	// Offsets returns how many bytes of a file the coordinator has without a gap, and their SHA-256. It is called
	// only for large files of which the coordinator has a part. Nil: they are sent from the start.
	Offsets func(ctx context.Context, path string) (offset int64, sha256 string, err error)
	// Progress is called with the number of bytes that the coordinator has acknowledged since the last call, including
	// those of earlier tries. It is called from several goroutines. Nil: it is not called.
	Progress func(bytes int64)
	// Accepted is called from several goroutines when the coordinator has acknowledged new data. Nil: it is not called.
	Accepted func()
}

// Push sends every file to the coordinator and returns the manifest, in the order of the files. After a connection
// error it reconnects, until ctx ends, and sends only data that was not acknowledged. Pushing the same files again is
// safe.
//
// It fails with ErrChanged, ErrNoLease, ErrRefused, ErrMoved, ErrHostKey or an error of the local disk. When ctx ends,
// the error also has the last connection error.
func (u *Uploader) Push(ctx context.Context, up Upload) ([]ManifestFile, error) {
	p := &push{Upload: up, u: u, done: make([]atomic.Pointer[ManifestFile], len(up.Files))}
	observe := retry.Observe(ctx)
	defer observe(nil)
	p.progressed = func() { observe(nil) }
	for wait := u.cfg.MinBackoff; ; wait = min(2*wait, u.cfg.MaxBackoff) {
		before := p.acked.Load()
		err := p.sendRest(ctx)
		if err == nil {
			return p.manifest(), nil
		}
		if isFinal(err) {
			return nil, err
		}
		if p.acked.Load() > before {
			wait = u.cfg.MinBackoff
		}
		observe(err)
		delay := wait/2 + rand.N(wait/2+1)
		u.cfg.Logger.WarnContext(ctx, "upload interrupted; reconnecting",
			"job", up.Job, "epoch", up.Epoch, "again_in", delay, "error", err)
		if !waitFor(ctx, delay) {
			return nil, fmt.Errorf("push outputs: %w; last: %w", ctx.Err(), err)
		}
	}
}

// waitFor waits for d. It returns false if ctx ends first.
func waitFor(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return ctx.Err() == nil
	}
}

// push is one call of Push. It can use several connections, one after the other.
type push struct {
	Upload
	u     *Uploader
	done  []atomic.Pointer[ManifestFile]
	acked atomic.Int64 // bytes, to detect whether a connection made progress

	progressed func() // notifies the observer of the retries
}

func (p *push) manifest() []ManifestFile {
	m := make([]ManifestFile, len(p.done))
	for i := range p.done {
		m[i] = *p.done[i].Load()
	}
	return m
}

func (p *push) remote(rel string) string {
	return fmt.Sprintf("/%s/%d/%s", p.Job, p.Epoch, rel)
}

// countAccepted counts newly sent bytes that were acknowledged.
func (p *push) countAccepted(n int64) {
	p.acked.Add(n)
	p.progressed()
	if p.Accepted != nil {
		p.Accepted()
	}
	p.reportProgress(n)
}

func (p *push) reportProgress(n int64) {
	if p.Progress != nil && n > 0 {
		p.Progress(n)
	}
}

// sendRest sends the remaining files over one connection.
func (p *push) sendRest(ctx context.Context) (err error) {
	var small, large, left []int
	var bytes int64
	for i, f := range p.Files {
		if p.done[i].Load() != nil {
			continue
		}
		left = append(left, i)
		bytes += f.Size
		if f.Size > packet {
			large = append(large, i)
		} else {
			small = append(small, i)
		}
	}
	if len(left) == 0 {
		return nil
	}

	share := len(large) == 0 && bytes <= maxShared
	s, leave, err := p.u.openSession(ctx, share)
	if err != nil {
		return err
	}
	defer func() {
		if errors.Is(err, ErrRefused) {
			p.u.avoid(s.addr)
		}
		leave(err)
	}()
	if err := p.checkNode(s); err != nil {
		return err
	}

	g, gctx := errgroup.WithContext(ctx)
	closeWith := gctx // the first error stops the other files
	if share {
		closeWith = ctx // other pushes use the connection, too
	}
	stop := context.AfterFunc(closeWith, s.stop)
	defer stop()

	if err := p.makeDirs(s, left); err != nil {
		return err
	}
	g.Go(func() error {
		return forEach(gctx, p.u.cfg.InFlight, small, func(i int) error { return p.sendSmall(s, i) })
	})
	g.Go(func() error {
		return forEach(gctx, p.u.cfg.LargeFiles, large, func(i int) error { return p.sendLarge(gctx, s, i) })
	})
	return g.Wait()
}

// checkNode makes sure that all files go to one coordinator, which seals them together.
func (p *push) checkNode(s *session) error {
	if s.node != "" && s.node == p.Avoid {
		p.u.avoid(s.addr)
		return ErrMoved
	}
	if p.Node == s.node {
		return nil
	}
	if p.Node != "" {
		return ErrMoved
	}
	p.Node = s.node
	if p.Reached != nil {
		p.Reached(s.node)
	}
	return nil
}

// forEach calls fn for every index, at most limit at a time, and stops at the first error.
func forEach(ctx context.Context, limit int, indices []int, fn func(int) error) error {
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(limit)
	for _, i := range indices {
		if gctx.Err() != nil {
			break
		}
		g.Go(func() error { return fn(i) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// makeDirs creates the directories of the files, parents first. They may exist already.
func (p *push) makeDirs(s *session, indices []int) error {
	dirs := make(map[string]bool)
	for _, i := range indices {
		for d := path.Dir(p.Files[i].Remote); d != "." && d != "/" && !dirs[d]; d = path.Dir(d) {
			dirs[d] = true
		}
	}

	sorted := make([]string, 0, len(dirs))
	for d := range dirs {
		sorted = append(sorted, d)
	}
	slices.Sort(sorted)

	for _, d := range sorted {
		err := s.Mkdir(p.remote(d))
		if err == nil {
			continue
		}
		info, statErr := s.Stat(p.remote(d))
		if statErr == nil && info.IsDir() {
			continue
		}
		if statErr != nil && !isFinal(fromServer(statErr)) { // the directory may be that of an earlier try
			err = statErr
		}
		return fmt.Errorf("create directory %q: %w", d, fromServer(err))
	}
	return nil
}
