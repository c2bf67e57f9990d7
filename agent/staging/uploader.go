package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/agent/transfer"
	"consort/shared/retry"
)

// Config configures an Uploader. Durations and numbers that are zero have the default value.
type Config struct {
	Addr    string        // host:port of the SFTP server, until SetServers; required
	Site    string        // this site's name, the user name; required
	Signer  ssh.Signer    // the site's Ed25519 key; required
	HostKey ssh.PublicKey // the server's key, pinned at enrolment; required
	Logger  *slog.Logger  // required

	Limit *transfer.Limit // of the bandwidth; may be nil
	// Dial connects to an address; nil: directly, or through the proxy that the environment names.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	KeepAlive    time.Duration // interval of keep-alive requests, default 15 s
	LoginTimeout time.Duration // to log in, default 30 s
	MinBackoff   time.Duration // before the first reconnection, default 200 ms
	MaxBackoff   time.Duration // longest pause between reconnections, default 30 s
}

// Uploader sends outputs to a coordinator. Its methods can be called concurrently. All pushes share one link, which
// stays open between them, until Close.
type Uploader struct {
	cfg  Config
	life context.Context
	end  context.CancelFunc
	wg   sync.WaitGroup

	mu        sync.Mutex
	link      *link // for the next push; may be nil or closed
	servers   []Server
	preferred string // address to try first
}

// NewUploader checks the configuration and returns an uploader. It does not connect yet.
func NewUploader(cfg Config) (*Uploader, error) {
	if cfg.Addr == "" || cfg.Site == "" || cfg.Signer == nil || cfg.HostKey == nil || cfg.Logger == nil {
		return nil, errors.New("uploader: Addr, Site, Signer, HostKey and Logger are required")
	}
	if cfg.Dial == nil {
		cfg.Dial = dialer{proxy: transfer.Proxies()}.dial
	}

	cfg.KeepAlive = cmp.Or(cfg.KeepAlive, 15*time.Second)
	cfg.LoginTimeout = cmp.Or(cfg.LoginTimeout, 30*time.Second)
	cfg.MinBackoff = cmp.Or(cfg.MinBackoff, 200*time.Millisecond)
	cfg.MaxBackoff = cmp.Or(cfg.MaxBackoff, 30*time.Second)
	u := &Uploader{cfg: cfg, servers: []Server{{cfg.Addr, cfg.HostKey}}}
	u.life, u.end = context.WithCancel(context.Background())
	return u, nil
}

// File is one output to send.
type File struct {
	Folder string // the attempt's folder, which no link may leave; empty: the folder of Local
	Local  string // path at the site
	Remote string // path in the attempt's folder at the coordinator
	Size   int64  // expected size in bytes

	// Unnamed replaces Folder and Local for a file that nobody else can change. It stays open.
	Unnamed *os.File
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
	// Others is the size in bytes of the attempt's files that the coordinator has already.
	Others int64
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
	// Progress is called with the change of the number of bytes that the coordinator has. That is negative if a part is
	// sent again. It is called from several goroutines. Nil: it is not called.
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
	observe := retry.Observe(ctx)
	defer observe(nil)
	p := &push{Upload: up, u: u, states: make([]fileState, len(up.Files)), observe: observe}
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
		if retry.Sleep(ctx, delay) != nil {
			return nil, fmt.Errorf("upload the outputs: %w; the last error was: %w", ctx.Err(), err)
		}
	}
}
