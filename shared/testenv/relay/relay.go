// Package relay makes loopback look like a long line, for tests and benchmarks. It delays both directions, has a fixed
// bandwidth with one queue for all connections, and limits what each connection has in flight. It loses no packets.
package relay

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"consort/shared/retry"
)

const (
	window = 4 << 20 // bytes in flight on one connection, as with the usual settings of TCP
	chunk  = 64 << 10
)

// Line carries the connections of any number of addresses.
type Line struct {
	roundTrip atomic.Int64 // a time.Duration
	bandwidth int64        // bytes a second in each direction
	accepted  atomic.Int64
	carried   [2]atomic.Int64 // bytes in each direction
	wg        sync.WaitGroup

	mu        sync.Mutex
	listeners []net.Listener
	free      [2]time.Time // when each direction has sent its queue
	up        context.Context
	cut       context.CancelFunc
}

// New returns a line with a bandwidth in bytes a second.
func New(roundTrip time.Duration, bandwidth int64) *Line {
	l := &Line{bandwidth: bandwidth}
	l.SetRoundTrip(roundTrip)
	l.Restore()
	return l
}

// SetRoundTrip changes the delay, also for open connections.
func (l *Line) SetRoundTrip(d time.Duration) { l.roundTrip.Store(int64(d)) }

func (l *Line) delay() time.Duration { return time.Duration(l.roundTrip.Load()) }

// Bytes returns how many bytes the line has carried to its targets, and back.
func (l *Line) Bytes() (sent, received int64) { return l.carried[0].Load(), l.carried[1].Load() }

// Cut closes all connections, and the new ones until Restore.
func (l *Line) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut()
}

// Restore ends a Cut.
func (l *Line) Restore() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.up, l.cut = context.WithCancel(context.Background())
}

// Close ends all connections and listeners.
func (l *Line) Close() {
	l.Cut()
	for _, ln := range l.listeners {
		ln.Close()
	}
	l.wg.Wait()
}

// Connections returns how many connections were opened so far.
func (l *Line) Connections() int64 { return l.accepted.Load() }

// To returns a new address on loopback that leads to another one.
func (l *Line) To(target string) (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	l.listeners = append(l.listeners, ln)
	l.wg.Go(func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			l.accepted.Add(1)
			l.wg.Go(func() { l.serve(near, target) })
		}
	})
	return ln.Addr().String(), nil
}

func (l *Line) serve(near net.Conn, target string) {
	defer near.Close()
	l.mu.Lock()
	ctx, cancel := context.WithCancel(l.up)
	l.mu.Unlock()
	defer cancel()
	_ = retry.Sleep(ctx, l.delay()) // the handshake of TCP
	far, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer far.Close()

	for direction, ends := range [][2]net.Conn{{near, far}, {far, near}} {
		packets, room := make(chan packet, 4096), semaphore.NewWeighted(window)
		l.wg.Go(func() { l.read(ctx, ends[0], direction, packets, room) })
		l.wg.Go(func() {
			defer cancel()
			l.deliver(ctx, ends[1], packets, room)
		})
	}
	<-ctx.Done()
}

type packet struct {
	data []byte
	due  time.Time
}

func (l *Line) read(ctx context.Context, from net.Conn, direction int, packets chan<- packet, room *semaphore.Weighted) {
	defer close(packets)
	for buffer := make([]byte, chunk); ; {
		n, err := from.Read(buffer)
		if err != nil || room.Acquire(ctx, int64(n)) != nil {
			return
		}
		l.carried[direction].Add(int64(n))
		select {
		case packets <- packet{bytes.Clone(buffer[:n]), l.enqueue(direction, n).Add(l.delay() / 2)}:
		case <-ctx.Done():
			return
		}
	}
}

// enqueue returns when some bytes have been sent, after those before them.
func (l *Line) enqueue(direction, n int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := max(0, time.Until(l.free[direction]))
	l.free[direction] = time.Now().Add(queue + time.Duration(int64(n)*int64(time.Second)/l.bandwidth))
	return l.free[direction]
}

func (l *Line) deliver(ctx context.Context, to net.Conn, packets <-chan packet, room *semaphore.Weighted) {
	for p := range packets {
		if retry.Sleep(ctx, time.Until(p.due)) != nil {
			return
		}
		n, err := to.Write(p.data)
		if err != nil {
			return
		}
		time.AfterFunc(l.delay()/2, func() { room.Release(int64(n)) })
	}
}
