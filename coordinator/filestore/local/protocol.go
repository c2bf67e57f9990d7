package local

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
)

const (
	callSizes = "files/sizes" // for each SHA-256, the size of the file on the node's disk
	callKeep  = "files/keep"  // answers when the node has checked the files on its disk
	// callKeepEssential is callKeep for files that may take the disk below its soft limit.
	callKeepEssential = "files/keep-essential"
	// With filesProtocol the caller sends a wish. For each file it gets the size in 8 bytes, and then the bytes.
	filesProtocol = "consort-files/1"
	absent        = -1 // the size of a file that is missing or damaged

	askTimeout   = 3 * time.Second
	timePerFile  = 10 * time.Millisecond // a seek of a slow disk
	stallTimeout = 20 * time.Second
	keepTimeout  = 5 * time.Minute // of one call; it is repeated
	maxWish      = 1 << 20         // bytes
	streamBuffer = 64 << 10
)

var errFull = peer.NewError("disk-full", "its disk is nearly full")

// wish names files, and the offset from which each is wanted.
type wish struct {
	Sums   []string
	Offset int64
}

func (s *Store) handleSizes(ctx context.Context, _ string, sums []string) ([]int64, error) {
	sizes := make([]int64, len(sums))
	for i, sum := range sums {
		file, err := s.cfg.Disk.Stat(sum)
		if record, used := s.cfg.Records.Used(sum); err == nil && used && record.Size != file.Size {
			err = s.cfg.Disk.Verify(ctx, sum)
		}
		sizes[i] = file.Size
		if err != nil {
			sizes[i] = absent
			s.cfg.Hints.Add(sum)
		}
	}
	return sizes, ctx.Err()
}

// askSizes returns nil if the node does not answer.
func (s *Store) askSizes(ctx context.Context, m replica.Member, sums []string) []int64 {
	if m.ID == s.cfg.Node {
		sizes, _ := s.handleSizes(ctx, m.ID, sums)
		return sizes
	}
	if s.silence.isSilent(m.ID) {
		return nil
	}
	ctx, done := s.limitWait(ctx, m, askTimeout+time.Duration(len(sums))*timePerFile)
	defer done()
	sizes, err := peer.CallJSON[[]int64](ctx, s.cfg.Port, m.At(), callSizes, sums)
	if err != nil || len(sizes) != len(sums) {
		return nil
	}
	return sizes
}

// limitWait is context.WithTimeout. If the time passes, the node counts as silent.
func (s *Store) limitWait(ctx context.Context, m replica.Member, limit time.Duration) (context.Context, func()) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, limit)
	return ctx, func() {
		cancel()
		if time.Since(begun) >= limit {
			s.silence.markSilent(m.ID)
		}
	}
}

// keeper returns the handler that keeps files of a kind.
func (s *Store) keeper(kind content.Kind) func(context.Context, string, []string) (struct{}, error) {
	return func(ctx context.Context, caller string, sums []string) (struct{}, error) {
		for _, err := range s.keep(ctx, sums, origin{caller, kind}) {
			if content.IsNoRoom(err) {
				err = errFull
			}
			return struct{}{}, err
		}
		return struct{}{}, nil
	}
}

// askToKeep returns when a node has files, however long that takes. If the node is silent, other calls to it run out of
// time, which breaks the connection of this one too.
func (s *Store) askToKeep(ctx context.Context, m replica.Member, sums []string, kind content.Kind) error {
	if m.ID == s.cfg.Node {
		_, err := s.keeper(kind)(ctx, m.ID, sums)
		return err
	}
	err := s.callToKeep(ctx, m, callKeep, sums)
	if errors.Is(err, errFull) && kind == content.Essential {
		return s.callToKeep(ctx, m, callKeepEssential, sums)
	}
	return err
}

func (s *Store) callToKeep(ctx context.Context, m replica.Member, name string, sums []string) error {
	for {
		begun := time.Now()
		call, cancel := context.WithTimeout(ctx, keepTimeout)
		_, err := peer.CallJSON[struct{}](call, s.cfg.Port, m.At(), name, sums)
		cancel()
		if err == nil || errors.Is(err, peer.ErrUnreachable) || time.Since(begun) < keepTimeout/2 {
			return err
		}
	}
}

// handleDownload serves filesProtocol. After an error, the caller sees that the answer is incomplete.
func (s *Store) handleDownload(_ context.Context, caller string, c net.Conn) {
	if _, isMember := s.cfg.Replica.Member(caller); !isMember {
		return
	}
	c = filestore.UnlessStalled(c, stallTimeout)
	var w wish
	if json.NewDecoder(io.LimitReader(c, maxWish)).Decode(&w) != nil {
		return
	}
	out := bufio.NewWriterSize(c, streamBuffer)
	defer out.Flush()
	for _, sum := range w.Sums {
		if s.send(out, sum, w.Offset) != nil {
			return
		}
	}
}

func (s *Store) send(out io.Writer, sum string, offset int64) error {
	f, err := s.cfg.Disk.Open(sum)
	if content.IsUnreadable(err) {
		return binary.Write(out, binary.BigEndian, int64(absent))
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return err
	}
	if err := binary.Write(out, binary.BigEndian, f.Size()); err != nil {
		return err
	}
	_, err = io.Copy(out, f)
	return err
}

// download is the calling side of filesProtocol.
type download struct {
	io.Reader
	io.Closer
}

func (s *Store) beginDownload(ctx context.Context, m replica.Member, w wish) (*download, error) {
	ctx, done := s.limitWait(ctx, m, askTimeout)
	defer done()
	c, err := s.cfg.Port.OpenStream(ctx, m.At(), filesProtocol)
	if err != nil {
		return nil, err
	}
	c = filestore.UnlessStalled(c, stallTimeout)
	text, _ := json.Marshal(w) // without a line break, which the other side might leave unread
	if _, err := c.Write(text); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &download{bufio.NewReaderSize(c, streamBuffer), c}, nil
}

// next returns the size of the file that follows, or content.ErrNotFound.
func (d *download) next() (size int64, err error) {
	if err = binary.Read(d, binary.BigEndian, &size); err == nil && size < 0 {
		err = content.ErrNotFound
	}
	return size, err
}
