package personal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent"
	"consort/agent/batch/program"
	"consort/shared/config"
	"consort/shared/lazyregexp"
)

// Place says where the jobs of a site run. What is empty is found out, or asked for.
type Place struct {
	Batch, Work             string
	Account, Partition, QOS string
	Constraint              string
	DropsConstraint         bool // the stored one is removed

	In  io.Reader
	Out io.Writer
}

// choose asks for one of some words.
func (p *Place) choose(question, flag string, choices []string) (answer string, _ error) {
	for !slices.Contains(choices, answer) {
		fmt.Fprintf(p.Out, "%s (%s) ", question, strings.Join(choices, ", "))
		if _, err := fmt.Fscan(p.In, &answer); err != nil {
			fmt.Fprintln(p.Out)
			return "", fmt.Errorf("the question was not answered; to answer it in advance, repeat the command with %s", flag)
		}
	}
	return answer, nil
}

// findBatch does not take the login node of a cluster for a workstation.
func (p *Place) findBatch() error {
	if p.Batch != "" {
		return nil
	}
	if p.Batch = agent.FindBatchSystem(); p.Batch != "local" {
		return nil
	}
	answer, err := p.choose("No batch system was found in your PATH. Run jobs directly on "+host()+"?",
		"--batch local to run jobs without a batch system", []string{"yes", "no"})
	if answer == "no" {
		return errors.New("load the batch system in your login files, such as ~/.bashrc, and repeat the command")
	}
	return err
}

func (p *Place) askSlurm(ctx context.Context) (err error) {
	p.Account, p.QOS = cmp.Or(p.Account, os.Getenv("SBATCH_ACCOUNT")), cmp.Or(p.QOS, os.Getenv("SBATCH_QOS"))
	p.Partition = cmp.Or(p.Partition, os.Getenv("SBATCH_PARTITION"))
	p.Constraint = cmp.Or(p.Constraint, os.Getenv("SBATCH_CONSTRAINT"))

	accounts := associations(ctx, "account")
	if p.Account == "" && len(accounts) == 1 {
		p.Account = accounts[0] // some centres want it named
	} else if p.Account == "" && len(accounts) > 1 {
		p.Account, err = p.choose("Which account should your jobs be charged to?", "--account NAME", accounts)
	}
	partitions := words(ctx, "sinfo", "--noheader", "--format=%P")
	if err == nil && p.Partition == "" && len(partitions) > 0 && !strings.Contains(strings.Join(partitions, ""), "*") {
		p.Partition, err = p.choose("In which partition do your jobs usually run?", "--partition NAME", partitions)
	}
	return err
}

// words returns the different words that a command prints.
func words(ctx context.Context, name string, args ...string) []string {
	out, _ := program.Output(ctx, "", name, args...) // Slurm's answer to a job shows what is missing then
	return slices.Compact(slices.Sorted(strings.FieldsSeq(out)))
}

// associations returns the values of a field in the user's associations.
func associations(ctx context.Context, field string, filters ...string) []string {
	user := strings.Join(words(ctx, "id", "-un"), "")
	args := []string{"-nP", "show", "associations", "user=" + user, "cluster=" + slurmCluster(ctx), "format=" + field}
	return words(ctx, "sacctmgr", append(args, filters...)...)
}

var clusterName = lazyregexp.New(`(?m)^ClusterName *= *(\S+)|\z`)

func slurmCluster(ctx context.Context) string {
	out, _ := program.Output(ctx, "", "scontrol", "show", "config") // there may be no Slurm
	return clusterName.FindStringSubmatch(out)[1]
}

// checkCluster refuses another cluster with the same home folder. An agent there would take all jobs for lost.
func (f Folder) checkCluster(ctx context.Context) error {
	own := f.setting(clusterFile)
	if own == "" {
		return nil
	}
	if _, err := exec.LookPath("sbatch"); err != nil || cmp.Or(slurmCluster(ctx), own) != own {
		return fmt.Errorf("this site belongs to the Slurm cluster %s, which %s does not use; to connect another "+
			"site, add --name NAME",
			own, host())
	}
	return nil
}

// largePrefix begins the name of the folder for jobs, packages and the cache.
const largePrefix = "consort-"

// LargeFolder returns the path for such a folder: in Work, in the centre's place for large files, or in fallback.
func (p *Place) LargeFolder(name, fallback string) string {
	if work := config.ExpandHome(p.Work); filepath.IsAbs(work) {
		return filepath.Join(work, name)
	} else if work != "" {
		return filepath.Join(os.Getenv("HOME"), work, name)
	}
	for _, dir := range []string{"$SCRATCH", "$PSCRATCH", "$SCRATCHDIR", "$WORK", "$WORKDIR", "/scratch/$USER", "/work/$USER"} {
		if os.ExpandEnv(filepath.Base(dir)) == "" {
			continue
		}
		dir = os.ExpandEnv(dir)
		isShared := agent.NetworkFileSystem(dir) != "" || agent.NetworkFileSystem(os.Getenv("HOME")) == ""
		if filepath.IsAbs(dir) && isShared && unix.Access(dir, unix.W_OK) == nil {
			return filepath.Join(dir, name)
		}
	}
	return filepath.Join(fallback, name)
}

// provideLarge puts the cache into the large folder, because home folders are small. A centre may have purged it.
func (f Folder) provideLarge() error {
	cache, link := filepath.Join(cmp.Or(f.setting(largeFile), string(f)), "cache"), f.file("state/cache")
	if err := MakePrivate(filepath.Dir(cache)); err != nil {
		return err
	}
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return err
	}
	if err := os.MkdirAll(f.file("state"), 0o700); err != nil {
		return err
	}
	if err := os.Symlink(cache, link); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// MakePrivate makes a folder, and refuses one that another user of the machine has prepared.
func MakePrivate(dir string) error {
	var info unix.Stat_t
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := unix.Lstat(dir, &info); err != nil {
		return err
	}
	if int(info.Uid) != os.Getuid() {
		return fmt.Errorf("%s belongs to another user", dir)
	}
	return os.Chmod(dir, 0o700)
}

// Settings returns the table [batch] of a new site. The server limits the size of its polls, and so its jobs.
func (p *Place) Settings() agent.Batch {
	if p.Batch == "local" {
		return agent.Batch{System: p.Batch}
	}
	return agent.Batch{System: p.Batch, Slots: 1000}
}
