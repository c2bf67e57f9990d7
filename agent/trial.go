package agent

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/ids"
	"consort/shared/retry"
)

// LoadKey reads the site's private key. It refuses a file that other accounts can read.
func (c *Config) LoadKey() (ed25519.PrivateKey, error) { return loadKey(c.KeyFile) }

// ErrNotShared means that a trial job ended, but its files did not appear in the work folder here.
var ErrNotShared = errors.New("the compute nodes do not write to the work folder of this machine")

const (
	trialCheckInterval = time.Second
	trialRunLimit      = time.Minute
	// lateFiles is how long a shared file system may take to show new files.
	lateFiles = 30 * time.Second
	// maxTrialOutput is how many bytes of the output of a trial job are read.
	maxTrialOutput = 64 << 10
	// trialJob is the name of trial jobs in their wrapper. It is not a valid job id, so that no attempt has it.
	trialJob = "doctor"
)

// BatchCheck examines the batch system of a site for package doctor. It works while the agent runs.
type BatchCheck struct{ cfg Config }

// NewBatchCheck returns a BatchCheck for the batch system in cfg.
func NewBatchCheck(cfg Config) *BatchCheck { return &BatchCheck{cfg.withDefaults()} }

// Check checks that the batch system works, and that jobs cannot read the agent's files.
func (b *BatchCheck) Check(ctx context.Context) []batch.Finding {
	system, end, err := b.open()
	if err != nil {
		return []batch.Finding{{
			Subject: b.cfg.Batch.System, Problem: err.Error(), Fix: "make the folders state and work writable for this account",
		}}
	}
	defer end()

	found := system.Check(ctx)
	if b.cfg.Batch.System == systemLocal {
		found = append(found, b.checkSandbox())
	}
	return found
}

func (b *BatchCheck) checkSandbox() batch.Finding {
	if _, err := (&Agent{cfg: b.cfg, logger: b.cfg.Logger}).newSandbox(); err != nil {
		return batch.Finding{Subject: "sandbox", Problem: "jobs run without a sandbox: " + err.Error(),
			Fix: `install bubblewrap, or see "What a code can do" in docs/agent.md`}
	}
	return batch.Finding{Subject: "sandbox", Detail: "bubblewrap keeps jobs from the agent's files"}
}

// open opens the batch system, without the list of jobs of a running agent, which is locked. The caller must call end.
func (b *BatchCheck) open() (system batch.System, end func(), err error) {
	if err := b.prepare(); err != nil {
		return nil, nil, err
	}
	state, err := os.MkdirTemp(b.cfg.State, trialJob+"-")
	if err != nil {
		return nil, nil, fmt.Errorf("make a folder for the check: %w", err)
	}

	var opened closers
	agent := &Agent{cfg: b.cfg, rt: new(attempt.Runtime), logger: slog.New(slog.DiscardHandler)}
	system, err = batchSystems[b.cfg.Batch.System].open(agent, state, &opened)
	end = func() { _ = errors.Join(opened.closeAll(), os.RemoveAll(state)) }
	if err != nil {
		end()
		return nil, nil, fmt.Errorf("open the batch system %s: %w", b.cfg.Batch.System, err)
	}
	return system, end, nil
}

// prepare creates the folders, as the first start of the agent does.
func (b *BatchCheck) prepare() error {
	return errors.Join(os.MkdirAll(b.cfg.State, 0o700), os.MkdirAll(b.cfg.Work, 0o700))
}

// RunTrial runs a command as a small job, in a new folder below the work folder, and returns its standard output. It
// fails with ErrNotShared if only the batch system knows that the job has ended.
func (b *BatchCheck) RunTrial(ctx context.Context, where batch.Placement, argv []string) (output string, err error) {
	system, end, err := b.open()
	if err != nil {
		return "", err
	}
	defer end()

	dir, err := os.MkdirTemp(b.cfg.Work, trialJob+"-")
	if err != nil {
		return "", fmt.Errorf("make a folder for the trial job: %w", err)
	}
	defer os.RemoveAll(dir)
	return runTrial(ctx, system, where, dir, argv)
}

// runTrial runs a command with the files of its job in dir.
func runTrial(ctx context.Context, system batch.System, where batch.Placement, dir string,
	argv []string,
) (string, error) {
	spec, err := trialSpec(dir, argv)
	if err != nil {
		return "", err
	}
	spec.Placement = where
	result := system.Submit(ctx, []batch.Spec{spec})[0]
	if result.Err != nil {
		return "", fmt.Errorf("submit a trial job: %w", result.Err)
	}

	ref := batch.Ref{ID: result.ID, Name: spec.Name, Submitted: time.Now()}
	exit, err := awaitTrial(ctx, system, spec.Dir, ref)
	if err != nil {
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		return "", errors.Join(err, system.Cancel(stop, []batch.Ref{ref}))
	}
	if problem := exit.Problem(); problem != "" {
		return "", errors.New(problem)
	}
	if exit.Status != 0 {
		messages, _ := readTrialFile(dir, "meta/stderr")
		return "", fmt.Errorf("the trial job ended with status %d: %.500s", exit.Status, messages)
	}
	return readTrialFile(dir, "meta/stdout")
}

// readTrialFile reads the beginning of a file of the trial job, which the code of another job may have replaced.
func readTrialFile(dir, name string) (string, error) {
	f, _, err := jobfile.Open(dir, filepath.Join(dir, name))
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxTrialOutput))
	return string(text), err
}

func trialSpec(dir string, argv []string) (batch.Spec, error) {
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"meta", "work", "tmp"} {
		if err := os.Mkdir(at(name), 0o700); err != nil {
			return batch.Spec{}, fmt.Errorf("make the folders of the trial job: %w", err)
		}
	}
	wrapper, err := batch.WriteWrapper(at("meta"), batch.Program{
		Job: trialJob, Epoch: 1, Args: argv, Env: []string{"PATH=/usr/local/bin:/usr/bin:/bin"}, WorkDir: at("work"),
		Stdout: at("meta/stdout"), Stderr: at("meta/stderr"),
	})
	return batch.Spec{
		Name: "consort-doctor-" + strings.ToLower(ids.NewKey()), Job: trialJob, Epoch: 1,
		Dir: at("meta"), WorkDir: at("work"), TmpDir: at("tmp"), Wrapper: wrapper,
		RunLimit: trialRunLimit, WallTime: trialRunLimit,
	}, err
}

// awaitTrial waits for the exit file of the trial job.
func awaitTrial(ctx context.Context, system batch.System, dir string, ref batch.Ref) (*batch.Exit, error) {
	var ended time.Time // by the accounting
	for {
		if exit, err := batch.ReadExit(dir); err == nil {
			return exit, nil
		}

		if ended.IsZero() {
			if hasEnded(ctx, system, ref) {
				ended = time.Now()
			}
		} else if time.Since(ended) > lateFiles {
			return nil, ErrNotShared
		}

		if retry.Sleep(ctx, trialCheckInterval) != nil {
			return nil, errors.New("the trial job did not end in time: " + describeTrial(system, ref))
		}
	}
}

// hasEnded reports whether the job has left the queue. Some batch systems do not list ended jobs.
func hasEnded(ctx context.Context, system batch.System, ref batch.Ref) bool {
	jobs, err := system.Queue(ctx)
	return err == nil && !slices.ContainsFunc(jobs, func(j batch.Status) bool {
		return j.ID == ref.ID && j.State != batch.Ended
	})
}

// describeTrial returns the state of the trial job in the words of the batch system.
func describeTrial(system batch.System, ref batch.Ref) string {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	jobs, err := system.Queue(ctx)
	if err != nil {
		return err.Error()
	}
	for _, j := range jobs {
		if j.ID == ref.ID {
			return strings.TrimSpace(fmt.Sprintf("it is %s %s", j.State, j.Reason))
		}
	}
	return "the batch system does not list it"
}
