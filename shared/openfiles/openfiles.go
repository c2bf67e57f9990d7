//go:build unix

// Package openfiles keeps clients from using up the files that a server may open (ulimit -n). A coordinator stops if
// its database or its log cannot open a file.
package openfiles

import (
	"errors"
	"log/slog"
	"math"
	"net"
	"os"
	"syscall"
	"time"
)

// Limit returns how many files and connections this process can have open.
func Limit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// MaxStrangers returns how many connections without a login a port other than that of HTTP may have.
func MaxStrangers() int { return min(512, Limit()/16) }

// CheckRoom fails with EMFILE if only the last quarter of the Limit is left, which is for the server's own work.
func CheckRoom() error {
	// A new descriptor gets the lowest free number, so all below it are in use.
	fd, err := syscall.Open(os.DevNull, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err == nil {
		_ = syscall.Close(fd)
	}

	if errors.Is(err, syscall.EMFILE) || fd >= Limit()/4*3 {
		return syscall.EMFILE
	}
	return nil
}

const (
	acceptPause = 100 * time.Millisecond
	warningGap  = time.Minute
)

// Guard returns a listener that closes new connections while CheckRoom fails. Its Accept fails only after Close, and
// is for one goroutine.
func Guard(ln net.Listener, logger *slog.Logger) net.Listener {
	return &guarded{Listener: ln, logger: logger}
}

type guarded struct {
	net.Listener
	logger   *slog.Logger
	warnedAt time.Time
}

func (g *guarded) Accept() (net.Conn, error) {
	for {
		conn, err := g.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		if err != nil {
			g.warn(err)
			time.Sleep(acceptPause)
			continue
		}

		if err := CheckRoom(); err != nil {
			g.warn(err)
			conn.Close()
			continue
		}
		return conn, nil
	}
}

func (g *guarded) warn(err error) {
	if time.Since(g.warnedAt) < warningGap {
		return
	}

	g.warnedAt = time.Now()
	g.logger.Warn("cannot accept connections for now", "address", g.Addr().String(), "error", err, "ulimit", Limit())
}
