package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Content writes the content with the given SHA-256 to w, starting at byte offset. After an interruption it continues
// at the same byte. The caller has the bytes before offset, and checks size and hash. An error of w ends the call.
func (c *Client) Content(ctx context.Context, ref Ref, sha256 string, w io.Writer, offset int64) error {
	what := path(ref, "content/"+sha256)
	return c.repeat(ctx, what, func(ctx context.Context) error {
		n, err := c.contentOnce(ctx, what, w, offset)
		offset += n
		return err
	})
}

// contentOnce copies the content from one response, and returns the number of bytes.
func (c *Client) contentOnce(ctx context.Context, path string, w io.Writer, offset int64) (int64, error) {
	r := &request{method: http.MethodGet, path: path, header: http.Header{}}
	if offset > 0 {
		r.header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	resp, err := c.download(ctx, r)
	if isAtEnd(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()

	if offset > 0 && resp.StatusCode != http.StatusPartialContent {
		if _, err := io.CopyN(io.Discard, resp.Body, offset); err != nil {
			return 0, fmt.Errorf("skip the part of the file that was already downloaded: %w", err)
		}
	}

	out := &writer{w: w}
	n, err := io.Copy(out, resp.Body)
	if out.err != nil {
		return n, &localError{out.err}
	}
	return n, err
}

// isAtEnd reports whether the requested range starts after the last byte, so that nothing is missing.
func isAtEnd(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusRequestedRangeNotSatisfiable
}

// download is send for files. The body keeps the site's limit, and fails after idleTimeout without data.
func (c *Client) download(ctx context.Context, r *request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	watchdog := time.AfterFunc(idleTimeout, func() {
		cancel()
		c.http.CloseIdleConnections() // as in send
	})
	resp, err := c.send(ctx, r)
	if err != nil {
		watchdog.Stop()
		cancel()
		return nil, err
	}
	resp.Body = &progressReader{c.cfg.Limit.Reader(ctx, resp.Body), resp.Body, watchdog, cancel}
	return resp, nil
}

// progressReader resets a watchdog when data arrives.
type progressReader struct {
	r        io.Reader
	body     io.Closer
	watchdog *time.Timer
	cancel   context.CancelFunc
}

func (p *progressReader) Close() error {
	p.watchdog.Stop()
	defer p.cancel()
	return p.body.Close()
}

func (p *progressReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	if n > 0 {
		p.watchdog.Reset(idleTimeout)
	}
	return n, err
}

// writer keeps the error of the destination, to distinguish it from an error of the connection.
type writer struct {
	w   io.Writer
	err error
}

func (w *writer) Write(b []byte) (int, error) {
	n, err := w.w.Write(b)
	if err != nil {
		w.err = err
	}
	return n, err
}

func bytesBody(data []byte) func() (io.ReadCloser, int64, error) {
	return func() (io.ReadCloser, int64, error) {
		return io.NopCloser(bytes.NewReader(data)), int64(len(data)), nil
	}
}
