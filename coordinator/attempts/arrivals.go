package attempts

import (
	"cmp"
	"fmt"
	"io"
	"sync"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/sftpserver"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/ids"
)

// arrivals counts for the quota what the personal sites of one owner are sending to this node. The state counts it from
// the end of its attempt on. A nil value accepts everything.
type arrivals struct {
	service *Service
	owner   string

	mu       sync.Mutex
	attempts map[Attempt]arrived
	sum      int64
	stored   *state.Usage
	read     time.Time // when stored was read
}

// arrived are the bytes of an attempt: its outputs, and its logs and lists.
type arrived struct {
	files, others int64
	sealed        int64     // of the files; these are in the store
	ended         time.Time // from then on, others is what the store has and the job does not keep
}

// usualLoose is what each attempt leaves in bytes, as the list of its outputs. It is not remembered.
const usualLoose = 4 << 10

// looseLife is how long the store keeps a file that nothing refers to: twice housekeeping.DefaultFileGrace.
const looseLife = 2 * time.Hour

// arrivalsOf returns nil for a shared site, and for an owner without a limit.
func (s *Service) arrivalsOf(site string, j *state.Job) *arrivals {
	if !ids.IsPersonal(site) {
		return nil
	}
	if _, limit := s.cfg.State.Accounts().Limits(j.Owner); limit == 0 {
		return nil
	}
	r, _ := s.arrivals.LoadOrStore(j.Owner, &arrivals{service: s, owner: j.Owner, attempts: map[Attempt]arrived{}})
	return r.(*arrivals)
}

// setFiles counts the size of all outputs of an attempt. They leave some room, so that its logs can say what happened.
func (r *arrivals) setFiles(a Attempt, bytes int64) error {
	const forLogs = 1 << 20
	return r.count(a, min(forLogs, bytes/100), func(has *arrived) { has.files = max(has.files, bytes) })
}

func (r *arrivals) add(a Attempt, bytes int) error {
	return r.count(a, 0, func(has *arrived) { has.others += int64(bytes) })
}

func (s *Service) countSealed(a Attempt, files []sftpserver.ManifestFile) {
	if !ids.IsPersonal(a.Site) {
		return
	}
	var bytes int64
	for _, f := range files {
		bytes += f.Size
	}
	if j, _, err := s.openAttemptLocal(a); err == nil { // count refuses only what grows
		_ = s.arrivalsOf(a.Site, j).count(a, 0, func(has *arrived) { has.sealed = min(has.files, max(has.sealed, bytes)) })
	}
}

func (r *arrivals) count(a Attempt, spare int64, change func(*arrived)) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var now arrived
	sum := func() int64 {
		now = r.attempts[a]
		change(&now)
		return r.sum + now.files + now.others - r.attempts[a].files - r.attempts[a].others
	}
	_, limit := r.service.cfg.State.Accounts().Limits(r.owner)
	isOver := func() bool { return limit > 0 && sum() > r.sum && r.stored.GetBytes()+sum()+spare > limit }
	if isOver() || time.Since(r.read) > time.Second {
		if err := r.refresh(); err != nil {
			return err
		}
	}
	if isOver() {
		return fmt.Errorf("%w: with these results, your files would exceed your storage limit of %s; delete old "+
			"jobs, or leave the outputs at the site with consort run -d SITE:/path", command.ErrOverLimit, config.Size(limit).Decimal())
	}
	r.sum = sum()
	r.attempts[a] = now
	return nil
}

// refresh replaces the attempts that have ended by what the state counts. The caller holds mu.
func (r *arrivals) refresh() error {
	return r.service.cfg.State.View(func(v *state.View) (err error) {
		for a, has := range r.attempts {
			j, _ := v.Job(a.Job)
			attempt, err := v.Attempt(a.Job, a.Epoch)
			isGone := j == nil || err != nil
			if !isGone && (attempt.ClosedUs == 0 || state.CanResume(j, attempt)) {
				continue
			}
			r.sum -= has.files + has.others
			delete(r.attempts, a)
			if !isGone && has.ended.IsZero() {
				has = arrived{others: has.others + has.sealed - keptBytes(j, attempt), ended: time.Now()}
			}
			if !isGone && !j.Deleted && has.others > usualLoose && time.Since(has.ended) < looseLife {
				r.sum, r.attempts[a] = r.sum+has.files+has.others, has
			}
		}
		r.read = time.Now()
		r.stored, err = v.Usage(r.owner)
		return err
	})
}

// keptBytes returns what the state counts of an attempt that has ended.
func keptBytes(j *state.Job, a *state.Attempt) (bytes int64) {
	sizes := map[string]int64{}
	for _, l := range a.GetFacts().GetLogs() {
		bytes, sizes[l.Sha256] = bytes+l.Size-sizes[l.Sha256], l.Size
	}
	bytes += a.GetFacts().GetFiles().GetHome().GetSize()
	if a.State != state.AttemptReturned {
		bytes += j.ResultBytes + j.Checkpoint.GetSize()
	}
	return bytes
}

// countedLog counts a log while it arrives.
type countedLog struct {
	io.Reader
	arrivals *arrivals
	attempt  Attempt
}

func (l countedLog) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	return n, cmp.Or(l.arrivals.add(l.attempt, n), err)
}
