package filestore

import (
	"fmt"
	"io"
	"net"
	"time"

	"consort/coordinator/content"
)

// Download returns the bytes of a file from an offset to its end, and the size of the whole file.
type Download func(offset int64) (body io.ReadCloser, size int64, err error)

// OpenRemote opens a file that is not on this node's disk, and checks its SHA-256. It needs no disk space.
func OpenRemote(sum string, download Download, damaged func()) (*content.Reader, error) {
	body, size, err := download(0)
	if err != nil {
		return nil, err
	}
	source, file := &remote{download: download, body: body}, content.File{SHA256: sum, Size: size}
	if size <= content.SmallFile {
		return content.ReadSmall(source, file, damaged)
	}
	return content.NewCheckingReader(source, file, damaged), nil
}

// remote uses one download for reads that follow each other. It begins a new one after a jump, and if the old one
// breaks: its node has died, or did not wait for a slow reader.
type remote struct {
	download Download
	body     io.ReadCloser // nil: none is open
	offset   int64         // of the next byte of body
}

func (r *remote) ReadAt(p []byte, offset int64) (int, error) {
	const tries = 3
	var err error
	for range tries {
		if err = r.seek(offset); err != nil {
			return 0, err
		}
		if _, err = io.ReadFull(r.body, p); err == nil {
			r.offset += int64(len(p))
			return len(p), nil
		}
		r.Close()
	}
	return 0, fmt.Errorf("%w: its download was interrupted", content.ErrAway)
}

func (r *remote) seek(offset int64) error {
	if gap := offset - r.offset; r.body != nil && gap >= 0 && gap <= content.SmallFile {
		if _, err := io.CopyN(io.Discard, r.body, gap); err == nil {
			r.offset = offset
			return nil
		}
	}
	r.Close()
	body, _, err := r.download(offset)
	if err == nil {
		r.body, r.offset = body, offset
	}
	return err
}

func (r *remote) Close() error {
	if r.body != nil {
		r.body.Close() // nothing was written
		r.body = nil
	}
	return nil
}

// UnlessStalled returns a connection without a time limit, as long as bytes move in either direction.
func UnlessStalled(c net.Conn, timeout time.Duration) net.Conn { return unlessStalled{c, timeout} }

type unlessStalled struct {
	net.Conn
	timeout time.Duration
}

func (c unlessStalled) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // Read reports a closed connection
	return c.Conn.Read(p)
}

func (c unlessStalled) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}
