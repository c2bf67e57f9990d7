package personal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/agent"
	"consort/agent/doctor"
	"consort/agent/login"
	"consort/shared/atomicfile"
)

// Options are what the owner has given.
type Options struct {
	Place
	Server, Site string
	Token        string // empty: the site is enrolled
	Key          string // the owner's public one
	Restart      string // systemd, scrontab or none; empty: what the centre allows
	IsUpgraded   bool   // the program is new
	Version      string
}

type setup struct {
	Folder
	Options
}

// Setup does what a site still lacks, until its agent runs. It can be repeated.
func (f Folder) Setup(ctx context.Context, o Options) error {
	if !slices.Contains([]string{"", byService, byScrontab, byHand}, o.Restart) {
		return fmt.Errorf("--restart must be %s, %s or %s", byService, byScrontab, byHand)
	}
	s := &setup{f, o}
	if err := login.Adopt(ctx); err != nil {
		return err
	}
	if e, err := login.Read(ctx, true); err == nil && e.Warning != "" {
		fmt.Fprintln(o.Out, "Warning:", e.Warning)
	}
	if err := f.checkCluster(ctx); err != nil {
		return err
	}
	cfg, err := s.enrol(ctx)
	if err != nil {
		return err
	}
	if err := unreachable(doctor.Network(ctx, cfg)); err != nil {
		return err
	}
	before, _ := os.ReadFile(cfg.Policy) // AllowKey reports an error
	if err := s.AllowKey(ctx, cfg, o.Key); err != nil {
		return err
	}
	if err := f.provideLarge(); err != nil {
		return err
	}
	if err := s.examine(ctx); err != nil && s.setting(checkedFile) != "" {
		return cmp.Or(atomicfile.Write(cfg.Policy, before, 0o600), fmt.Errorf("%w. The site was not changed", err))
	} else if err != nil {
		return err
	}
	if o.IsUpgraded || o.Restart != "" && o.Restart != f.setting(restartFile) {
		if err := f.Stop(ctx); err != nil {
			return err
		}
	}
	restart, err := s.arrangeRestart(ctx)
	on, isNew, startErr := f.start(ctx, cfg.State)
	if err := cmp.Or(startErr, err); err != nil {
		return err
	}
	verb := map[bool]string{true: "has started", false: "is already running"}[isNew]
	_, err = fmt.Fprintf(o.Out, "The agent of %s %s on %s. %s\n", cfg.Site, verb, on, restart)
	return err
}

// unreachable returns the first problem of the network. The agent fails over, so problems with single nodes do not count
// if one coordinator accepts the site's key and one SFTP server works.
func unreachable(results []doctor.Result) error {
	hasPassed := func(check string) bool {
		return slices.ContainsFunc(results, func(r doctor.Result) bool { return r.OK && r.Check == check })
	}
	if hasPassed("site key") && hasPassed("SFTP") {
		return nil
	}

	for _, r := range results {
		if !r.OK && r.Check != "clock" {
			return fmt.Errorf("%s cannot reach the server: %s: %s\nTo fix this: %s", host(), r.Check, r.Problem, r.Fix)
		}
	}
	return nil
}

// enrol returns the configuration. With a token, it makes a new one, and keeps the policy.
func (s *setup) enrol(ctx context.Context) (agent.Config, error) {
	cfg, err := agent.LoadConfig(s.config())
	large := s.LargeFolder(s.name(), string(s.Folder))
	if err == nil && (s.Work != "" && large != s.setting(largeFile) || cmp.Or(s.Batch, cfg.Batch.System) != cfg.Batch.System) {
		return cfg, errors.New("the site was connected with a different --work or --batch; to change these, " +
			"disconnect the site first")
	} else if s.Token == "" || err == nil && doctor.IsKeyAccepted(ctx, cfg) { // lines that are pasted again have a used token
		return cfg, err
	} else if err == nil {
		large, s.Batch = cmp.Or(s.setting(largeFile), large), cfg.Batch.System
	}

	e := agent.EnrolConfig{Server: s.Server, Token: s.Token, Dir: string(s.Folder), Site: s.Site, Version: s.Version}
	if _, err := os.Stat(s.file("ca.pem")); err == nil {
		e.CAFile = s.file("ca.pem")
	}
	for _, step := range []func() error{
		func() error {
			return unreachable(doctor.Network(ctx, agent.Config{Servers: []string{e.Server}, CAFile: e.CAFile}))
		},
		s.findBatch,
		func() error { return s.prepareFolders(ctx, large) },
	} {
		if err := step(); err != nil {
			return cfg, err
		}
	}
	e.Batch, e.Work = s.Settings(), filepath.Join(large, "jobs")
	if err := s.replaceIdentity(ctx, e); err != nil {
		return cfg, err
	}
	fmt.Fprintf(s.Out, "Enrolled %s, with the batch system %s. Jobs and packages are in %s.\n", s.Site, s.Batch, large)
	return agent.LoadConfig(s.config())
}

// replaceIdentity enrols with a new key. An earlier key and its agent stay unless that succeeds.
func (s *setup) replaceIdentity(ctx context.Context, e agent.EnrolConfig) error {
	rename := func(from, to string) {
		for _, file := range []string{s.config(), s.file("agent.key")} {
			_ = os.Rename(file+from, file+to) // a new site has none
		}
	}
	rename("", ".old")
	if _, err := agent.Enrol(ctx, e); err != nil {
		rename(".old", "")
		return err
	}
	return s.Stop(ctx)
}

func (s *setup) prepareFolders(ctx context.Context, large string) error {
	if err := MakePrivate(large); err != nil {
		return fmt.Errorf("%w; choose another directory with --work", err)
	}
	err := atomicfile.Create(s.file("policy.toml"), []byte(FirstPolicy(large)), 0o600)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	if s.Batch == "slurm" {
		if err := s.set(clusterFile, slurmCluster(ctx)); err != nil {
			return err
		}
	}
	return s.set(largeFile, large)
}

// examine runs the doctor, unless a job has been accepted in the same place before. It fails if none can run.
func (s *setup) examine(ctx context.Context) error {
	place := fmt.Sprintf("%q %q %q", s.Account, s.Partition, s.QOS)
	if s.Constraint != "" {
		place += fmt.Sprintf(" %q", s.Constraint)
	}
	if s.setting(checkedFile) == place {
		return nil
	}
	for _, name := range []string{"SBATCH_ACCOUNT", "SBATCH_PARTITION", "SBATCH_QOS", "SBATCH_CONSTRAINT"} {
		_ = os.Unsetenv(name) // the rule has them
	}
	fmt.Fprintln(s.Out, "Checking the site with a trial job.")
	results := doctor.Run(ctx, doctor.Config{
		ConfigFile: s.config(), Version: s.Version, TrialTimeout: 45 * time.Second,
		Batch: func(c agent.Config) doctor.Batch { return agent.NewBatchCheck(c) },
	})
	doctor.Print(s.Out, slices.DeleteFunc(slices.Clone(results), func(r doctor.Result) bool {
		return r.OK && !slices.Contains([]string{"HTTPS", "SFTP", "trial job", "work folder", "protection"}, r.Check)
	}))
	for _, r := range results {
		if !r.OK && r.Check == "work folder" {
			return errors.New("disconnect the site, and connect it again with --work and a directory that the " +
				"compute nodes can access")
		} else if !r.OK && r.Check == "trial job" {
			return errors.New("jobs cannot run with these settings; repeat the command with --account, " +
				"--partition, --qos or --constraint")
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return s.set(checkedFile, place)
}
