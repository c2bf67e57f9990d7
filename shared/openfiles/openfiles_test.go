//go:build unix

package openfiles

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
)

// failingListener returns one of its errors from each Accept.
type failingListener struct {
	net.Listener
	errs []error
}

func (l *failingListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *failingListener) Accept() (net.Conn, error) {
	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, err
}

func TestFailedAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := &failingListener{errs: []error{syscall.EMFILE, syscall.ENOBUFS, nil, net.ErrClosed}}
		ln := Guard(failing, slog.New(slog.DiscardHandler))

		if _, err := ln.Accept(); err != nil {
			t.Errorf("after two failures: %v, want the next connection", err)
		}
		if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("after Close: %v, want net.ErrClosed", err)
		}
	})
}

func TestLastQuarterIsKept(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 100, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)

	var last uintptr
	for CheckRoom() == nil {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		last = f.Fd()
	}

	if last != 74 {
		t.Errorf("there was room up to descriptor %d of 100, want 74", last)
	}
}
