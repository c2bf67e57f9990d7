package stay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"consort/agent/client"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	recheckEvery = time.Hour
	// Results up to smallResult bytes have their own turns, so that they do not wait for the end of large ones.
	smallResult = 4 << 20
	smallSends  = 256
	largeSends  = 8
	// gatherTime is the pause before each request, so that many changes of the store need few requests.
	gatherTime = 200 * time.Millisecond
)

// Server lists the results of a store to the coordinators, and sends or deletes the results on their request.
type Server struct {
	Store  *Store
	Client *client.Client
	Push   func(context.Context, staging.Upload) ([]staging.ManifestFile, error)
	// HasAttempt reports whether an attempt is in the journal.
	HasAttempt func(siteapi.AttemptRef) bool
	Logger     *slog.Logger

	sending   sync.Map  // by siteapi.StayRef
	listedAll time.Time // when the whole list was last sent because it was due
}

// Run works until ctx ends. It sends no request while the site keeps no result, except the first one if isExpected says
// that the coordinators have records of some.
func (s *Server) Run(ctx context.Context, isExpected bool) {
	var sends sync.WaitGroup
	defer sends.Wait()
	small, large := make(chan struct{}, min(smallSends, transfer.OpenFiles()/2)), make(chan struct{}, largeSends)
	pause, rechecked := retry.Backoff{Max: 30 * time.Second}, time.Now()
	var last siteapi.StaysResponse

	for retry.Sleep(ctx, gatherTime) == nil {
		if time.Since(rechecked) > recheckEvery {
			for _, info := range s.Store.list() {
				s.Store.recheck(info.StayRef)
			}
			rechecked = time.Now()
		}
		if !isExpected && len(last.Check)+len(last.Changed) == 0 && s.Store.isEmpty() {
			s.Store.awaitChange(ctx)
			continue
		}

		answer, err := s.ask(ctx, s.nextRequest(&last))
		if answer != nil {
			isExpected, last = false, *answer
			for _, ref := range answer.Remove {
				err = errors.Join(err, s.Store.remove(ref))
			}
			for _, order := range answer.Send {
				turns := small
				if r := s.Store.get(order.StayRef); r != nil && r.bytes > smallResult {
					turns = large
				}
				if _, isSending := s.sending.LoadOrStore(order.StayRef, true); !isSending {
					sends.Go(func() { s.sendInTurn(ctx, order, turns) })
				}
			}
		}
		if err == nil {
			pause.Reset()
		} else if ctx.Err() == nil {
			last.Next = nil // the changes in the request are lost
			s.Logger.Warn("cannot maintain the results kept at the site; will try again", "error", err)
			_ = pause.Wait(ctx, client.RetryAfter(err))
		}
	}
}

// nextRequest lists the results that have changed since the last answer, or else all of them. A request that waits is
// given up at the next change, so only one whose answer is not needed may wait.
func (s *Server) nextRequest(last *siteapi.StaysResponse) (r siteapi.StaysRequest) {
	jobs := s.Store.takeNews()
	for _, job := range last.Changed {
		jobs[job] = true
	}
	for _, ref := range last.Check {
		jobs[ref.Job] = true
	}
	switch left := int((siteapi.MaxPollWait - time.Since(s.listedAll)) / time.Second); {
	case left <= 0 || len(jobs) > siteapi.MaxStays:
		r.Stays, s.listedAll = s.Store.list(), time.Now()
	case last.Next == nil:
		r.Stays, r.Wait = s.Store.list(), left
	case len(jobs) == 0:
		r.Since, r.Wait = last.Next, left
	default:
		r.Since, r.Jobs, r.Stays = last.Next, slices.Collect(maps.Keys(jobs)), s.Store.listOf(maps.Keys(jobs))
	}

	for i := range r.Stays {
		info := &r.Stays[i]
		_, info.Sending = s.sending.Load(info.StayRef)
		info.Open = s.HasAttempt(siteapi.AttemptRef{Job: info.Job, Epoch: info.Epoch})
	}
	isHere := func(ref siteapi.StayRef) bool { return s.Store.get(ref) != nil }
	r.Missing = slices.DeleteFunc(slices.Clone(last.Check), isHere)
	return r
}

// ask sends a request. There is no answer and no error if the store has changed while it waited.
func (s *Server) ask(ctx context.Context, r siteapi.StaysRequest) (*siteapi.StaysResponse, error) {
	if r.Wait == 0 {
		return s.Client.Stays(ctx, r)
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() {
		s.Store.awaitChange(ctx)
		cancel()
	})
	answer, err := s.Client.Stays(ctx, r)
	if err != nil && ctx.Err() != nil {
		return nil, nil
	}
	return answer, err
}

// sendInTurn sends a result until it has arrived, is not wanted any more, or proves to be damaged.
func (s *Server) sendInTurn(ctx context.Context, order siteapi.SendStay, turns chan struct{}) {
	defer s.sending.Delete(order.StayRef)
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return
	}

	up := &staging.Upload{Job: order.Job, Epoch: order.Upload}
	for pause := (retry.Backoff{Max: 2 * time.Minute}); ; {
		s.Store.recheck(order.StayRef)
		r := s.Store.get(order.StayRef)
		if r == nil || r.damaged {
			return
		}
		err := s.send(ctx, order.StayRef, r, up)
		if err == nil || client.IsStale(err) || ctx.Err() != nil {
			return
		}
		s.Logger.Warn("cannot upload a result kept at the site; will try again", "job", order.Job, "result", order.Output,
			"error", err)
		if client.IsAway(err) || errors.Is(err, staging.ErrMoved) {
			up.Node = ""
		}
		if pause.Wait(ctx, 0) != nil {
			return
		}
	}
}

// send tries once to push and seal the files of a result. It notes in up which coordinator has them.
func (s *Server) send(ctx context.Context, ref siteapi.StayRef, r *result, up *staging.Upload) error {
	as, dir := siteapi.AttemptRef{Job: up.Job, Epoch: up.Epoch}, s.Store.folderOf(ref)
	var files []siteapi.File
	up.Files = nil
	for _, sum := range slices.Sorted(maps.Keys(r.Sizes)) {
		files = append(files, siteapi.File{Path: sum, SHA256: sum, Size: r.Sizes[sum]})
		up.Files = append(up.Files, staging.File{Folder: dir, Local: filepath.Join(dir, sum), Remote: sum, Size: r.Sizes[sum]})
	}

	ctx, hide := s.Client.ShowTransfer(ctx, as, "sent", r.bytes)
	defer hide()
	up.Progress = transfer.MeterOf(ctx).Add
	there, err := s.Client.Offsets(ctx, as, up.Node, nil)
	if err != nil {
		return err
	}
	if there.Sealed { // the answer to the seal was lost
		up.Node = there.Node
	} else if err := s.push(ctx, ref, up); err != nil {
		return err
	}
	answer, err := s.Client.Seal(ctx, as, up.Node, files)
	if err == nil && len(answer.Bad) > 0 {
		err = fmt.Errorf("a file did not arrive intact (%s)", answer.Bad[0].Problem)
	}
	return err
}

func (s *Server) push(ctx context.Context, ref siteapi.StayRef, up *staging.Upload) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	up.Reached = func(node string) { up.Node = node }
	up.Offsets = s.Client.OffsetsForPush(siteapi.AttemptRef{Job: up.Job, Epoch: up.Epoch},
		func() string { return up.Node }, stop)
	pushed, err := s.Push(ctx, *up)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for _, f := range pushed {
		if f.SHA256 != f.Path {
			err = errors.Join(err, fmt.Errorf("the content of %s has changed", f.Path), s.Store.setAside(ref, f.Path))
		}
	}
	return err
}
