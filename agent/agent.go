// Package agent is the program that runs at a site. It polls the coordinators for leases, runs an attempt for each,
// and passes the status of batch jobs to the attempts. It makes outgoing connections only, and needs no rights other
// than those of its account. After a restart it continues from its journal.
//
//   - poll.go: polls, accepts leases, and offers free slots
//   - offer.go: what a poll offers; disk.go, workfolder.go: whether there is room, and the file server answers
//   - queues.go: what a poll reports about the batch queues
//   - batchsystem.go: the supported batch systems
//   - personal.go: what only the site of a single user does
//   - resting.go: when such a site leaves the batch system and the disk alone
//   - trial.go: trial jobs; refusals.go stops rules whose jobs the batch system refuses
//   - suspects.go: connects package suspect, which finds broken nodes, with the batch system and the polls
//   - policy.go: reads policy.toml and allows or refuses each lease by the rules of package policy
//   - push.go: the SFTP servers that outputs are sent to, and their keys
//   - sandbox.go: which jobs run in the sandbox; sandboxtrial.go: the proof that it holds on compute nodes
//   - exposure.go: what jobs outside it can read or change; layout.go: a safe folder
//
// Package attempt runs one attempt, from its lease to its commit. The packages below batch are the adapters to batch
// systems.
//
// While no coordinator answers, jobs continue to run: package client repeats its calls, and polls are repeated, too.
// Only a lease can set a limit to this, see endWithoutContact in package attempt.
package agent

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/agent/attempt"
	"consort/agent/attempt/job"
	"consort/agent/audit"
	"consort/agent/batch"
	"consort/agent/client"
	"consort/agent/environment"
	"consort/agent/inplace"
	"consort/agent/journal"
	"consort/agent/kept"
	"consort/agent/partrecord"
	"consort/agent/rest"
	"consort/agent/shellenv"
	"consort/agent/staging"
	"consort/agent/stay"
	"consort/agent/transfer"
	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// ErrFenced means that another agent with the same identity was started later.
var ErrFenced = errors.New("another agent was started for this site after this one, and the coordinators talk " +
	"only to the newer agent")

// ErrWrongWorkFolder means that the configured work folder does not have the files of the attempts in the journal.
var ErrWrongWorkFolder = errors.New(
	"the work directory is not the one that the running attempts use; is its file system mounted?")

// Agent is a running agent.
type Agent struct {
	downtime plannedDowntime

	cfg    Config
	logger *slog.Logger
	boot   string // of this process, new at each start
	start  siteapi.Start
	polls  atomic.Uint64 // so far

	client *client.Client
	pusher *pusher
	policy *policyFile
	batch  *batch.Tracker
	rt     *attempt.Runtime
	rest   *rest.State // nil at a shared site

	// Leases that an earlier process may not have confirmed; used by the polling goroutine only.
	oldLeases []*attempt.Attempt
	// A poll of this process was answered; used by the polling goroutine only.
	answered bool

	wg   sync.WaitGroup
	stop context.CancelCauseFunc

	queues   batchQueues
	exposed  exposureCache
	proofs   sandboxProofs
	work     workDisk
	suspects atomic.Pointer[[]siteapi.Suspect]

	answering sync.Map // by the ids of questions

	mu       sync.Mutex
	attempts map[siteapi.AttemptRef]*attempt.Attempt
	heldPoll *heldPoll // nil: none

	ownerWaits bool // see siteapi.PollResponse; guarded by mu
}

// Run runs an agent until ctx ends, and then returns nil; running jobs continue. It returns an error when it cannot
// start, when it cannot write to the journal any more, or with ErrFenced.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}

	cfg = cfg.withDefaults()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	a := &Agent{
		cfg: cfg, logger: cfg.Logger, boot: rand.Text(), stop: stop,
		attempts: map[siteapi.AttemptRef]*attempt.Attempt{},
	}
	if cfg.IsPersonal() {
		a.rest = rest.New()
	}

	closeAll, err := a.openAll()
	if err != nil {
		return err
	}

	err = a.run(ctx)
	return errors.Join(err, closeAll())
}

// closers are the functions that close what was opened, in the order of opening.
type closers []func() error

// closeAll calls the functions in reverse order.
func (c closers) closeAll() error {
	var errs []error
	for _, f := range slices.Backward(c) {
		errs = append(errs, f())
	}
	return errors.Join(errs...)
}

// openAll opens everything that the agent uses, beginning with the journal and its lock. The function that it returns
// closes everything.
func (a *Agent) openAll() (_ func() error, err error) {
	var opened closers
	defer func() {
		if err != nil {
			err = errors.Join(err, opened.closeAll())
		}
	}()
	state := func(name string) string { return filepath.Join(a.cfg.State, name) }

	rt := a.newRuntime()
	if rt.Key, err = loadKey(a.cfg.KeyFile); err != nil {
		return nil, err
	}
	rt.Journal, err = journal.Open(journal.Config{
		Dir: state("journal"), Cluster: a.cfg.Cluster, Site: a.cfg.Site, Logger: a.logger,
	})
	if err != nil {
		return nil, err
	}
	opened = append(opened, rt.Journal.Close)
	if a.start, err = countStart(state("starts")); err != nil { // with a full disk, results must still be sent
		a.logger.Warn("cannot record this start of the agent in its state directory", "error", err)
	}

	rt.Ballast.Path = state("room")
	rt.Audit = audit.Open(state("audit.jsonl"), a.logger)
	opened = append(opened, rt.Audit.Close)

	if rt.Fragments, err = attempt.OpenFragmentChain(state("fragments")); err != nil {
		return nil, err
	}
	opened = append(opened, rt.Fragments.Close)

	rt.Cache, err = staging.OpenCache(staging.CacheConfig{
		Dir: state("cache"), MaxBytes: a.cfg.Cache, MinFree: a.cfg.MinFree, Logger: a.logger,
	})
	if err != nil {
		return nil, err
	}

	a.policy = openPolicy(a.cfg.Policy, a.cfg.State, batchSystems[a.cfg.Batch.System].checkPlacement, a.logger)
	a.policy.capabilities, a.policy.federation, rt.Allow = a.capabilities, rt.ClusterID, a.policy.allowLease
	rt.AccessHolds = a.policy.accessHolds
	a.policy.site, a.policy.system = a.cfg.Site, a.cfg.Batch.System
	a.policy.cfg, a.policy.sandboxAt, a.policy.sandboxProblem = a.cfg, a.sandboxAt, a.sandboxProblem

	if err := a.connect(rt.Key, rt.Downloader.Limit); err != nil {
		return nil, err
	}
	opened = append(opened, func() error { a.pusher.Close(); a.client.Close(); return nil })
	rt.Client, rt.Pusher, rt.Silence = a.client, a.pusher, a.client.Silence

	answered := a.warnIfSilent()
	rt.WorkFolder, rt.WorkFolderID, err = openWorkFolder(a.cfg.Work, state("work"), rt.Journal.All())
	rt.Disk = rt.Cache.DiskOf(rt.WorkFolder)
	rt.Disk.UsualScratch = int64(definition.DefaultSize)
	rt.Disk.Watch(rt.WorkFolder, state("disk-full"))
	a.work.ask(&rt.Services)
	answered()
	if err != nil {
		return nil, err
	}

	if rt.Stays, err = stay.Open(rt.WorkFolder, rt.Logger); err != nil {
		return nil, err
	}

	if a.cfg.IsPersonal() {
		rt.Kept = kept.New()
	}
	rt.Numbers = &inplace.Numbers{Path: state("in-place")}
	opened = append(opened, rt.Numbers.Close)
	rt.Shells = shellenv.In(a.cfg.State)
	rt.Parts = partrecord.Store(state("parts"))
	rt.Parts.Prune(time.Now())

	// After openWorkFolder, because it reads the attempts' folders.
	a.rt = rt
	if err := a.openBatch(state("batch"), &opened); err != nil {
		return nil, err
	}
	rt.Batch, rt.Submitted, a.policy.batchProblem = a.batch, a.policy.refusals.submitted, a.batch.Problem
	rt.Slots = a.newSlots()
	rt.RestartProblem = a.cfg.RestartProblem
	rt.Environments.Batch = a.batch
	a.openSuspects()
	a.warnOfExposure()
	return opened.closeAll, nil
}

// newRuntime returns the part of the attempts' runtime that need not be opened.
func (a *Agent) newRuntime() *attempt.Runtime {
	rt := &attempt.Runtime{Version: a.cfg.Version, System: a.cfg.Batch.System, Keep: a.cfg.Keep}
	rt.Services = job.Services{
		Downtime: a.downtime.get, Site: a.cfg.Site, ClusterID: a.cfg.Cluster,
		Downloader:  &staging.Downloader{Agent: "consort-agent/" + a.cfg.Version, Limit: transfer.NewLimit(a.cfg.Bandwidth)},
		Private:     a.cfg.PrivatePaths(),
		IgnoreReads: a.cfg.IgnoreReads,
		Originals:   a.cfg.Originals,
		IsLocal:     a.cfg.Batch.System == systemLocal,
		Definitions: &job.Definitions{},
		Environments: &environment.Store{
			IsLocal: a.cfg.Batch.System == systemLocal, Logger: a.logger, Abandoned: make(chan struct{}, 1),
			SandboxHere: a.cfg.installerSandbox(),
		},
		PackageFolder: a.cfg.CreatePackageFolder,
		Logger:        a.logger,
		Wrapper:       batchSystems[a.cfg.Batch.System].wrapper, Capabilities: a.capabilities,
	}
	return rt
}

// connect makes the clients for the coordinators. It does not open connections yet.
func (a *Agent) connect(key ed25519.PrivateKey, inputs *transfer.Limit) error {
	conf, err := a.cfg.ClientConfig(key)
	if err != nil {
		return err
	}
	conf.Limit, conf.Logger = inputs, a.logger
	a.client, err = client.New(conf)
	if err != nil {
		return err
	}

	signer, err := ssh.NewSignerFromSigner(key)
	if err != nil {
		return fmt.Errorf("use the site's key for SFTP: %w", err)
	}
	pinned, err := a.cfg.PinnedSFTP()
	if err != nil {
		return err
	}
	a.pusher, err = newPusher(a.cfg.Site, signer, pinned, transfer.NewLimit(a.cfg.Bandwidth), a.logger)
	return err
}

// run continues the attempts in the journal, and then polls for more.
func (a *Agent) run(ctx context.Context) error {
	defer a.watchWorkFolder()()
	defer a.stop(nil)
	if err := a.resumeAttempts(ctx); err != nil {
		return err
	}

	a.logger.Info("agent started", "site", a.cfg.Site, "cluster", a.cfg.Cluster, "attempts", len(a.attempts),
		"batch", a.cfg.Batch.System, "servers", strings.Join(a.cfg.Servers, " "))
	a.wg.Go(func() { a.batch.Run(ctx) })
	a.wg.Go(func() { a.watchQueues(ctx) })
	a.wg.Go(func() { a.watchSlots(ctx) })
	a.wg.Go(func() { a.watchCache(ctx) })
	a.wg.Go(func() { a.watchPolicy(ctx) })
	a.wg.Go(func() { a.watchSandbox(ctx) })
	a.wg.Go(func() { a.reportStatus(ctx) })
	a.wg.Go(func() { a.reportWorkProblems(ctx) })
	a.wg.Go(func() { a.watchSuspects(ctx) })
	a.wg.Go(func() { a.watchEnvironments(ctx) })
	a.wg.Go(func() { a.removeUnwantedEnvironments(ctx) })
	if a.rt.Kept != nil {
		a.wg.Go(func() { a.rt.Kept.Run(ctx, a.client, a.logger) })
		a.wg.Go(func() { a.pruneShells(ctx) })
		a.wg.Go(func() { a.watchOwnFiles(ctx) })
	}
	a.wg.Go(func() {
		a.policy.refusals.watch(ctx, a.rest, watchedFile{path: a.cfg.trialFile()}, NewBatchCheck(a.cfg).offer, a.logger)
	})

	if err := a.keepPolling(ctx); err != nil {
		return err
	}
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) {
		return cause
	}
	return nil
}

// resumeAttempts starts the attempts that an earlier process left: those in the journal, and those with a folder
// only.
func (a *Agent) resumeAttempts(ctx context.Context) error {
	entries := a.rt.Journal.All()
	var all []*attempt.Attempt
	for _, e := range entries {
		at, err := attempt.FromEntry(a.rt, e)
		if err != nil {
			return fmt.Errorf("continue job %s, attempt %d, from the agent's journal: %w", e.Job, e.Epoch, err)
		}
		all = append(all, at)
	}

	if !a.cfg.Keep { // with Keep, the other folders are of attempts that have ended
		unclaimed, err := attempt.FindUnclaimed(a.rt, entries)
		if err != nil {
			return err
		}
		all = append(all, unclaimed...)
	}

	for _, at := range all { // only now, so that no slot is granted until all that are in use are known
		a.startAttempt(ctx, at)
	}

	a.oldLeases = slices.DeleteFunc(all, func(at *attempt.Attempt) bool { return !at.Unconfirmed() })
	return nil
}

// startAttempt runs an attempt in the background until the coordinators forget it.
func (a *Agent) startAttempt(ctx context.Context, at *attempt.Attempt) {
	a.mu.Lock()
	a.attempts[at.Ref()] = at
	a.updateRest()
	a.mu.Unlock()
	a.wg.Go(func() {
		err := at.Run(ctx)
		if ctx.Err() != nil {
			return
		}
		a.removeAttempt(at)
		if err != nil { // the journal cannot be written to any more
			a.stop(fmt.Errorf("the agent is stopping, so that no result is lost: %w", err))
		}
	})
}

// serveStays looks after the results that stay here, in the background. It needs the addresses that a poll brings.
func (a *Agent) serveStays(ctx context.Context, isExpected bool) {
	server := &stay.Server{
		Store: a.rt.Stays, Client: a.client, Push: a.pusher.Push, Logger: a.logger,
		HasAttempt: func(ref siteapi.AttemptRef) bool { return a.findAttempt(ref) != nil },
	}
	a.wg.Go(func() { server.Run(ctx, isExpected) })
}

// allAttempts returns the attempts, in no particular order.
func (a *Agent) allAttempts() []*attempt.Attempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.attempts))
}

func (a *Agent) findAttempt(ref siteapi.AttemptRef) *attempt.Attempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.attempts[ref]
}

// openWorkFolder returns the absolute path of the work folder and its id, which it stores in idFile. While there are
// attempts, it refuses a folder other than that of the last start: their results would count as lost.
func openWorkFolder(path, idFile string, attempts []journal.Entry) (dir, id string, err error) {
	if dir, err = filepath.Abs(path); err != nil {
		return "", "", fmt.Errorf("find the work directory: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", "", fmt.Errorf("create the work directory: %w", err)
	}

	before, err := os.ReadFile(idFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", "", err
	}
	if id, err = attempt.EnsureWorkFolderID(dir, string(before), attempts); err != nil {
		return "", "", err
	}

	if id == string(before) {
		return dir, id, nil
	}
	if len(before) > 0 && len(attempts) > 0 {
		return "", "", fmt.Errorf("%s: %w If the files of these attempts are lost for good, delete the file %s, "+
			"and the agent gives them up", dir, ErrWrongWorkFolder, idFile)
	}

	return dir, id, atomicfile.Write(idFile, []byte(id), 0o600)
}
