package attempts

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"consort/coordinator/watch"
	"consort/shared/siteapi"
)

const (
	// maxLive is how many bytes of a stream are kept while its attempt is open.
	maxLive = 1 << 20
	// followedFor is how long after its last request a reader counts as following a log.
	followedFor = time.Minute
	// idleAfter is how long a stream is kept that nobody reads or writes, because its attempt was lost.
	idleAfter = time.Hour
)

// stream names the standard output or the standard error of one attempt.
type stream struct {
	attempt siteapi.AttemptRef
	name    string
}

// LiveLogs keeps the last bytes of the logs of running attempts, in the leader's memory. The log that is stored at the
// end replaces them. It also knows which logs have a reader, because sites send only those.
type LiveLogs struct {
	hub   *watch.Hub
	now   func() time.Time
	grown *watch.Changes // by job

	// See Share.
	readAtLeader func(context.Context, LiveRead) (Tail, error)
	addAtLeader  func(context.Context, liveChunk) (siteapi.LiveLogAnswer, error)

	mu    sync.Mutex
	tails map[stream]*tail
}

// tail is the end of one stream.
type tail struct {
	site     string
	data     []byte    // at most maxLive
	end      int64     // offset in the stream of the end of data
	start    int64     // offset of the first byte that was received since the last gap
	lines    int64     // line feeds from start to data, which are not kept any more
	received bool      // the site has sent a chunk
	followed time.Time // until when the stream has a reader
	used     time.Time // when it was last read or written
}

// NewLiveLogs returns an empty LiveLogs.
func NewLiveLogs(hub *watch.Hub, now func() time.Time) *LiveLogs {
	return &LiveLogs{hub: hub, now: now, grown: watch.NewChanges(), tails: map[stream]*tail{}}
}

// tail returns the tail of a stream. A new one replaces those that are idle. The caller holds mu.
func (l *LiveLogs) tail(k stream, site string) *tail {
	now := l.now()
	t := l.tails[k]
	if t == nil {
		for other, idle := range l.tails {
			if now.Sub(idle.used) > idleAfter {
				l.drop(other)
			}
		}
		t = &tail{site: site}
		l.tails[k] = t
	}
	t.used = now
	return t
}

// follow marks a stream as being read, and wakes its site if it was not.
func (l *LiveLogs) follow(attempt siteapi.AttemptRef, name, site string) {
	l.mu.Lock()
	t := l.tail(stream{attempt, name}, site)
	begins := t.used.After(t.followed)
	t.followed = t.used.Add(followedFor)
	l.mu.Unlock()
	if begins {
		l.hub.Publish([]watch.Event{{Site: site}})
	}
}

// followed lists the attempts at a site whose logs have a reader.
func (l *LiveLogs) followed(site string) []siteapi.AttemptRef {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	seen := map[siteapi.AttemptRef]bool{}
	var refs []siteapi.AttemptRef
	for k, t := range l.tails {
		if t.site == site && now.Before(t.followed) && !seen[k.attempt] {
			seen[k.attempt] = true
			refs = append(refs, k.attempt)
		}
	}
	return refs
}

// add appends a chunk at offset. Bytes that were received before are skipped. After a gap, the tail begins anew.
func (l *LiveLogs) add(k stream, site string, offset int64, chunk []byte) siteapi.LiveLogAnswer {
	l.mu.Lock()
	t := l.tail(k, site)
	isFirst := !t.received
	t.received = true
	if isFirst && offset > 0 { // an earlier leader may have got the chunks before
		l.mu.Unlock()
		return siteapi.LiveLogAnswer{Next: siteapi.LiveLogAgain, Watching: true}
	}
	if offset > t.end {
		t.data, t.end, t.start, t.lines = nil, offset, offset, 0
	}
	if skip := t.end - offset; skip < int64(len(chunk)) {
		t.data = append(t.data, chunk[skip:]...)
		t.end += int64(len(chunk)) - skip
	}
	if excess := len(t.data) - maxLive; excess > 0 {
		t.lines += int64(bytes.Count(t.data[:excess], []byte("\n")))
		t.data = append([]byte(nil), t.data[excess:]...)
	}
	answer := siteapi.LiveLogAnswer{Next: t.end, Watching: t.used.Before(t.followed)}
	l.mu.Unlock()
	l.grown.Mark(k.attempt.Job)
	l.hub.Publish([]watch.Event{{Job: k.attempt.Job}})
	return answer
}

// LiveRead asks for a piece of a stream.
type LiveRead struct {
	Attempt siteapi.AttemptRef
	Name    string
	Site    string // which is asked to send the stream; empty if the attempt has ended
	Offset  int64
}

// Tail is what is kept of a stream, from an offset on.
type Tail struct {
	Data  []byte
	From  int64 // offset of Data: the one asked for, or First
	First int64 // offset of the first byte that is kept
	// Lines is the number of lines before First. They are counted from offset Start, where the site began to send.
	Lines, Start int64
}

func (l *LiveLogs) read(r LiveRead) Tail {
	if r.Site != "" {
		l.follow(r.Attempt, r.Name, r.Site)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tails[stream{r.Attempt, r.Name}]
	if t == nil {
		return Tail{From: r.Offset}
	}
	first := t.end - int64(len(t.data))
	from := max(r.Offset, first)
	return Tail{Data: bytes.Clone(t.data[min(from, t.end)-first:]), From: from, First: first, Lines: t.lines, Start: t.start}
}

// forget removes the streams of attempts that have ended at a site.
func (l *LiveLogs) forget(site string, ended []siteapi.AttemptRef) {
	if len(ended) > 0 {
		l.dropWhere(func(k stream, t *tail) bool { return t.site == site && slices.Contains(ended, k.attempt) })
	}
}

func (l *LiveLogs) dropWhere(match func(stream, *tail) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, t := range l.tails {
		if match(k, t) {
			l.drop(k)
		}
	}
}

// drop removes a stream. The caller holds mu.
func (l *LiveLogs) drop(k stream) {
	delete(l.tails, k)
	l.grown.Forget(k.attempt.Job)
}
