// Package doctor checks everything that an agent needs at its site: the network, the batch system, the disk, and who
// can read its files. For each problem it has advice. It works while the agent runs, and changes no setting.
//
//   - network.go: the connection to a coordinator; nodes.go: the current nodes of its cluster
//   - site.go: files and disk; fileserver.go: network file systems
//   - trials.go: the batch system, by trial jobs
//   - protection.go: what a job sees, and what it can do with the agent's files
//   - sandbox.go: whether the sandbox holds, and which rules use it
//   - data.go: data folders
//   - software.go: modules, conda environments and containers; codes.go: the software of the allowed codes
//   - report.go: what somebody needs to help
package doctor

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"consort/agent"
	"consort/agent/batch"
	"consort/shared/siteapi"
)

// Result is the result of one check.
type Result struct {
	Check   string `json:"check"`             // what was checked, such as "SFTP"
	OK      bool   `json:"ok"`                // false: there is a problem
	Detail  string `json:"detail,omitempty"`  // what was found
	Problem string `json:"problem,omitempty"` // what is wrong; empty: nothing
	Fix     string `json:"fix,omitempty"`     // what the administrator can do about it
}

func ok(check, detail string) Result { return Result{Check: check, OK: true, Detail: detail} }

func problem(check, what, fix string) Result { return Result{Check: check, Problem: what, Fix: fix} }

// Batch is the batch system of the site.
type Batch interface {
	// Check checks the programs of the batch system.
	Check(ctx context.Context) []batch.Finding
	// Capabilities returns what the site offers to one job with a placement.
	Capabilities(ctx context.Context, where batch.Placement) (siteapi.Capabilities, error)
	// TrySandbox returns nil if the jobs of a placement can have the sandbox, and an agent.ErrNoSandbox if they cannot.
	TrySandbox(ctx context.Context, where batch.Placement) error
	// Run runs a trial job, and returns its standard output. See trial.Run for its errors.
	Run(ctx context.Context, t agent.Trial) (output string, err error)
}

// Config has what to check.
type Config struct {
	ConfigFile string // agent.toml; if it is missing, the site is not enrolled yet
	Server     string // URL of a coordinator; only used before the enrolment
	CAFile     string // as for the enrolment
	Version    string // of this program

	Batch        func(agent.Config) Batch // returns the site's batch system
	TrialTimeout time.Duration            // for the trial job, including its time in the queue
}

// networkTimeout limits each check of the network.
const networkTimeout = 20 * time.Second

// Run makes all checks that are possible.
func Run(ctx context.Context, cfg Config) []Result {
	site, err := agent.LoadConfig(cfg.ConfigFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return runBeforeEnrolment(ctx, cfg)
	case err != nil:
		return []Result{problem("configuration", err.Error(), "correct "+cfg.ConfigFile)}
	}

	site.Version = cfg.Version
	all := []Result{ok("configuration", "site "+site.Site+", "+cfg.ConfigFile)}
	if len(site.Warnings) > 0 {
		all[0] = problem("configuration", strings.Join(site.Warnings, "\n"), "correct "+cfg.ConfigFile)
	}
	all = append(all, Network(ctx, site)...)
	all = append(all, checkPolicy(site.Policy))
	all = append(all, checkData(site)...)
	all = append(all, checkDisks(site)...)
	return append(all, checkBatch(ctx, cfg, site)...)
}

// Network checks the way to the coordinators. Before the enrolment, site has no key.
func Network(ctx context.Context, site agent.Config) []Result {
	if site.KeyFile == "" {
		return checkServers(ctx, site, "")
	}
	return checkCluster(ctx, site)
}

func runBeforeEnrolment(ctx context.Context, cfg Config) []Result {
	enrol := `run "consort-agent enroll" with the token that the operator has sent you`
	if cfg.Server == "" {
		return []Result{problem("configuration", cfg.ConfigFile+" does not exist",
			enrol+"; to check the network before that, add --server URL")}
	}
	all := []Result{ok("configuration", "the site is not enrolled yet; next, "+enrol)}
	all = append(all, checkServer(ctx, cfg.Server, cfg.CAFile)...)

	all = append(all, checkState(filepath.Dir(cfg.ConfigFile)))
	site, remove, err := temporarySite(cfg.ConfigFile)
	if err != nil {
		return append(all, problem("disk", err.Error(), "make the directory writable for this account"))
	}
	defer remove()
	return append(all, checkBatch(ctx, cfg, site)...)
}
