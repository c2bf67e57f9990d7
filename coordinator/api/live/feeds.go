package live

import (
	"cmp"
	"context"
	"sync"
	"time"

	"consort/coordinator/watch"
	"consort/shared/meter"
	"consort/shared/retry"
)

// Source makes the parts of a page.
type Source struct {
	// Key names the page and its options. For one user, sources with equal keys share a feed.
	Key string
	// Topics are the events after which the parts can differ.
	Topics []watch.Topic
	// Parts returns the current parts. It must not use the request, which may have ended.
	Parts func(context.Context) ([]Part, error)
	// Refresh is how often the parts are made without an event, because time changes them; 0: every 30 s.
	Refresh time.Duration
}

const (
	// minPause is the shortest time between two updates of a page.
	minPause = 500 * time.Millisecond
	// PauseFactor limits the load: after making the parts, a feed pauses this many times as long as that took, at most
	// maxPause.
	PauseFactor    = 20
	maxPause       = 5 * time.Second
	defaultRefresh = 30 * time.Second
)

// Feeds has the feeds of all open pages. It is safe for concurrent use.
type Feeds struct {
	hub    *watch.Hub
	quorum func() error

	mu     sync.Mutex
	byKey  map[string]*feed
	byUser map[string]int
}

// New returns the feeds of a node. quorum returns an error while the node has no leader, and does not wait.
func New(hub *watch.Hub, quorum func() error) *Feeds {
	return &Feeds{hub: hub, quorum: quorum, byKey: map[string]*feed{}, byUser: map[string]int{}}
}

// feed makes the parts of a source again and again, for all pages that show them.
type feed struct {
	users int // guarded by Feeds.mu
	stop  context.CancelFunc

	mu      sync.Mutex
	changed chan struct{} // closed with the next version
	version int
	parts   []Part
	diff    []byte // from the version before
	err     error  // ends the feed
}

// join returns the feed of a source. The first page that follows the source starts it.
func (f *Feeds) join(ctx context.Context, s Source) *feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	found := f.byKey[s.Key]
	if found == nil {
		found = &feed{changed: make(chan struct{})}
		ctx, found.stop = context.WithCancel(context.WithoutCancel(ctx))
		f.byKey[s.Key] = found
		go found.run(ctx, f.hub, s)
	}
	found.users++
	return found
}

// leave ends the use of a feed. The last user stops it.
func (f *Feeds) leave(key string, used *feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if used.users--; used.users > 0 {
		return
	}
	used.stop()
	if f.byKey[key] == used {
		delete(f.byKey, key)
	}
}

// run makes the parts after each event until ctx ends, the hub is closed or the parts cannot be made.
func (d *feed) run(ctx context.Context, hub *watch.Hub, s Source) {
	sub := hub.Subscribe(s.Topics...)
	defer sub.Close()
	refresh := time.NewTicker(cmp.Or(s.Refresh, defaultRefresh))
	defer refresh.Stop()

	for {
		begun := time.Now()
		round, done := meter.Renew(ctx)
		parts, err := s.Parts(round)
		done()
		removeCounts(parts)
		if sub.Closed() {
			err = context.Canceled
		}
		d.publish(parts, err)
		if err != nil || retry.Sleep(ctx, min(max(minPause, PauseFactor*time.Since(begun)), maxPause)) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-sub.C():
		case <-refresh.C:
		}
	}
}

// publish stores new parts and wakes the pages, unless nothing has changed.
func (d *feed) publish(parts []Part, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	diff := encodeChanges(d.parts, parts)
	if diff == nil && err == nil && d.version > 0 {
		return
	}
	d.version++
	d.parts, d.diff, d.err = parts, diff, err
	close(d.changed)
	d.changed = make(chan struct{})
}

// next returns the event data that update a page from version to newest. data is nil if the page is up to date. changed
// is closed when there is a newer version. Version 0 is a new page: it is up to date if fingerprint is that of the
// current parts.
func (d *feed) next(version int, fingerprint string) (data []byte, newest int, changed <-chan struct{}, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.err != nil:
		return nil, version, nil, d.err
	case version == d.version:
		return nil, version, d.changed, nil
	case version == 0 && Fingerprint(d.parts) == fingerprint:
		return nil, d.version, d.changed, nil
	case version > 0 && version == d.version-1:
		return d.diff, d.version, d.changed, nil
	}
	return encodeChanges(nil, d.parts), d.version, d.changed, nil
}
