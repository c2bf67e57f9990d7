package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/agent/batch"
	"consort/agent/sandbox"
	"consort/shared/failpoint"
	"consort/shared/shellword"
	"consort/shared/usertext"
)

// ErrNoSandbox means that the sandbox does not work, or does not hold. Other errors of a trial job leave that open.
var ErrNoSandbox = errors.New("the site has no sandbox")

// SandboxAdvice says how an administrator gets the sandbox.
const SandboxAdvice = `install bubblewrap on the machines that run jobs. Without root, run "micromamba create -p DIR ` +
	`-c conda-forge bubblewrap", and set bwrap = "DIR/bin/bwrap" in the table [batch] of agent.toml. See "Get the ` +
	`sandbox" in docs/sites/security.md`

func (c *Config) proofs() sandbox.Proofs {
	site := []string{c.Batch.System, c.Batch.Sandbox, c.Batch.Bwrap, c.Batch.Slurm.Cluster, c.KeyFile, c.Policy, c.State, c.Work}
	return sandbox.Proofs{Dir: filepath.Join(c.State, "sandbox"), Site: site}
}

// HasSandbox reports whether the last trial job with a placement has proved the sandbox.
func (b *BatchCheck) HasSandbox(where batch.Placement) bool {
	return b.cfg.proofs().Load(where).Works()
}

// TrySandbox finds out whether the jobs of a placement can have the sandbox, and stores that for the agent. The error is
// an ErrNoSandbox if they cannot.
func (b *BatchCheck) TrySandbox(ctx context.Context, where batch.Placement) error {
	if b.cfg.Batch.System == systemLocal {
		box, err := b.cfg.sandboxHere()
		if err == nil {
			err = box.Lack()
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoSandbox, err)
		}
		return nil
	}

	hidden, err := b.runSandboxTrial(ctx, where)
	proof := sandbox.Proof{Time: time.Now(), Hidden: hidden}
	if errors.Is(err, ErrNoSandbox) {
		proof.Problem = err.Error()
	} else if err != nil {
		return err
	}
	if stored := b.cfg.proofs().Store(where, proof); stored != nil {
		return errors.Join(err, fmt.Errorf("save the result of the trial job: %w", stored))
	}
	return err
}

// runSandboxTrial runs a job that tries to leave the sandbox. It returns what was hidden of the batch system.
func (b *BatchCheck) runSandboxTrial(ctx context.Context, where batch.Placement) (hidden []string, err error) {
	box, err := b.cfg.sandboxOnNodes()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSandbox, err)
	}
	hasGPUs, nodes := false, 0
	err = b.with(ctx, func(a *Agent) error {
		has, err := a.queryCapabilities(ctx, where)
		if has.Limits.MinNodes > 1 {
			return fmt.Errorf("%w: each job there has several nodes", ErrNoSandbox)
		}
		hidden, hasGPUs = a.batch.HiddenPaths(ctx), has.GPUs > 0
		nodes = a.batch.Capacity().Partition(where.Partition).Nodes
		return err
	})
	if err != nil {
		return nil, err
	}

	way := batchSystems[b.cfg.Batch.System].wayOut
	script := box.Check() + b.cfg.wayOutScript(ctx, way)
	t := Trial{Command: []string{"/bin/sh", "-c", script}, Placement: where, Sandbox: batch.Inside, hidden: &hidden}
	for {
		output, err := b.Run(ctx, t)
		broken, isBroken := errors.AsType[*batch.SandboxError](err)
		switch {
		case errors.Is(err, batch.ErrRejected) && hasGPUs && t.Resources.GPUs == 0: // some partitions demand one
			t.Resources.GPUs = 1
		case isBroken && len(t.avoid) < min(maxBrokenNodes, nodes/2): // one node must not decide for all
			t.avoid = append(t.avoid, batch.Avoidance{Node: broken.Node, Partition: where.Partition, ForAll: true})
		case isBroken:
			return nil, fmt.Errorf("%w: %w", ErrNoSandbox, err)
		case err != nil:
			return nil, err
		default:
			return hidden, judgeSandboxTrial(output, way)
		}
	}
}

// maxBrokenNodes is on how many nodes the sandbox may fail before a trial job finds one where it starts.
const maxBrokenNodes = 2

// wayOutMark begins the line with the exit status and the message of a batch.WayOut.
const wayOutMark = "way out "

// wayOutScript returns the shell commands that try the batch system, with the commands and the variables of the agent.
func (c *Config) wayOutScript(ctx context.Context, way batch.WayOut) string {
	script := "PATH=" + shellword.Quote(os.Getenv("PATH")) + ":$PATH LC_ALL=C\nexport PATH LC_ALL\n"
	script += "export HOME=" + shellword.Quote(os.Getenv("HOME")) + "\n" // the account's tokens are there
	if way.Lookup != "" {
		found, _ := exec.CommandContext(ctx, "/bin/sh", "-c", way.Lookup).Output() // without it, the try proves nothing
		script += "export found=" + shellword.Quote(strings.TrimSpace(string(found))) + "\n"
	}
	for _, name := range way.Variables {
		if value := cmp.Or(c.Batch.Slurm.Environment[name], os.Getenv(name)); value != "" {
			script += fmt.Sprintf(`[ -n "$%[1]s" ] || export %[1]s=%s`+"\n", name, shellword.Quote(value))
		}
	}
	for _, command := range way.Commands {
		script += "said=$(timeout 25 /bin/sh -c " + shellword.Quote(command) + " 2>&1 </dev/null)\n"
		script += `printf '` + wayOutMark + `%s %.1000s' $? "$said" | tr '\n' ' '; echo` + "\n"
	}
	return script
}

// judgeSandboxTrial returns nil only if the output shows that each try has failed, and for the right reason.
func judgeSandboxTrial(output string, way batch.WayOut) error {
	var problems []string
	tries := 0
	for line := range strings.Lines(output) {
		answer, isTry := strings.CutPrefix(strings.TrimSpace(line), wayOutMark)
		if !isTry {
			problems = append(problems, answer)
			continue
		}

		tries++
		status, said, _ := strings.Cut(answer, " ")
		if status == "0" {
			problems = append(problems, "a job in it can use the batch system, and so start work outside")
		} else if !way.Refusal.MatchString(said) {
			problems = append(problems, fmt.Sprintf("it is not certain that the batch system refuses a job in it: "+
				"the try ended with status %s and %q", status, usertext.Shorten(said, 300)))
		}
	}
	if tries != len(way.Commands) {
		problems = append(problems, "the trial job has not made all its tries")
	}
	if len(problems) > 0 {
		return fmt.Errorf("%w: %s", ErrNoSandbox, strings.Join(slices.Compact(problems), "; "))
	}
	return nil
}

// When the agent repeats a trial job.
var (
	sandboxProofLife = 24 * time.Hour
	sandboxTrialGap  = failpoint.Shorten(10 * time.Minute) // after a failure
)

// sandboxProofs is what a running agent knows about its sandbox. The zero value is ready.
type sandboxProofs struct {
	here sandbox.Proof // for the batch system local; it does not change

	mu     sync.Mutex
	trials map[string]*sandboxTrial // by Placement.Key
}

type sandboxTrial struct {
	proof     sandbox.Proof
	isRunning bool
	ended     time.Time
}

// sandboxAt returns the proof for a placement.
func (a *Agent) sandboxAt(where batch.Placement) sandbox.Proof {
	if a.rt.IsLocal {
		return a.proofs.here
	}
	a.proofs.mu.Lock()
	defer a.proofs.mu.Unlock()
	return a.trialAt(where).proof
}

// trialAt returns the state of a placement. The caller holds proofs.mu.
func (a *Agent) trialAt(where batch.Placement) *sandboxTrial {
	if a.proofs.trials == nil {
		a.proofs.trials = map[string]*sandboxTrial{}
	}
	if a.proofs.trials[where.Key()] == nil {
		a.proofs.trials[where.Key()] = &sandboxTrial{proof: a.cfg.proofs().Load(where)}
	}
	return a.proofs.trials[where.Key()]
}

// sandboxProblem returns why a rule that demands the sandbox gets no jobs, for people at other sites. It is empty if it
// gets them.
func (a *Agent) sandboxProblem(where batch.Placement) string {
	switch proof := a.sandboxAt(where); {
	case proof.Works():
		return ""
	case proof.Time.IsZero():
		return "the site runs this job only in its sandbox, and waits for the trial job that checks the sandbox"
	}
	return "the site runs this job only in its sandbox, and has none that works. Its administrator can install " +
		`bubblewrap ("consort-agent doctor" says how), or set sandbox = false in the rule, which gives its users the ` +
		`site's whole account. You can also run the job at a personal site ("consort site connect")`
}

// watchSandbox runs trial jobs for the rules that demand the sandbox, until ctx ends. It also reads the results of the
// doctor's.
func (a *Agent) watchSandbox(ctx context.Context) {
	if a.rt.IsLocal {
		return
	}
	for {
		s := a.policy.summary()
		for i, where := range s.placements {
			if s.sandboxes[i] == batch.Inside {
				a.renewProof(ctx, where)
			}
		}
		if a.rest.Sleep(ctx, policyCheckInterval, longRestingGap) != nil {
			return
		}
	}
}

// renewProof starts a trial job if one is due.
func (a *Agent) renewProof(ctx context.Context, where batch.Placement) {
	stored := a.cfg.proofs().Load(where)
	a.proofs.mu.Lock()
	defer a.proofs.mu.Unlock()
	t := a.trialAt(where)
	t.proof = stored
	isFresh := stored.Works() && time.Since(stored.Time).Abs() < sandboxProofLife
	if isFresh || t.isRunning || time.Since(t.ended) < sandboxTrialGap {
		return
	}

	t.isRunning = true
	a.wg.Go(func() {
		err := NewBatchCheck(a.cfg).TrySandbox(ctx, where)
		if err == nil {
			a.logger.Info("a trial job has proved the sandbox", "partition", where.Partition)
		} else if ctx.Err() == nil {
			a.logger.Warn(`a trial job could not prove the sandbox; run "consort-agent doctor"`, "error", err)
		}

		stored := a.cfg.proofs().Load(where)
		a.proofs.mu.Lock()
		t.proof, t.isRunning, t.ended = stored, false, time.Now()
		a.proofs.mu.Unlock()
		a.reportPolicy()
	})
}
