package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/sync/errgroup"

	"consort/agent/transfer"
	"consort/shared/failpoint"
)

// largeFile is the size from which a file is spread over all lanes, and is resumed after an interruption.
const largeFile = 4 << 20

var errNoOffset = errors.New("ask for the offset")

var packets = sync.Pool{New: func() any { return new([packet]byte) }}

// sending is one try to send one file.
type sending struct {
	*push
	file    File
	state   *fileState
	local   *localFile
	first   *lane
	handles map[*lane]func() (*sftp.File, error) // each opens the file once
	writes  []write                              // without an answer that was read, in their order
}

type write struct {
	end    mark
	answer chan error
}

// send sends a file, after the part that the coordinator has.
func (p *push) send(ctx context.Context, f File, state *fileState) error {
	local, err := openLocal(f)
	if err != nil {
		return err
	}
	defer local.f.Close()
	s := &sending{
		push: p, file: f, state: state, local: local, first: p.road.nextLane(),
		handles: map[*lane]func() (*sftp.File, error){},
	}

	if err = s.open(ctx); err == nil {
		p.setArrived(state, local.mark())
		err = s.writeAll(ctx)
	}
	writeErr := s.awaitWrites(0) // also after an error, so that no write is left behind
	if err := cmp.Or(err, writeErr, s.closeAll()); err != nil {
		return fmt.Errorf("send %q: %w", f.Remote, fromServer(err))
	}
	if state.done, err = local.checkUnchanged(f.Remote); err == nil {
		p.countAccepted()
	}
	return err
}

// handle returns the function that opens the file on a lane. flags count at the first call for that lane.
func (s *sending) handle(l *lane, flags int) func() (*sftp.File, error) {
	if s.handles[l] == nil {
		s.handles[l] = sync.OnceValues(func() (*sftp.File, error) {
			return l.OpenFile(s.remote(s.file.Remote), os.O_WRONLY|os.O_CREATE|flags)
		})
	}
	return s.handles[l]
}

func (s *sending) closeAll() error {
	var g errgroup.Group
	for _, open := range s.handles {
		if f, err := open(); err == nil {
			g.Go(f.Close)
		}
	}
	clear(s.handles)
	return g.Wait()
}

// open opens the file at the server, and moves the local file to where the two continue.
func (s *sending) open(ctx context.Context) error {
	if s.Offsets != nil && s.file.Size >= largeFile {
		if continues, err := s.resume(ctx); err != nil || continues {
			return err
		}
		if err := s.closeAll(); err != nil {
			return err
		}
		if err := s.local.seek(mark{}); err != nil {
			return err
		}
	}
	_, err := s.handle(s.first, os.O_TRUNC)()
	return err
}

// resume reports whether the coordinator's file is a beginning of the local file, which may be empty. The file is open
// meanwhile, so that the server does not take the site for idle.
func (s *sending) resume(ctx context.Context) (bool, error) {
	for _, l := range append(s.road.allLanes(), s.first) { // in the same round trip; closeAll waits for them
		go s.handle(l, 0)()
	}
	info, err := s.first.Stat(s.remote(s.file.Remote))
	if _, err := s.handle(s.first, 0)(); err != nil {
		return false, err
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return true, nil
	}
	if err != nil || info.Size() > s.file.Size {
		return false, err
	}

	offset, sha, err := s.Offsets(ctx, s.file.Remote)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errNoOffset, err)
	}
	if offset <= 0 || offset > s.file.Size {
		return false, nil
	}
	if s.state.arrived.n <= offset { // reading a very large file again could take a whole turn
		if err := s.local.seek(s.state.arrived); err != nil {
			return false, err
		}
	}
	return s.local.skip(ctx, offset, sha)
}

// writeAll starts the writes for the rest of the file. None is more than transfer.MaxWindow after a gap.
func (s *sending) writeAll(ctx context.Context) error {
	if s.file.Size > packet {
		if err := s.reads.Acquire(ctx, 1); err != nil {
			return err
		}
		defer s.reads.Release(1)
	}
	for half := (s.local.n + s.file.Size) / 2; s.local.n < s.file.Size; {
		size := s.road.window.Piece(min(packet, s.file.Size-s.local.n))
		if s.local.n <= half && half < s.local.n+size {
			failpoint.Here("staging-mid-upload")
		}
		if err := s.awaitWrites(transfer.MaxWindow/packet - 1); err != nil {
			return err
		}
		if err := s.writeNext(ctx, size); err != nil {
			return err
		}
	}
	return nil
}

func (s *sending) writeNext(ctx context.Context, size int64) error {
	if err := s.reserve(ctx, size); err != nil {
		return err
	}
	offset := s.local.n
	data, recycle := newBuffer(size)
	if _, err := io.ReadFull(s.local, data); err != nil {
		s.road.release(size, 0)
		return err
	}
	lane := s.first
	if s.file.Size >= largeFile {
		s.u.widen(s.link) // a server that was busy may have room now
		lane = s.road.freestLane()
	}
	lane.inFlight.Add(size)

	open, w := s.handle(lane, 0), write{s.local.mark(), make(chan error, 1)}
	s.writes = append(s.writes, w)
	go func() {
		var took time.Duration
		f, err := open()
		if begun := time.Now(); err == nil {
			if _, err = f.WriteAt(data, offset); err == nil {
				took = time.Since(begun)
				recycle()
			}
		}
		lane.inFlight.Add(-size)
		s.road.release(size, took)
		w.answer <- err
	}()
	return nil
}

// reserve lets one write of the push at a time wait for the road, so that pushes take turns however many files they have.
func (s *sending) reserve(ctx context.Context, size int64) error {
	if err := s.front.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.front.Release(1)
	return s.road.reserve(ctx, s.u.cfg.Limit, size)
}

func newBuffer(size int64) (data []byte, recycle func()) {
	if size < packet {
		return make([]byte, size), func() {}
	}
	b := packets.Get().(*[packet]byte)
	return b[:], func() { packets.Put(b) }
}

// awaitWrites reads the answers that have come, and waits until at most so many writes are left. After an error it
// waits for all.
func (s *sending) awaitWrites(left int) (err error) {
	for len(s.writes) > 0 && (err != nil || len(s.writes) > left || len(s.writes[0].answer) > 0) {
		if err = cmp.Or(err, <-s.writes[0].answer); err == nil {
			s.setArrived(s.state, s.writes[0].end)
			s.countAccepted()
		}
		s.writes = s.writes[1:]
	}
	return err
}
