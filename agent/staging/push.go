package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"consort/shared/retry"
	"consort/shared/room"
	"consort/shared/siteapi"
)

const (
	// A push within both limits takes the express lane.
	expressBytes = 1 << 20
	expressFiles = 32

	// A file counts once more for each bytesPerHandle, up to largeFile. So a push opens many small files, but too few
	// large ones to leave other pushes without a handle.
	bytesPerHandle = 64 << 10
	// parallelReads is how many files of several packets a push reads at a time. They are sent again after an interruption.
	parallelReads = 3
)

// push is one call of Push. It can use several links, one after the other.
type push struct {
	Upload
	u       *Uploader
	states  []fileState
	acked   atomic.Int64 // writes and files, to detect whether a link made progress
	observe retry.Observer

	// Of the current try.
	link         *link
	road         *road
	reads, front *semaphore.Weighted
}

// fileState is what a push knows about a file from one try to the next.
type fileState struct {
	done    *ManifestFile // nil: it is not sent yet
	arrived mark          // what the coordinator has without a gap
}

func (p *push) manifest() []ManifestFile {
	m := make([]ManifestFile, len(p.states))
	for i, state := range p.states {
		m[i] = *state.done
	}
	return m
}

func (p *push) remote(rel string) string { return fmt.Sprintf("/%s/%d/%s", p.Job, p.Epoch, rel) }

// countAccepted notes that the coordinator has acknowledged new data.
func (p *push) countAccepted() {
	p.acked.Add(1)
	p.observe(nil)
	if p.Accepted != nil {
		p.Accepted()
	}
}

func (p *push) setArrived(state *fileState, m mark) {
	if p.Progress != nil && m.n != state.arrived.n {
		p.Progress(m.n - state.arrived.n)
	}
	state.arrived = m
}

// sendRest sends the remaining files over one link.
func (p *push) sendRest(ctx context.Context) error {
	var left []int
	var bytes int64
	for i, f := range p.Files {
		if p.states[i].done == nil {
			left, bytes = append(left, i), bytes+f.Size
		}
	}
	if len(left) == 0 {
		return nil
	}

	l, err := p.u.join(ctx, p.observe)
	if err != nil {
		return err
	}
	// SFTP requests cannot be cancelled. They end with the link, unless other pushes need it.
	isUncancelled := context.AfterFunc(ctx, func() { p.u.leave(l, false) })
	p.link, p.road, p.reads, p.front = l, l.bulk, semaphore.NewWeighted(parallelReads), semaphore.NewWeighted(1)
	if bytes <= expressBytes && len(left) <= expressFiles {
		p.road = l.express
	}
	p.road.wanted.Add(bytes)
	defer p.road.wanted.Add(-bytes)

	err = p.sendFiles(ctx, left)
	isSameEverywhere := errors.Is(err, ErrOverLimit) || errors.Is(err, ErrNoRoom) && !errors.Is(err, ErrElsewhere)
	if errors.Is(err, ErrRefused) && !isSameEverywhere {
		p.u.avoid(l)
	}
	if isUncancelled() {
		if err != nil && !isFinal(err) && !errors.Is(err, errNoOffset) {
			l.close()
		}
		p.u.leave(l, true)
	}
	return err
}

func (p *push) sendFiles(ctx context.Context, indices []int) error {
	if err := p.checkNode(); err != nil {
		return err
	}
	if err := p.reserveRoom(); err != nil {
		return err
	}
	p.u.widen(p.link)
	if err := p.makeDirs(ctx, indices); err != nil {
		return err
	}

	g, gctx := errgroup.WithContext(ctx)
	own := semaphore.NewWeighted(p.road.maxFiles)
	for _, i := range indices {
		f, handles := p.Files[i], int64(1)
		if f.Size >= largeFile {
			handles = lanesPerSession
		}
		weight := min(1+min(f.Size, largeFile)/bytesPerHandle, p.road.maxFiles)
		if own.Acquire(gctx, weight) != nil || p.road.files.Acquire(gctx, handles) != nil {
			break
		}
		g.Go(func() error {
			defer own.Release(weight)
			defer p.road.files.Release(handles)
			return p.send(gctx, f, &p.states[i])
		})
	}
	return cmp.Or(g.Wait(), ctx.Err())
}

// reserveRoom has the coordinator reserve room for all files of the attempt, unless they are small.
func (p *push) reserveRoom() error {
	total := p.Others
	for _, f := range p.Files {
		total += room.OnDisk(f.Size)
	}
	if total <= siteapi.SmallResult {
		return nil
	}
	return fromServer(p.road.nextLane().Truncate(path.Clean(p.remote("")), total))
}

// checkNode makes sure that all files go to one coordinator, which seals them together.
func (p *push) checkNode() error {
	switch node := p.link.node; {
	case node != "" && node == p.Avoid:
		p.u.avoid(p.link)
		return ErrMoved
	case p.Node == node:
	case p.Node != "":
		return ErrMoved
	default:
		if p.Node = node; p.Reached != nil {
			p.Reached(node)
		}
	}
	return nil
}

// makeDirs creates the directories of the files, all of one depth at once. They may exist already.
func (p *push) makeDirs(ctx context.Context, indices []int) error {
	seen, byDepth := map[string]bool{}, map[int][]string{}
	for _, i := range indices {
		for d := path.Dir(p.Files[i].Remote); d != "." && d != "/" && !seen[d]; d = path.Dir(d) {
			depth := strings.Count(d, "/")
			seen[d], byDepth[depth] = true, append(byDepth[depth], d)
		}
	}
	for depth := range len(byDepth) {
		g, gctx := errgroup.WithContext(ctx)
		g.SetLimit(maxHandles)
		for _, d := range byDepth[depth] {
			if gctx.Err() == nil {
				g.Go(func() error { return p.makeDir(d) })
			}
		}
		if err := cmp.Or(g.Wait(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func (p *push) makeDir(d string) error {
	lane := p.road.nextLane()
	err := lane.Mkdir(p.remote(d))
	if err == nil {
		return nil
	}
	info, statErr := lane.Stat(p.remote(d))
	if statErr == nil && info.IsDir() {
		return nil
	}
	if statErr != nil && !isFinal(fromServer(statErr)) { // the directory may be that of an earlier try
		err = statErr
	}
	return fmt.Errorf("create directory %q: %w", d, fromServer(err))
}
