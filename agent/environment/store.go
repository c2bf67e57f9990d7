// Package environment installs the packages of codes at a site, without a network, and within the limits of the policy.
// The conda packages of a lock and each wheel are layers, which are installed once for each author. An environment
// consists of links to them. DESIGN.md has the invariants. Package software starts codes in an environment.
package environment

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"consort/agent/batch"
	"consort/agent/sandbox"
	"consort/shared/failpoint"
	"consort/shared/packages"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

const (
	// failurePause is how long jobs get the failure of an installation instead of a new one.
	failurePause = 3 * time.Minute
	// otherPlacementWait is how long jobs wait for an installation in another partition, whose queue may be long.
	otherPlacementWait = 5 * time.Minute
	// maxTries limits the installations for one job that end without an answer of the installer.
	maxTries = 3

	installing = "installing the code's packages"
)

// Store provides environments to the attempts of one agent.
type Store struct {
	// SandboxHere returns the sandbox for Request.LoginNode, which can cut the network, or nil.
	SandboxHere func() *sandbox.Sandbox

	Batch   *batch.Tracker
	IsLocal bool // the batch system is local
	Logger  *slog.Logger
	// Abandoned gets a value, if it has room, when RemoveUnwanted has something to do. It may be nil.
	Abandoned chan struct{}

	turns    sync.Map   // of *turn, by environment and Request.policy
	unwanted sync.Map   // the names of the installations that RemoveUnwanted is stopping
	checks   sync.Map   // of *check, by the folder of an installation
	room     sync.Mutex // held from a look at the room until a record takes it
	known    atomic.Pointer[[]siteapi.Environment]
}

// turn lets one attempt at a time work on an environment.
type turn struct {
	held    chan struct{}
	waiting atomic.Int32           // attempts, with the one that holds it
	reason  atomic.Pointer[reason] // for which they all wait; nil: they do not
}

type reason struct {
	text      string
	isWorking bool // false: the installation itself waits, mostly in the batch queue
}

// Request is the need of one attempt.
type Request struct {
	Folder
	Environment *packages.Environment
	Offer       *packages.Offer
	Code        string // name@version
	Attempt     string // its folder
	LoginNode   bool
	// Author identifies those who trust each other's installers. Only their environments share layers. It is empty for
	// an image.
	Author string
	// Job has the placement, resources, run limit and read-only folders for a batch job.
	Job batch.Spec

	// Reserve reserves the disk space of a new installation, until release is called. It may be nil.
	Reserve func(bytes int64) (release func(), _ error)
	// Fetch writes a package, and checks its SHA-256. It is called for several at a time.
	Fetch func(context.Context, packages.Package, io.Writer) error
	// Started is called when this request has started an installer. On the login node, it has no id.
	Started func(batchID string)
	// Working is told whether the installation is under way, or has to wait itself. It may be nil.
	Working func(bool)
	// IsAbandoned reports whether ctx has ended for good at this site, and not because the agent stops.
	IsAbandoned func() bool

	turn    *turn
	observe retry.Observer
	shown   reason
}

// waitsFor makes a text the reason of this job, and soon of all that wait for the same environment.
func (r *Request) waitsFor(text string) {
	r.turn.reason.Store(&reason{text: text})
	r.showReason()
}

// works is waitsFor while the installation is under way.
func (r *Request) works() {
	r.turn.reason.Store(&reason{text: installing, isWorking: true})
	r.showReason()
}

func (r *Request) showReason() {
	now := r.turn.reason.Load()
	if now == nil || *now == r.shown {
		return
	}
	r.shown = *now
	r.observe(retry.Expected(now.text))
	if r.Working != nil {
		r.Working(now.isWorking)
	}
}

// policy identifies where and how the request would install.
func (r *Request) policy() string {
	return packages.Fingerprint([]any{r.Offer, r.LoginNode, r.Job.Placement, r.Job.Resources.GPUs, r.Author})
}

// Failure is the error of an installation that has failed.
type Failure struct {
	Problem, Log string
	Until        time.Time // the site tries again for the first job after it
	IsOfBuild    bool      // a source archive does not compile, which another try or site would not change

	mayPass bool // the installer was stopped from outside
}

func (f *Failure) Error() string { return f.Problem }

// Prefix returns the environment in the folder of an installation.
func Prefix(dir string) string { return filepath.Join(dir, "env") }

// Provided has the folders that a job needs.
type Provided struct {
	Dir  string // of the installation
	Base string // into which that has links; may be empty
}

// Provide returns a complete installation, which stays for as long as the attempt's folder. The error is a Failure, or
// one of the disk, of Fetch or of ctx.
func (s *Store) Provide(ctx context.Context, r Request) (Provided, error) {
	r.turn, r.observe = s.turnOf(r.Environment.ID+r.policy()), retry.Observe(ctx)
	defer r.observe(nil)
	r.turn.waiting.Add(1)
	in, err := s.provide(ctx, &r)
	isAbandoned := ctx.Err() != nil && r.IsAbandoned()
	if err != nil && (ctx.Err() == nil || isAbandoned) { // after a stop of the agent, the attempt continues
		Release(r.Attempt)
	}
	if r.turn.waiting.Add(-1) == 0 && isAbandoned {
		wake.Up(s.Abandoned)
	}

	provided := Provided{Dir: r.dir(in.Name)}
	if in.Base != "" {
		provided.Base = r.dir(in.Base)
	}
	return provided, err
}

func (s *Store) turnOf(key string) *turn {
	found, _ := s.turns.LoadOrStore(key, &turn{held: make(chan struct{}, 1)})
	return found.(*turn)
}

// provide waits for the request's turn, and then finds or installs the environment.
func (s *Store) provide(ctx context.Context, r *Request) (Installation, error) {
	for isHeld := false; !isHeld; {
		select {
		case r.turn.held <- struct{}{}:
			isHeld = true
		case <-time.After(time.Second):
			r.showReason()
		case <-ctx.Done():
			return Installation{}, context.Cause(ctx)
		}
	}
	defer func() {
		r.turn.reason.Store(nil)
		<-r.turn.held
	}()

	for {
		in, err := s.find(r)
		if err == nil && in.State != siteapi.Installed {
			err = s.install(ctx, r, &in)
			s.Refresh(r.Folder)
		}
		if !errors.Is(err, errElsewhere) {
			return in, err
		}
		r.waitsFor(installing)
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return in, err
		}
	}
}

var errElsewhere = errors.New("another job has already started the installation")

// isWorthWaitingFor reports whether an installation is under way that another request may take packages from.
func (s *Store) isWorthWaitingFor(in *Installation) bool {
	other, hasTurn := s.turns.Load(in.ID + in.Policy)
	return hasTurn && other.(*turn).waiting.Load() > 0 && time.Since(in.Began) < otherPlacementWait
}

// find takes an installation that is complete or under way. Its state is empty if there is none.
func (s *Store) find(r *Request) (Installation, error) {
	all, err := r.List(r.Environment.ID[:8])
	all = slices.DeleteFunc(all, func(in Installation) bool {
		_, isUnwanted := s.unwanted.Load(in.Name)
		return in.ID != r.Environment.ID || isUnwanted || in.Author != "" && in.Author != r.Author
	})
	hasWhole := slices.ContainsFunc(all, func(in Installation) bool { return in.State == siteapi.Installed })
	for _, in := range slices.Backward(all) {
		switch {
		case hasWhole && in.State != siteapi.Installed:
		case in.State == siteapi.Installing && in.Policy != r.policy():
			if s.isWorthWaitingFor(&in) {
				err = errElsewhere
			}
		case in.isPaused() && in.Policy == r.policy():
			return in, &Failure{Problem: in.Problem, Log: in.Log, Until: in.Used.Add(failurePause), IsOfBuild: in.IsOfBuild}
		case in.State == siteapi.Installed || in.State == siteapi.Installing:
			if err := r.link(r.Attempt, in.Name); err != nil {
				return in, err
			}
			err := os.Chtimes(r.record(in.Name), time.Now(), time.Now())
			if err == nil && in.State == siteapi.Installed {
				err = s.Check(r.dir(in.Name), false)
			}
			if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrChanged) {
				return in, err
			}
		}
	}
	return Installation{}, err
}

func (in *Installation) isPaused() bool {
	return in.State == siteapi.InstallFailed && time.Since(in.Used).Abs() < failurePause
}

// install continues an installation, or begins one.
func (s *Store) install(ctx context.Context, r *Request, in *Installation) error {
	for try := 1; ; try++ {
		var err error
		release := func() {}
		if in.State == siteapi.Installing {
			r.works()
			err = s.resume(ctx, r, in)
		} else if err = s.reserve(ctx, r, in); err == nil {
			if r.Reserve != nil {
				release, err = r.Reserve(in.Bytes + r.bytesToFetch(in))
			}
			if err == nil {
				err = s.begin(ctx, r, in)
			}
		}
		if err == nil {
			err = s.complete(ctx, r, in)
		}
		release()
		if err == nil || ctx.Err() != nil {
			return err
		}

		Release(r.Attempt)
		failure, isFailure := errors.AsType[*Failure](err)
		triesAgain := isFailure && failure.mayPass && try < maxTries
		if r.isDiskFull(err) {
			if triesAgain = r.freeDisk(in); isFailure {
				failure.Problem = "the disk or quota for packages is full: " + failure.Problem
				failure.IsOfBuild = false
			}
		}
		if isFailure && !triesAgain {
			s.fail(r, in, failure)
			return failure
		}
		s.removeUnfinished(r.Folder, in)
		if in.State = ""; !triesAgain || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		s.Logger.Warn("the installation of packages was interrupted; starting again", "code", r.Code, "error", err)
	}
}

// reserve waits for room, and writes the record of a new installation.
func (s *Store) reserve(ctx context.Context, r *Request, in *Installation) error {
	e := r.Environment
	*in = Installation{
		Name: newName(e.ID), ID: e.ID, Code: r.Code, Author: r.Author, State: siteapi.Installing, Began: time.Now(),
		Policy: r.policy(),
	}
	if err := r.link(r.Attempt, in.Name); err != nil {
		return err
	}
	for pause := (retry.Backoff{Max: 10 * time.Second}); ; {
		err := s.takeRoom(r, in)
		if err == nil {
			r.works()
			s.Refresh(r.Folder)
		}
		if !errors.Is(err, ErrInUse) {
			return err
		}
		r.waitsFor("waiting for disk space for the code's packages, until jobs that use other packages have ended")
		if pause.Wait(ctx, 0) != nil {
			return context.Cause(ctx)
		}
	}
}

func (s *Store) takeRoom(r *Request, in *Installation) error {
	s.room.Lock()
	defer s.room.Unlock()
	if err := s.chooseLayers(r, in); err != nil {
		return err
	}
	if err := r.makeRoom(in, r.Offer); err != nil {
		return err
	}
	return r.save(in)
}

// complete makes an environment of the files that the installer has left on disk, and marks it as installed.
func (s *Store) complete(ctx context.Context, r *Request, in *Installation) error {
	done := *in // the record stays as it is if a step fails
	var layers []Installation
	var err error
	if in.Base == "" {
		err = s.finishConda(ctx, r, in, &done)
	} else {
		layers, err = s.finishLayered(ctx, r, &done)
	}
	if err != nil {
		return err
	}
	if problem := r.Offer.Excess(Sizes{}.Of(append(layers, done)...)); problem != "" {
		return r.failure(in, problem)
	}

	s.room.Lock()
	defer s.room.Unlock()
	_ = r.makeRoom(&done, r.Offer) // the estimate may have been too low; what is in use goes at the next installation
	failpoint.Here("agent-after-install-before-record")
	if err := r.save(&done); err != nil {
		return err
	}
	*in = done
	_ = r.removeJob(in.Name) // or it goes with the environment
	wake.Up(s.Abandoned)     // it may extend another one
	s.Logger.Info("installed packages", "code", r.Code, "folder", r.dir(in.Name), "bytes", in.Bytes, "files", in.Files)
	return nil
}

// fail removes the files first, because the disk may be full.
func (s *Store) fail(r *Request, in *Installation, f *Failure) {
	removal := r.removeWork(in)
	added := in.New
	in.State, in.Bytes, in.Files = siteapi.InstallFailed, 0, 0
	in.Base, in.Wheels, in.New = "", nil, nil
	in.Problem, in.Log, f.Until = f.Problem, f.Log, time.Now().Add(failurePause)
	in.IsOfBuild = f.IsOfBuild
	s.Logger.Warn(`cannot install packages; "consort-agent packages ls -o json" shows the log`, "code", r.Code,
		"error", errors.Join(f, removal, r.save(in)))
	for _, name := range added { // they may be what exceeds a limit
		_ = r.Remove(name)
	}
}

// Refresh reads what Known returns.
func (s *Store) Refresh(f Folder) {
	all, err := f.List("")
	if err != nil {
		return // the attempts report it
	}
	var known []siteapi.Environment
	logs := 0
	for _, in := range slices.Backward(all[max(0, len(all)-siteapi.MaxEnvironments):]) {
		e := siteapi.Environment{ID: in.ID, State: in.State, Paused: in.isPaused()}
		if text := in.Log + in.Problem; text != "" && logs < siteapi.MaxInstallLogs {
			e.Log, logs = strings.ToValidUTF8(text[max(0, len(text)-siteapi.MaxInstallLogEnd):], ""), logs+1
		}
		if in.State != Changed {
			known = append(known, e)
		}
	}
	slices.SortStableFunc(known, func(a, b siteapi.Environment) int { return cmp.Compare(a.ID, b.ID) })
	s.known.Store(&known)
}

// Known returns the environments for a poll. It does not wait for a file server.
func (s *Store) Known() []siteapi.Environment {
	return *cmp.Or(s.known.Load(), new([]siteapi.Environment))
}
