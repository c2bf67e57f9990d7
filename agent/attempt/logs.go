package attempt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// logFile is a file of the attempt that the coordinators store as a log.
type logFile struct {
	name, path string
	// part returns what is sent of a file with full bytes.
	part func(f io.ReaderAt, full int64) (logPart, error)
}

// logFiles returns the files that are stored of every attempt: standard output, standard error, and the provenance
// document of the code.
func (a *Attempt) logFiles() []logFile {
	return []logFile{
		{jobdir.Stdout, a.Dir.MetaFile(jobdir.Stdout), partOfLog},
		{jobdir.Stderr, a.Dir.MetaFile(jobdir.Stderr), partOfLog},
		{siteapi.LogProvenance, filepath.Join(a.work(), siteapi.ProvenanceFile), partOfProvenance},
	}
}

// storeLogs sends the log files. It leaves out missing and irregular ones. For an irregular provenance document it
// sends an empty file, which shows that there was one.
func (a *Attempt) storeLogs(ctx context.Context) ([]siteapi.Log, error) {
	files := a.logFiles()
	stored := make([]*siteapi.Log, len(files))
	proofs := a.Lease.EmptyLogs
	if a.recovered || a.logsStored { // the coordinators may have lost the empty file
		proofs = nil
	}
	a.logsStored = true
	g, gctx := errgroup.WithContext(ctx)
	for i, file := range files {
		g.Go(func() (err error) {
			stored[i], err = a.storeLog(gctx, file, proofs[file.name])
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	var logs []siteapi.Log
	for _, l := range stored {
		if l != nil {
			logs = append(logs, *l)
		}
	}
	return logs, nil
}

// storeLog sends one log. An empty one is not sent if there is a proof for that.
func (a *Attempt) storeLog(ctx context.Context, k logFile, proofOfEmpty string) (*siteapi.Log, error) {
	f, full, err := a.Dir.Open(k.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var part logPart
	switch {
	case errors.Is(err, jobfile.ErrIrregular):
		a.Logger.Warn("cannot store a file that the code wrote", "file", k.name, "error", err)
		if k.name != siteapi.LogProvenance {
			return nil, nil
		}
		full = 0
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", k.name, err)
	default:
		part, err = k.part(f, full)
		f.Close()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", k.name, err)
		}
	}

	if full == 0 && proofOfEmpty != "" {
		return &siteapi.Log{Name: k.name, SHA256: ids.EmptySHA256, Proof: proofOfEmpty}, nil
	}

	size := part.size()
	if part.line != "" {
		a.Notes.Add("%s has %d bytes, but logs are limited to %d MiB, so %d bytes were removed from its middle",
			k.name, full, siteapi.MaxLog>>20, full-part.head-part.tail)
	}
	if size < full {
		a.Logger.Warn("a file that the code wrote is too large; only part of it is stored", "file", k.name, "bytes", full, "kept", size)
	}

	answer, err := a.rt.Client.PutLog(ctx, a.Ref(), k.name, size, full, func() (io.ReadCloser, error) {
		return openPart(a.Dir, k.path, full, part)
	})

	if job.IsRefusal(err) {
		return a.handleRefusedLog(ctx, k, size, full, err)
	}

	if err != nil {
		return nil, err
	}
	return &siteapi.Log{Name: k.name, SHA256: answer.SHA256, Size: answer.Size, FullSize: full, Proof: answer.Proof}, nil
}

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
	f, log, err := a.openLog(name)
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
