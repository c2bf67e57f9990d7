// Package transfer measures and limits the bytes that a site moves, and chooses the proxy for them. Packages client and
// staging move them.
package transfer

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"os"
	"syscall"

	"golang.org/x/net/http/httpproxy"
	"golang.org/x/time/rate"
)

const (
	// MinBandwidth is the lowest limit, in bytes a second. Below it, a transfer would look like a dead connection.
	MinBandwidth = 64 << 10
	// step is how many bytes pass at once. Transfers take turns after each step.
	step = 64 << 10
)

// Limit is the bandwidth that all transfers in one direction share. A nil Limit allows everything.
type Limit struct{ bucket *rate.Limiter }

// NewLimit returns a limit in bytes a second, or nil for 0.
func NewLimit(bandwidth int64) *Limit {
	if bandwidth == 0 {
		return nil
	}
	return &Limit{rate.NewLimiter(rate.Limit(bandwidth), max(step, int(bandwidth/20)))}
}

// Wait returns when n more bytes may be moved.
func (l *Limit) Wait(ctx context.Context, n int) error {
	for ; l != nil && n > 0; n -= step {
		if err := l.bucket.WaitN(ctx, min(n, step)); err != nil {
			return err
		}
	}
	return nil
}

// Reader returns a reader that keeps the limit.
func (l *Limit) Reader(ctx context.Context, r io.Reader) io.Reader {
	if l == nil {
		return r
	}
	return readerFunc(func(b []byte) (int, error) {
		n, err := r.Read(b[:min(len(b), step)])
		if ended := l.Wait(ctx, n); ended != nil {
			return n, ended
		}
		return n, err
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// OpenFiles returns how many files and connections one kind of transfer may keep open. Login nodes can have a low limit,
// and the jobs need most of it.
func OpenFiles() int {
	limit := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur/4, 1<<20))
}

// Proxies returns the function that chooses the proxy for a URL, by the present values of HTTPS_PROXY, HTTP_PROXY,
// ALL_PROXY and NO_PROXY. Proxies can be http, https and socks5.
func Proxies() func(*url.URL) (*url.URL, error) {
	conf := httpproxy.FromEnvironment()
	all := cmp.Or(os.Getenv("ALL_PROXY"), os.Getenv("all_proxy"))
	conf.HTTPSProxy = cmp.Or(conf.HTTPSProxy, all)
	conf.HTTPProxy = cmp.Or(conf.HTTPProxy, all)
	return conf.ProxyFunc()
}
