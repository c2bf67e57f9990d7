package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// One TCP connection has a few megabytes in flight, which do not fill a long line. So a large file comes in ranges, over
// several connections.
const (
	largestRange = 2 << 20
	maxRanges    = 16 // of all files; this limits the memory
)

var errNoRanges = errors.New("the server does not support range requests")

var rangeBuffers = sync.Pool{New: func() any { return new([largestRange]byte) }}

// byteRange is a part of a file that is being fetched.
type byteRange struct {
	buffer *[largestRange]byte
	done   chan struct{} // closed when the following fields are set
	n      int
	err    error
}

// ContentInRanges is Content for a file whose size is known. A coordinator notices some damage only when it reads a file
// in one piece, so the caller uses Content after a wrong hash.
func (c *Client) ContentInRanges(ctx context.Context, ref Ref, sha256 string, w io.Writer, offset, size int64) error {
	if size-offset <= 2*largestRange {
		return c.Content(ctx, ref, sha256, w, offset)
	}
	what := path(ref, "content/"+sha256)
	err := c.repeat(ctx, what, func(ctx context.Context) error { return c.rangesOnce(ctx, what, w, &offset, size) })
	if errors.Is(err, errNoRanges) {
		return c.Content(ctx, ref, sha256, w, offset)
	}
	return err
}

// rangesOnce writes the ranges in their order and advances offset, until one fails.
func (c *Client) rangesOnce(ctx context.Context, path string, w io.Writer, offset *int64, size int64) error {
	if c.largeFiles.Add(1) == 1 { // the line may be another one by now
		c.window.Reset(time.Second)
	}
	defer c.largeFiles.Add(-1)
	ctx, cancel := context.WithCancel(ctx)
	var open []*byteRange
	defer func() {
		cancel()
		for _, r := range open {
			c.releaseRange(r)
		}
	}()

	for next := *offset; *offset < size; open = open[1:] {
		files, length := c.largeFiles.Load(), c.window.Piece(largestRange)
		for ; next < size && next-*offset <= c.window.Size()/files && int64(len(open))*files < maxRanges; next += length {
			if len(open) == 0 { // a file that holds ranges must not wait for others
				if err := c.ranges.Acquire(ctx, 1); err != nil {
					return err
				}
			} else if !c.ranges.TryAcquire(1) {
				break
			}
			open = append(open, c.startRange(ctx, path, next, min(length, size-next)))
		}

		r := open[0]
		<-r.done
		if _, err := w.Write(r.buffer[:r.n]); err != nil {
			return &localError{err}
		}
		if *offset += int64(r.n); r.err != nil {
			return r.err
		}
		c.releaseRange(r)
	}
	return nil
}

func (c *Client) startRange(ctx context.Context, path string, from, length int64) *byteRange {
	r := &byteRange{buffer: rangeBuffers.Get().(*[largestRange]byte), done: make(chan struct{})}
	go func() {
		defer close(r.done)
		begun := time.Now()
		if r.n, r.err = c.readRange(ctx, path, from, r.buffer[:length]); r.err == nil {
			c.window.Arrived(length, time.Since(begun))
		}
	}()
	return r
}

func (c *Client) releaseRange(r *byteRange) {
	<-r.done
	rangeBuffers.Put(r.buffer)
	c.ranges.Release(1)
}

func (c *Client) readRange(ctx context.Context, path string, from int64, into []byte) (int, error) {
	span := fmt.Sprintf("%d-%d", from, from+int64(len(into))-1)
	resp, err := c.download(ctx, &request{method: http.MethodGet, path: path, header: http.Header{"Range": {"bytes=" + span}}})
	if isAtEnd(err) {
		return 0, &localError{errNoRanges}
	}
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if !strings.HasPrefix(resp.Header.Get("Content-Range"), "bytes "+span+"/") {
		return 0, &localError{errNoRanges}
	}
	return io.ReadFull(resp.Body, into)
}
