package uploads

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/state"
)

const (
	// A request that has got no byte for silentAfter gives way to a new one: its connection is probably lost. A new
	// request waits up to lockWait.
	silentAfter = 2 * time.Second
	lockWait    = 3 * time.Second
)

// order is what a request wants from the node that has the bytes of an upload.
type order struct {
	Action    string
	ID        string
	CreatedUs int64
	Offset    int64
	Following int64
	Checksum  string
	Wait      time.Duration // for the file to become safe
}

// The actions of an order.
const (
	look    = "look"
	resume  = "resume"
	add     = "add"
	discard = "discard"
)

// receiver has the uploads whose bytes are on this node's disk.
type receiver struct {
	cfg Config

	life      context.Context // of the work that outlasts requests
	endLife   context.CancelFunc
	finishers sync.WaitGroup

	mu        sync.Mutex
	transfers map[string]*transfer // by the names of their partial files
}

func newReceiver(cfg Config) *receiver {
	r := &receiver{cfg: cfg, transfers: map[string]*transfer{}}
	r.life, r.endLife = context.WithCancel(context.Background())
	return r
}

// transfer has what the requests for one upload share.
type transfer struct {
	lock chan struct{} // a mutex for the partial file
	room *filestore.Reservation

	mu          sync.Mutex
	interrupt   func()    // of the request that has the lock
	silentSince time.Time // zero unless that request waits for bytes
	finishing   *finishing
}

// partialName has the time of creation, because an id can be used again.
func partialName(id string, createdUs int64) string { return fmt.Sprintf("%s-%d", id, createdUs) }

func (r *receiver) transfer(name string) *transfer {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.transfers[name] == nil {
		r.transfers[name] = &transfer{lock: make(chan struct{}, 1), room: r.cfg.Files.NewReservation(content.Ordinary)}
	}
	return r.transfers[name]
}

// record returns the upload of an order, if it is one of this node.
func (r *receiver) record(ctx context.Context, id string, createdUs int64) (record *state.Upload, err error) {
	if err := r.cfg.Log.WaitRead(ctx); err != nil {
		return nil, err
	}
	err = r.cfg.State.View(func(v *state.View) (err error) {
		record, err = v.Upload(id)
		return err
	})
	if errors.Is(err, state.ErrNotFound) || err == nil && (record.CreatedUs != createdUs || record.Node != r.cfg.Node) {
		return nil, ErrNotFound
	}
	return record, err
}

func (r *receiver) carryOut(ctx context.Context, o order, piece *Piece) (Progress, error) {
	name := partialName(o.ID, o.CreatedUs)
	if o.Action == discard {
		return Progress{}, r.discard(ctx, name)
	}
	t := r.transfer(name)
	if o.Action == resume && t.acquire(ctx, false) == nil {
		t.release()
	}
	if o.Action == add {
		if err := r.add(ctx, t, o, piece); err != nil {
			return Progress{}, err
		}
	}

	record, received, err := r.read(ctx, o)
	if err != nil || received.Size < record.Size || record.IsFinished() {
		return Progress{Offset: received.Size}, err
	}
	problem, err := r.finish(t, record).wait(ctx, o.Wait)
	return Progress{Offset: received.Size, Problem: problem}, err
}

// read returns the upload of an order, and what has arrived. If the partial file is missing, it reads the record
// again, because the upload may have just been finished.
func (r *receiver) read(ctx context.Context, o order) (*state.Upload, content.File, error) {
	record, err := r.record(ctx, o.ID, o.CreatedUs)
	if err != nil {
		return nil, content.File{}, err
	}
	received, err := r.partial(record).Received()
	if err == nil && received.Size == 0 {
		record, err = r.record(ctx, o.ID, o.CreatedUs)
	}
	if err == nil && record.IsFinished() {
		received = content.File{SHA256: record.Sha256, Size: record.Size}
	}
	return record, received, err
}

func (r *receiver) partial(record *state.Upload) *content.Partial {
	return r.cfg.Disk.Partial(partialName(record.Id, record.CreatedUs), record.Size)
}

func (r *receiver) add(ctx context.Context, t *transfer, o order, piece *Piece) error {
	if err := t.acquire(ctx, false); err != nil {
		return err
	}
	defer t.release()
	record, received, err := r.read(ctx, o)
	switch {
	case err != nil:
		return err
	case received.Size == record.Size:
		return checkNothingFollows(record.Size, piece)
	case received.Size != o.Offset:
		return wrongOffset(o.Offset, received.Size)
	}
	if t.room.IsIdle() {
		if err := r.reserve(ctx, t, record, o); err != nil {
			return err
		}
	}
	if err := r.append(t.room.In(ctx), record, o, t.watch(piece)); err != nil {
		t.room.Release()
		return err
	}
	return nil
}

func (r *receiver) append(ctx context.Context, record *state.Upload, o order, body io.Reader) error {
	h, want, err := parseChecksum(o.Checksum)
	if err != nil {
		return err
	}
	if h == nil {
		return r.partial(record).Append(ctx, body, nil)
	}
	return r.partial(record).Append(ctx, io.TeeReader(body, h), func() error {
		if !bytes.Equal(h.Sum(nil), want) {
			return fmt.Errorf("%w: the request's body does not match its Upload-Checksum; send it again", ErrChecksum)
		}
		return nil
	})
}

func wrongOffset(given, received int64) error {
	return fmt.Errorf("%w: Upload-Offset is %d, but %d bytes have arrived; continue from there", ErrOffset, given, received)
}

// checkNothingFollows refuses a piece of a complete file, unless it is an empty one at the end.
func checkNothingFollows(size int64, piece *Piece) error {
	if piece.Offset != size {
		return wrongOffset(piece.Offset, size)
	}
	if n, _ := io.ReadFull(piece.Body, make([]byte, 1)); n > 0 {
		return fmt.Errorf("the client sent more than the %d bytes that it announced for the upload: %w", size, content.ErrTooLarge)
	}
	return nil
}

// acquire locks the partial file. It interrupts the request that has the lock if that is silent, or with force.
func (t *transfer) acquire(ctx context.Context, force bool) error {
	giveUp, check := time.After(lockWait), time.NewTicker(100*time.Millisecond)
	defer check.Stop()
	for {
		select {
		case t.lock <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-giveUp:
			return ErrLocked
		case <-check.C:
		}
		t.mu.Lock()
		if t.interrupt != nil && (force || !t.silentSince.IsZero() && time.Since(t.silentSince) > silentAfter) {
			t.interrupt()
		}
		t.mu.Unlock()
	}
}

func (t *transfer) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interrupt = nil
	<-t.lock
}

// watch returns the body of the request that has the lock.
func (t *transfer) watch(piece *Piece) io.Reader {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.interrupt = piece.Interrupt
	return &watchedBody{t, piece.Body}
}

type watchedBody struct {
	transfer *transfer
	body     io.Reader
}

func (w *watchedBody) Read(p []byte) (int, error) {
	w.transfer.setSilence(time.Now())
	n, err := w.body.Read(p)
	w.transfer.setSilence(time.Time{})
	return n, err
}

func (t *transfer) setSilence(since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.silentSince = since
}

// discard removes the bytes of an upload that is finished or does not exist any more.
func (r *receiver) discard(ctx context.Context, name string) error {
	t := r.transfer(name)
	if err := t.acquire(ctx, true); err != nil {
		return err
	}
	defer t.release()
	t.room.Release()
	r.mu.Lock()
	delete(r.transfers, name)
	r.mu.Unlock()
	return r.cfg.Disk.Partial(name, 0).Remove()
}
