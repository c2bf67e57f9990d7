// Package running shows users the files, memory and CPU use of their running jobs. It asks the job's site on demand, and
// writes nothing to the Raft log. DESIGN.md follows a snapshot from the request to the download.
package running

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"sync"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/coordinator/sftpserver"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/filelist"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// These errors keep their identity between nodes. Users read the text that refuse gives them.
var (
	ErrUnavailable = peer.NewError("running-unavailable", "the job cannot be watched")
	ErrNoFile      = peer.NewError("running-no-file", "the job has not written that file")
	ErrTooLarge    = peer.NewError("running-too-large", "the file is too large for a snapshot")
	ErrTooOften    = peer.NewError("running-too-often", "too many requests")
	ErrUsedUp      = peer.NewError("running-used-up", "too many bytes")
	ErrOnItsWay    = peer.NewError("running-on-its-way", "the snapshot is on its way")
)

func refuse(kind *peer.Error, format string, args ...any) error {
	return peer.NewError(kind.Code, fmt.Sprintf(format, args...))
}

// answerWithin is less than the patience of clients and proxies.
const answerWithin = 25 * time.Second

// Config is the configuration of a Service. All fields are required.
type Config struct {
	Node      string // id of this node
	State     *state.Store
	Jobs      *jobs.Service
	Presence  *sites.Presence
	Questions *sites.JobQuestions
	Uploads   *sftpserver.Uploads
	Replica   *replica.Replica
	Port      *peer.Port
	Hub       *watch.Hub
	Logger    *slog.Logger
}

// Service is safe for concurrent use. Callers have checked that the user may read the job.
type Service struct {
	cfg   Config
	ask   func(context.Context, request) (siteapi.JobAnswer, error)
	take  func(context.Context, wish) (Snapshot, error)
	find  func(context.Context, wish) (Snapshot, error)
	grant func(context.Context, uint64) (grant, error)
	drop  func(context.Context, uint64) (struct{}, error)

	leased chan struct{} // wakes Run

	// Only the leader uses these.
	mu        sync.Mutex
	transfers map[uint64]*transfer // by upload
	budgets   map[string]*budget   // by account
}

// New returns a Service, which answers the other nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, transfers: map[uint64]*transfer{}, budgets: map[string]*budget{}}
	s.leased = make(chan struct{}, 1)
	s.ask = replica.AtLeader(cfg.Replica, "running/ask", s.askAsLeader)
	s.take = replica.AtLeader(cfg.Replica, "running/take", s.takeAsLeader)
	s.find = replica.AtLeader(cfg.Replica, "running/find", s.findAsLeader)
	s.grant = replica.AtLeader(cfg.Replica, "running/grant", s.grantAsLeader)
	s.drop = replica.AtLeader(cfg.Replica, "running/drop", s.dropAsLeader)
	cfg.Port.HandleStreams(relayProtocol, s.serveRelay)
	return s
}

// request is a user's question on its way to the leader.
type request struct {
	Account  string // whose limits count
	Site     string
	Question siteapi.JobQuestion
}

// IsRunning reports whether a site has started the code of a job, and still has its files.
func IsRunning(j *jobs.Job) bool {
	phase := uws.Phase(j.Phase)
	return j.AttemptOpen && (phase == uws.Executing || phase == uws.Suspended)
}

func (s *Service) newRequest(p auth.Principal, j *jobs.Job, about, file string) (request, error) {
	if err := s.checkJob(p, j, about); err != nil {
		return request{}, err
	}
	if len(file) > filelist.MaxPath {
		return request{}, fmt.Errorf("%w: a path has at most %d bytes", command.ErrInvalid, filelist.MaxPath)
	}
	if file != "" {
		file = path.Clean(strings.Clone(file))
	}
	if about == siteapi.AboutSnapshot && j.HidesRunningFile(file) {
		return request{}, errPrivate
	}

	account := p.Owner()
	if account == "" {
		account = "visitors of " + j.Owner
	}
	return request{Account: account, Site: j.Attempt.GetSite(), Question: siteapi.JobQuestion{
		Attempt: siteapi.AttemptRef{Job: j.Id, Epoch: j.Epoch}, About: about, Path: file,
		WithoutStaying: !j.AllowsTransfers(),
	}}, nil
}

func (s *Service) checkJob(p auth.Principal, j *jobs.Job, about string) error {
	switch {
	case uws.Phase(j.Phase).Final():
		return refuse(ErrUnavailable, "the job has ended; download its files with: consort job results get %s", j.Id)
	case !IsRunning(j):
		return refuse(ErrUnavailable, "the job is not running at the moment: it is %s", j.Phase)
	case about == siteapi.AboutUse || j.Definition == nil:
		return nil
	case j.HidesRunningFiles():
		return refuse(ErrUnavailable, "the job has secrets, so its files are shared with you only after it has ended")
	}

	where := "at the site " + j.Attempt.GetSite()
	if directory := s.cfg.Jobs.Directory(p, j, j.Attempt); directory != "" {
		where = "in " + directory + " " + where
	}
	switch own := j.Definition.OwnSite(); {
	case own.InPlace != nil:
		return refuse(ErrUnavailable, "the job runs in place, so its files are %s", where)
	case own.Results != "":
		return refuse(ErrUnavailable, "the job's outputs stay at its site; while the job runs, they are %s", where)
	}
	return nil
}

// Use returns the last measurement of a running job.
func (s *Service) Use(ctx context.Context, p auth.Principal, j *jobs.Job) (*userapi.RunningUse, error) {
	answer, err := s.askAbout(ctx, p, j, siteapi.AboutUse, "")
	if err != nil {
		return nil, err
	}
	measured := answer.Use
	if measured == nil {
		return nil, refuse(ErrUnavailable, "the site has not measured the job's memory and CPU usage yet")
	}

	use := &userapi.RunningUse{
		MemoryBytes: measured.MemoryBytes, PeakMemoryBytes: measured.PeakMemoryBytes, BusyCores: measured.BusyCores,
		Partial: measured.Partial, FromSlurm: measured.FromSlurm,
		RequestedCores: measured.Cores, RequestedMemoryBytes: measured.ReservedBytes,
	}
	if j.Definition == nil || !j.Definition.IsLeftToSlurm() {
		asked := shape.Resources(j.Spec.ResourcesWith(j.Attempt.GetRaisedMemory()))
		use.RequestedCores = asked.TotalCores()
		use.RequestedMemoryBytes = asked.MemoryBytes * int64(max(1, asked.Nodes))
	}
	return use, nil
}

// Files lists what a running job has written below a directory, or everywhere if that is empty.
func (s *Service) Files(ctx context.Context, p auth.Principal, j *jobs.Job, directory string) (*userapi.RunningFiles, error) {
	answer, err := s.askAbout(ctx, p, j, siteapi.AboutFiles, directory)
	if err != nil {
		return nil, err
	}
	list := &userapi.RunningFiles{Files: []userapi.RunningFile{}, More: answer.More}
	for _, f := range answer.Files {
		if !j.HidesRunningFile(f.Path) {
			list.Files = append(list.Files, userapi.RunningFile(f))
		}
	}
	return list, nil
}

func (s *Service) askAbout(ctx context.Context, p auth.Principal, j *jobs.Job, about, file string) (siteapi.JobAnswer, error) {
	r, err := s.newRequest(p, j, about, file)
	if err != nil {
		return siteapi.JobAnswer{}, err
	}
	return s.ask(ctx, r)
}

func (s *Service) askAsLeader(ctx context.Context, r request) (siteapi.JobAnswer, error) {
	leave, err := s.budgetOf(r.Account).enter(ctx)
	if err != nil {
		return siteapi.JobAnswer{}, err
	}
	defer leave()
	return s.askSite(ctx, r, answerWithin)
}

// askSite runs on the leader.
func (s *Service) askSite(ctx context.Context, r request, within time.Duration) (siteapi.JobAnswer, error) {
	q := r.Question
	if !s.cfg.Presence.IsOnline(r.Site) {
		return siteapi.JobAnswer{}, refuse(ErrUnavailable, "the site %s is offline; try again later", r.Site)
	}
	if outdated := s.cfg.Presence.Status(r.Site).Outdated; outdated != "" {
		return siteapi.JobAnswer{}, refuse(ErrUnavailable, "the site %s cannot show a running job: %s", r.Site, outdated)
	}

	q.ID = rand.Text()
	answer, err := s.cfg.Questions.Ask(ctx, r.Site, q.ID, q, within)
	switch {
	case errors.Is(err, sites.ErrCrowded):
		return answer, refuse(ErrTooOften, "too many requests are waiting for the site %s; try again later", r.Site)
	case errors.Is(err, sites.ErrSilent), errors.Is(err, sites.ErrSlow):
		return answer, refuse(ErrUnavailable, "the site %s did not respond in time; try again later", r.Site)
	case err == nil && answer.Problem != "":
		return answer, refuse(ErrUnavailable, "site %s: %.300s", r.Site, answer.Problem)
	}
	return answer, err
}

// Answer takes the answer of a site.
func (s *Service) Answer(ctx context.Context, site string, answer siteapi.JobAnswer) error {
	if len(answer.Files) > siteapi.MaxListedFiles {
		return fmt.Errorf("%w: a site's response may list at most %d files", command.ErrTooLarge, siteapi.MaxListedFiles)
	}
	return s.cfg.Questions.Answer(ctx, site, answer)
}
