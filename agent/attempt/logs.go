package attempt

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	liveInterval = 500 * time.Millisecond // between two readings of a growing log
	// liveCheckInterval is the time after which an empty chunk is sent, to find out whether a user still watches.
	liveCheckInterval = 10 * time.Second
	// liveHistory is how many bytes of an existing log are sent first: the coordinators store no more.
	liveHistory = 1 << 20
)

// Watch makes the attempt send its growing logs, because a user follows them.
func (a *Attempt) Watch() {
	select {
	case a.watched <- struct{}{}:
	default:
	}
}

func (a *Attempt) setWatching(on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.watching = on
}

// liveLogs sends the growing logs while a user watches and the job runs.
type liveLogs struct {
	a      *Attempt
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	active atomic.Bool
}

func (a *Attempt) newLiveLogs(ctx context.Context) *liveLogs {
	l := &liveLogs{a: a}
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l
}

func (l *liveLogs) stop() {
	l.cancel()
	l.wg.Wait()
}

// start begins to send, unless that is being done. If a user begins to watch just when it ends, the next poll brings
// the request again.
func (l *liveLogs) start() {
	if l.active.Swap(true) {
		return
	}
	l.wg.Go(func() {
		defer l.active.Store(false)
		l.a.setWatching(true)
		defer l.a.setWatching(false)
		var streams sync.WaitGroup
		for _, name := range []string{jobdir.Stdout, jobdir.Stderr} {
			streams.Go(func() { l.follow(l.ctx, name) })
		}
		streams.Wait()
	})
}

// follow sends one log until no user watches it.
func (l *liveLogs) follow(ctx context.Context, name string) {
	var pause retry.Backoff
	var offset int64 = -1
	var sent time.Time
	for retry.Sleep(ctx, liveInterval) == nil {
		chunk, at, err := l.a.readChunk(name, offset)
		if err != nil {
			l.a.Logger.Warn("cannot read a log", "stream", name, "error", err)
			return
		}
		offset = at
		if len(chunk) == 0 && time.Since(sent) < liveCheckInterval {
			continue
		}

		answer, err := l.a.rt.Client.LiveLog(ctx, l.a.Ref(), name, offset, chunk)
		if err != nil {
			if client.IsFinal(err) || pause.Wait(ctx, client.RetryAfter(err)) != nil {
				return
			}
			continue
		}

		pause.Reset()
		sent, offset = time.Now(), answer.Next
		if !answer.Watching {
			return
		}
	}
}

// readChunk reads the next bytes of a log from offset. If offset is negative or after the end, it starts near the
// end. A missing log is empty.
func (a *Attempt) readChunk(name string, offset int64) (chunk []byte, at int64, err error) {
	f, log, err := a.steps.Launch().OpenLog(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, jobfile.ErrIrregular) {
		return nil, max(0, offset), nil
	}
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	size := log.Size()
	if offset < 0 || offset > size {
		offset = max(0, size-liveHistory)
	}
	chunk = make([]byte, min(size-offset, siteapi.MaxLiveChunk))
	n, err := log.ReadAt(chunk, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return chunk[:n], offset, err
}
