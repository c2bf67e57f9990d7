package running

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const (
	// keptFor is how long a snapshot, or its transfer, outlives the last request for it.
	keptFor = time.Minute
	// reusedFor limits how long a file with the same size and time counts as unchanged. Writes to a memory map can leave
	// the time alone.
	reusedFor = 5 * time.Minute
	// collectWithin is how long a finished transfer waits for the client that was told to ask again.
	collectWithin = 15 * time.Second

	arrivalWait     = 10 * time.Second
	longestTransfer = time.Hour
	maxQuestions    = 4 // of one transfer, whose file can outgrow its allowance
)

// Snapshot is a copy of a running job's file on the disk of one node.
type Snapshot struct {
	siteapi.WrittenFile
	siteapi.SentSnapshot
	Job    string
	Upload uint64
}

// wish asks the leader for a snapshot.
type wish struct {
	Request request
	Listed  siteapi.WrittenFile // without a time, the site is asked about the file first
	SHA256  string              // only for Find
}

// transfer is a snapshot that a site is sending or has sent. Service.mu guards what changes.
type transfer struct {
	request  request
	maxBytes int64       // that the site may send
	wanted   time.Time   // of the last request
	giveUp   *time.Timer // ends the transfer
	done     chan struct{}

	ended       time.Time
	snapshot    Snapshot
	err         error
	isCollected bool
}

// Take returns a current snapshot of a file, or ErrOnItsWay if the caller should ask again. Only the file's path is
// required. With an entry of Files, an earlier snapshot of the same size and time is good enough.
func (s *Service) Take(ctx context.Context, p auth.Principal, j *jobs.Job, file userapi.RunningFile) (Snapshot, error) {
	if file.Path == "" {
		return Snapshot{}, fmt.Errorf("%w: the path of the file is missing", command.ErrInvalid)
	}
	r, err := s.newRequest(p, j, siteapi.AboutSnapshot, file.Path)
	if err != nil {
		return Snapshot{}, err
	}
	return s.take(ctx, wish{Request: r, Listed: siteapi.WrittenFile(file)})
}

// Find returns a snapshot that Take has just returned, even if the file has changed or the job has ended since.
func (s *Service) Find(ctx context.Context, j *jobs.Job, sha256 string) (Snapshot, error) {
	if !ids.ValidSHA256(sha256) {
		return Snapshot{}, errExpired
	}
	q := siteapi.JobQuestion{Attempt: siteapi.AttemptRef{Job: j.Id}, WithoutStaying: !j.AllowsTransfers()}
	snapshot, err := s.find(ctx, wish{Request: request{Question: q}, SHA256: sha256})
	if err == nil && j.HidesRunningFile(snapshot.Path) {
		return Snapshot{}, errExpired
	}
	return snapshot, err
}

var errPrivate = refuse(ErrNoFile, "hidden files are not shared with you")

var errExpired = refuse(ErrNoFile, "this snapshot has expired; load the job's page again")

func (s *Service) findAsLeader(_ context.Context, w wish) (Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetUnwanted()

	q := w.Request.Question
	for _, t := range s.transfers {
		isSame := t.snapshot.Job == q.Attempt.Job && t.snapshot.SHA256 == w.SHA256
		if isSame && t.request.Question.WithoutStaying == q.WithoutStaying {
			return t.snapshot, nil
		}
	}
	return Snapshot{}, errExpired
}

// forgetUnwanted lets the nodes delete the snapshots that nobody asks for. The caller holds mu.
func (s *Service) forgetUnwanted() {
	maps.DeleteFunc(s.transfers, func(_ uint64, t *transfer) bool { return time.Since(t.wanted) > keptFor })
}

func (s *Service) takeAsLeader(ctx context.Context, w wish) (Snapshot, error) {
	if snapshot, isKept := s.unchanged(w.Request.Question, w.Listed); isKept {
		return snapshot, nil
	}
	leave, err := s.budgetOf(w.Request.Account).enter(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	defer leave()

	t, err := s.joinOrBegin(ctx, w)
	if err != nil {
		return Snapshot{}, err
	}
	select {
	case <-t.done:
	case <-ctx.Done():
		return Snapshot{}, ctx.Err()
	case <-time.After(arrivalWait):
		return Snapshot{}, refuse(ErrOnItsWay, "the site %s is sending the snapshot; try again later", w.Request.Site)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	t.isCollected = true
	return t.snapshot, t.err
}

// unchanged returns an earlier snapshot that is still current.
func (s *Service) unchanged(q siteapi.JobQuestion, now siteapi.WrittenFile) (_ Snapshot, isKept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetUnwanted()

	for upload, t := range s.transfers {
		old := t.snapshot
		isUsable := old.Upload == upload && !old.Changed && time.Since(t.ended) < reusedFor
		isSame := old.Size == now.Size && old.Modified.Equal(now.Modified) && !now.Modified.IsZero()
		if t.request.Question == q && isUsable && isSame {
			t.wanted = time.Now()
			return old, true
		}
	}
	return Snapshot{}, false
}

// joinOrBegin returns the transfer for which an earlier request of the account has waited, or a new one.
func (s *Service) joinOrBegin(ctx context.Context, w wish) (*transfer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	underWay := 0
	kept := 0
	for _, t := range s.transfers {
		isAwaited := t.ended.IsZero() || !t.isCollected && time.Since(t.ended) < collectWithin
		if t.request == w.Request && isAwaited {
			t.wanted = time.Now()
			t.giveUp.Reset(keptFor)
			return t, nil
		}
		if t.request.Account != w.Request.Account {
			continue
		}
		kept++
		if t.ended.IsZero() {
			underWay++
		}
	}
	if kept >= keptSnapshots {
		return nil, refuse(ErrTooOften, "you can request %d snapshots per minute; try again in a minute", keptSnapshots)
	}
	if underWay >= transfersAtOnce {
		return nil, refuse(ErrTooOften, "%d of your snapshots are still being transferred; try again when one has "+
			"arrived", underWay)
	}

	ctx, cancel := s.cfg.Hub.UntilClosed(context.WithoutCancel(ctx))
	t := &transfer{request: w.Request, wanted: time.Now(), giveUp: time.AfterFunc(keptFor, cancel), done: make(chan struct{})}
	upload := command.FirstSnapshotUpload + rand.Uint64N(command.FirstSnapshotUpload)
	s.transfers[upload] = t
	go func() {
		defer cancel()
		snapshot, err := s.fetch(ctx, t, upload, w.Listed)
		s.finish(t, snapshot, err)
	}()
	return t, nil
}

func (s *Service) finish(t *transfer, snapshot Snapshot, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.snapshot = snapshot
	t.err = err
	t.maxBytes = 0
	t.ended = time.Now()
	close(t.done)
}

// fetch learns the size of a file, and has the site send the file if the limits allow that.
func (s *Service) fetch(ctx context.Context, t *transfer, upload uint64, file siteapi.WrittenFile) (Snapshot, error) {
	r := t.request
	for range maxQuestions {
		if !file.Modified.IsZero() {
			if err := s.allow(t, file); err != nil {
				return Snapshot{}, err
			}
			r.Question.Upload = upload
			r.Question.MaxBytes = t.maxBytes
		}

		answer, err := s.askSite(ctx, r, longestTransfer)
		if err != nil {
			return Snapshot{}, err
		}
		if len(answer.Files) != 1 {
			return Snapshot{}, refuse(ErrNoFile, "the job has not written a file %q that would become a result", r.Question.Path)
		}
		file = answer.Files[0]
		file.Path = r.Question.Path

		if sent := answer.Snapshot; sent != nil {
			if !ids.ValidSHA256(sent.SHA256) || file.Size < 0 || file.Size > t.maxBytes {
				return Snapshot{}, refuse(ErrUnavailable, "the site %s sent a malformed response", r.Site)
			}
			return Snapshot{WrittenFile: file, SentSnapshot: *sent, Job: r.Question.Attempt.Job, Upload: upload}, nil
		}
	}
	return Snapshot{}, refuse(ErrUnavailable, "%q is growing too fast for a snapshot; try again later", r.Question.Path)
}

// allow raises the bytes that the site may send to the size of a file, with room for its growth.
func (s *Service) allow(t *transfer, file siteapi.WrittenFile) error {
	const leastGrowth = 64 << 10
	if file.Size > siteapi.MaxSnapshot {
		return refuse(ErrTooLarge, "%q has %d bytes, but the limit for a snapshot is %s; you can download the "+
			"file with the job's results",
			file.Path, file.Size, config.Size(siteapi.MaxSnapshot).Text())
	}
	size := max(file.Size, t.maxBytes)
	allowed := min(size+size/4+leastGrowth, siteapi.MaxSnapshot)
	if err := s.budgetOf(t.request.Account).spend(allowed - t.maxBytes); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	t.maxBytes = allowed
	return nil
}
