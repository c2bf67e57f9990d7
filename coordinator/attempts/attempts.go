// Package attempts does what sites ask for: it answers their polls, confirms leases, and takes reports, outputs and
// logs. One attempt is one try to run a job at one site.
//
// An attempt begins with Grant and ends with one of Commit, Fail, Close or Return. Between them the site lists it in
// each poll, and the answer is the difference to the state, so that a lost answer costs nothing. Only the job's
// current attempt can change the job.
//
// What users do with jobs is in package jobs; which site gets a job is decided by package scheduler.
package attempts

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/coordinator/sftpserver"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// State reads the replicated state.
type State interface {
	Nodes() (*state.Nodes, error)
	Accounts() *state.Accounts
	View(func(*state.View) error) error
	Active(id string) *state.ActiveJob
	OpenAttempts(site string) []state.OpenAttempt
	WaitChecked(context.Context) error
}

// Specs reads what a job was asked to do.
type Specs interface {
	Spec(v *state.View, id string) (*state.Spec, error)
	SecretValues(p *command.Parameter) ([]string, error)
}

// Files is the content store.
type Files interface {
	Put(ctx context.Context, r io.Reader, limit int64) (content.File, error)
	Open(sha256 string) (*content.Reader, error)
	Stat(sha256 string) (content.File, error)
	MakeSafe(ctx context.Context, files []content.File) error
	CheckRoom(size int64) error
	NewReservation(content.Kind) *filestore.Reservation
}

// Uploads are the files that sites push before they are sealed.
type Uploads interface {
	Offset(ctx context.Context, job string, epoch uint64, path string) (verified int64, prefixSHA256 string, err error)
	SealedFile(job string, epoch uint64, path string) (sftpserver.ManifestFile, bool, error)
	Sealed(job string, epoch uint64) (bool, error)
	Seal(ctx context.Context, job string, epoch uint64, files []sftpserver.ManifestFile) error
	SealInMemory(ctx context.Context, job string, epoch uint64, files []sftpserver.ManifestFile) error
	EmptyIfIdle(job string, epoch uint64) error
	KeepRoom(job string, epoch uint64) (release func())
	Discard(ctx context.Context, job string, epoch uint64) error
	DiscardExcept(ctx context.Context, keep func(job string, epoch uint64) bool) error
}

// Config is the configuration of a Service.
type Config struct {
	Log         command.Log
	Replica     *replica.Replica // polls and confirmations go to its leader
	Node        string           // id of this node
	PagesURL    func() string    // address of the web pages, without a trailing slash
	Port        *peer.Port       // calls about an upload go to the node that has its files
	State       State
	Specs       Specs
	Files       Files
	Uploads     Uploads
	Definitions *definitions.Service
	Guard       *auth.Guard
	Presence    *sites.Presence
	Live        *LiveLogs
	Progress    *Progress
	StayChanges *StayChanges
	Hub         *watch.Hub
	Logger      *slog.Logger
	// Now is the cluster's time on the leader.
	Now func() time.Time
	// WallClock is this node's wall clock.
	WallClock func() time.Time
	// SFTP gives the addresses that sites push to, as they are now.
	SFTP func() []siteapi.SFTP
	// MostMemory is shape.Needs.MostMemory for the sites that are online, with the coordinators' rules.
	MostMemory func(needs *shape.Needs, wanted int64) int64
	// HasOtherSite reports whether a job that has failed at a site would go to another one: now, or if it may
	// wait, after a pause of that site.
	HasOtherSite func(needs *shape.Needs, site string, mayWait bool) bool
	// ShouldMove reports whether the site of an attempt should return it, because another site can start the job.
	ShouldMove func(siteapi.AttemptRef) bool
	// LogKey makes the proofs that an attempt sent a log or an output; 32 bytes, the same on all nodes of a cluster.
	LogKey []byte

	SilenceLimits SilenceLimits // for jobs that their site must stop when it has no contact
	ConfirmWithin time.Duration // a lease that is not confirmed by then is taken back; default 1 min
	Overrun       time.Duration // how late a site may stop a job that is over its run limit; default 5 min

	// Needed returns what the rows of sweeps will use when they get their jobs. Default: nothing.
	Needed    func() (state.Needed, error)
	Questions *sites.Questions

	JobQuestions *sites.JobQuestions
	Snapshots    sftpserver.Leases // for the files of running jobs
}

// Service is safe for concurrent use.
type Service struct {
	folders  folderMembers
	sent     sentInputs
	arrivals sync.Map // *arrivals by owner

	cfg     Config
	poll    func(context.Context, sitePoll) (*siteapi.PollResponse, error)
	confirm func(context.Context, confirmation) (*siteapi.ConfirmResponse, error)
	offsets uploadCall[siteapi.OffsetRequest, siteapi.OffsetResponse]
	seal    uploadCall[siteapi.SealRequest, siteapi.SealResponse]

	mu          sync.Mutex
	unconfirmed map[siteapi.AttemptRef]*unconfirmed // leases that this leader granted

	uploadsChecked atomic.Pointer[time.Time] // when UploadLease last knew that the state was current
}

// New returns a Service.
func New(cfg Config) *Service {
	if cfg.ConfirmWithin == 0 {
		cfg.ConfirmWithin = time.Minute
	}
	if cfg.Overrun == 0 {
		cfg.Overrun = 5 * time.Minute
	}
	cfg.SilenceLimits = cfg.SilenceLimits.WithDefaults()
	s := &Service{cfg: cfg, unconfirmed: map[siteapi.AttemptRef]*unconfirmed{}}
	s.poll = replica.AtLeader(cfg.Replica, "attempts/poll", s.pollAsLeader)
	s.confirm = replica.AtLeader(cfg.Replica, "attempts/confirm", s.confirmAsLeader)
	s.offsets = newUploadCall(&s.cfg, "consort-offsets/1", s.offsetsHere)
	s.seal = newUploadCall(&s.cfg, "consort-seal/1", s.sealHere)
	return s
}

// BeginTerm is called when this node becomes the leader. Leases of earlier leaders count as confirmed.
func (s *Service) BeginTerm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.unconfirmed)
}

// EndTerm is called when this node does not lead any more. The next leader gets the live logs from the sites again.
func (s *Service) EndTerm() { s.cfg.Live.dropWhere(func(stream, *tail) bool { return true }) }

// Attempt names an attempt and the site that sends the request.
type Attempt struct {
	Site  string
	Job   string
	Epoch uint64
}

// openAttempt reads an attempt and its job. It fails with command.ErrStale if the attempt is not the job's current
// one, has ended, or belongs to another site. That is one error, so that a site learns nothing about others' jobs.
func (s *Service) openAttempt(ctx context.Context, a Attempt) (*state.Job, *state.Attempt, error) {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return nil, nil, err
	}
	return s.openAttemptLocal(a)
}

func (s *Service) openAttemptLocal(a Attempt) (*state.Job, *state.Attempt, error) {
	var job *state.Job
	var attempt *state.Attempt
	err := s.viewLocal(func(v *state.View) (err error) {
		if job, err = v.Job(a.Job); err != nil {
			return err
		}
		attempt, err = v.Attempt(a.Job, a.Epoch)
		return err
	})
	if errors.Is(err, command.ErrNotFound) {
		return nil, nil, command.ErrStale
	}
	if err != nil {
		return nil, nil, err
	}
	if attempt.Site != a.Site || job.Epoch != a.Epoch || !job.AttemptOpen && !state.CanResume(job, attempt) {
		return nil, nil, command.ErrStale
	}
	return job, attempt, nil
}

// read runs fn in one read transaction that contains every change acknowledged so far.
func (s *Service) read(ctx context.Context, fn func(*state.View) error) error {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return err
	}
	return s.viewLocal(fn)
}

// viewLocal runs fn in one read transaction that contains what this node has applied.
func (s *Service) viewLocal(fn func(*state.View) error) error {
	err := s.cfg.State.View(fn)
	if errors.Is(err, state.ErrNotFound) {
		return command.ErrNotFound
	}
	return err
}

// propose proposes a command about an attempt for its site, and returns the job's phase.
func (s *Service) propose(ctx context.Context, a Attempt, body proto.Message) (siteapi.Answer, error) {
	if err := s.removeKeys(ctx, a.Job, body); err != nil {
		return siteapi.Answer{}, err
	}
	result, err := command.Do(ctx, s.cfg.Log, command.New(command.PrincipalSite+a.Site, body))
	if errors.Is(err, command.ErrNotFound) || ids.IsPersonal(a.Site) && errors.Is(err, command.ErrStale) {
		err = command.ErrStale // as in openAttempt
	}
	if err != nil {
		return siteapi.Answer{}, err
	}
	return siteapi.Answer{Phase: result.Phase, Cancel: uws.Phase(result.Phase) == uws.Aborted}, nil
}

// UploadLease returns what a site may push for an attempt. It makes Service the Leases of the SFTP server.
//
// That asks for each file, so a yes may come from a state that is a second old. Files of an attempt that has ended
// meanwhile do no harm, because its commit is refused.
func (s *Service) UploadLease(ctx context.Context, site, job string, epoch uint64) (sftpserver.Lease, error) {
	if epoch >= command.FirstSnapshotUpload {
		return s.cfg.Snapshots.UploadLease(ctx, site, job, epoch)
	}
	lease := sftpserver.Lease{Job: job, Epoch: epoch, MaxFiles: MaxFiles, MaxBytes: MaxBytes, MaxFileBytes: MaxBytes}
	if isStayUpload(epoch) {
		_, err := s.wantedStay(ctx, Attempt{site, job, epoch})
		if errors.Is(err, command.ErrStale) {
			err = sftpserver.ErrNoLease
		}
		return lease, err
	}
	j, _, err := s.openAttemptLocal(Attempt{site, job, epoch})
	if at := s.uploadsChecked.Load(); err != nil || at == nil || time.Since(*at) > time.Second {
		begun := time.Now()
		if j, _, err = s.openAttempt(ctx, Attempt{site, job, epoch}); err == nil {
			s.uploadsChecked.Store(&begun)
		}
	}
	if errors.Is(err, command.ErrStale) || err == nil && (j.Deleted || uws.Phase(j.Phase) == uws.Archived) {
		return sftpserver.Lease{}, sftpserver.ErrNoLease
	}
	if err != nil {
		return sftpserver.Lease{}, err
	}
	if r := s.arrivalsOf(site, j); r != nil {
		lease.Count = func(bytes int64) error { return r.setFiles(Attempt{site, job, epoch}, bytes) }
	}
	return lease, nil
}
