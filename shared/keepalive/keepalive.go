// Package keepalive closes SSH connections whose other side has gone silent, for example behind a firewall. TCP would
// notice that only after many minutes.
package keepalive

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"consort/shared/retry"
)

// Conn is the connection below SSH. Whatever arrives on it is a sign of life: on a slow line, the answer to a request
// waits behind megabytes of files.
type Conn struct {
	net.Conn
	heard atomic.Bool
}

func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.heard.Store(true)
	return n, err
}

// Requester sends global requests, as ssh.Conn does.
type Requester interface {
	SendRequest(name string, wantReply bool, payload []byte) (bool, []byte, error)
}

// Watch asks for an answer in each interval. It closes the connection after two silent intervals, or when ctx ends.
func (c *Conn) Watch(ctx context.Context, ssh Requester, every time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	defer c.Close()
	requests.Go(func() {
		for retry.Sleep(ctx, every) == nil {
			if _, _, err := ssh.SendRequest("keepalive@openssh.com", true, nil); err != nil {
				return
			}
		}
	})

	const checks = 4 // in an interval
	for silent := 0; silent < 2*checks && retry.Sleep(ctx, every/checks) == nil; {
		if silent++; c.heard.Swap(false) {
			silent = 0
		}
	}
}
