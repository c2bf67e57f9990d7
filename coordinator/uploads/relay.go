package uploads

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http/httputil"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
)

// With relayProtocol, a node passes an order to the node that has the bytes of an upload. Orders and replies are lines of
// JSON. If a reply wants the piece, it follows in HTTP's chunked encoding, and then comes the final reply.
const relayProtocol = "consort-upload/1"

const (
	askTimeout   = 3 * time.Second
	stallTimeout = 45 * time.Second // longer than MaxWait, and than the pauses that a client may make
	relayBuffer  = 256 << 10
)

type reply struct {
	Progress
	WantsPiece  bool
	Code, Error string
}

// relayedErrors are those that keep their meaning at the other node, by their codes.
var relayedErrors = map[string]error{
	"not-found": ErrNotFound, "offset": ErrOffset, "locked": ErrLocked, "checksum": ErrChecksum,
	"too-large": content.ErrTooLarge, "disk-low": content.ErrDiskLow, "disk-small": content.ErrDiskSmall,
	"away": ErrAway,
}

type relayedError struct {
	text string
	kind error
}

func (e relayedError) Error() string { return e.text }
func (e relayedError) Unwrap() error { return e.kind }

// relay carries out an order at another node.
func (s *Service) relay(ctx context.Context, node string, o order, piece *Piece) (Progress, error) {
	m, isMember := s.cfg.Replica.Member(node)
	if !isMember {
		return Progress{}, ErrNotFound
	}
	opening, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := s.cfg.Port.OpenStream(opening, m.At(), relayProtocol)
	if err != nil {
		return Progress{}, ErrAway
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()

	stream := filestore.UnlessStalled(c, stallTimeout)
	var r reply
	replies := json.NewDecoder(stream)
	if json.NewEncoder(stream).Encode(o) != nil || replies.Decode(&r) != nil {
		return Progress{}, ErrAway
	}
	if r.WantsPiece && piece != nil {
		if err := sendPiece(stream, piece.Body); err != nil {
			return Progress{}, err
		}
		if replies.Decode(&r) != nil {
			return Progress{}, ErrAway
		}
	}

	if kind := relayedErrors[r.Code]; kind != nil {
		return Progress{}, relayedError{r.Error, kind}
	} else if r.Error != "" {
		s.cfg.Logger.Warn("another node cannot continue an upload", "node", node, "error", r.Error)
		return Progress{}, ErrAway
	}
	return r.Progress, nil
}

// sendPiece returns only errors of the body. If the other node stops reading, its reply has the reason.
func sendPiece(to io.Writer, body io.Reader) error {
	chunks, buf := httputil.NewChunkedWriter(to), make([]byte, relayBuffer)
	for {
		n, err := body.Read(buf)
		if _, refused := chunks.Write(buf[:n]); refused != nil {
			return nil
		}
		if err == io.EOF {
			_ = chunks.Close()
			return nil
		} else if err != nil {
			return err
		}
	}
}

// serveRelay serves relayProtocol. The calling node has checked the user's rights.
func (s *Service) serveRelay(ctx context.Context, caller string, c net.Conn) {
	if _, isMember := s.cfg.Replica.Member(caller); !isMember {
		return
	}
	stream := filestore.UnlessStalled(c, stallTimeout)
	in, replies := bufio.NewReader(stream), json.NewEncoder(stream)
	var o order
	if line, err := in.ReadSlice('\n'); err != nil || json.Unmarshal(line, &o) != nil {
		return
	}

	body := &askedBody{Reader: httputil.NewChunkedReader(in), replies: replies}
	progress, err := s.here.carryOut(ctx, o, &Piece{Offset: o.Offset, Body: body, Interrupt: func() { c.Close() }})
	r := reply{Progress: progress}
	if err != nil {
		r.Error = err.Error()
	}
	for code, kind := range relayedErrors {
		if errors.Is(err, kind) {
			r.Code = code
		}
	}
	_ = replies.Encode(r) // without it, the caller reports this node as away
}

// askedBody asks for the piece when it is first read, so that a refused piece does not travel.
type askedBody struct {
	io.Reader
	replies *json.Encoder // nil after that
}

func (b *askedBody) Read(p []byte) (int, error) {
	if replies := b.replies; replies != nil {
		b.replies = nil
		if err := replies.Encode(reply{WantsPiece: true}); err != nil {
			return 0, err
		}
	}
	return b.Reader.Read(p)
}
