package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"consort/agent"
	"consort/coordinator/auth"
	"consort/shared/retry"
	"consort/shared/userapi"
)

// waitingJobs is how many jobs wait in the queue of the batch system at the same time.
const waitingJobs = 1000

// slurmSite is a coordinator and an agent that uses a real Slurm on this machine.
type slurmSite struct {
	*server
	agent   *process
	dir     string
	calls   string // file with a line for each query of Slurm
	state   string // folder of the Slurm cluster
	submits string // file with the time and the arguments of each call of sbatch
}

// measureSites measures jobs at a site with Slurm: how much later than with sbatch a code starts, how soon a job is
// submitted, and what many waiting jobs cost.
func measureSites(ctx context.Context, b *bench) error {
	s, err := b.startSlurmSite()
	if err != nil {
		return err
	}
	err = s.measureStarts(ctx, b)
	if err == nil {
		err = s.measureSubmits(ctx, b)
	}
	if err == nil {
		err = s.measureQueue(ctx, b)
	}
	return errors.Join(err, s.agent.stop(), s.stop(), runCommand("scripts/sites/slurm-down", s.state))
}

func runCommand(program string, args ...string) error {
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(out))
	}
	return nil
}

func (b *bench) startSlurmSite() (*slurmSite, error) {
	dir, err := b.scratch("sites")
	if err != nil {
		return nil, err
	}
	s := &slurmSite{dir: dir, calls: filepath.Join(dir, "calls"), state: filepath.Join(dir, "slurm")}
	s.submits = filepath.Join(dir, "submits")
	if err := os.Chmod(b.dir, 0o755); err != nil { // Slurm's own account must reach its folder
		return nil, err
	}
	if err := runCommand("scripts/sites/slurm-up", s.state, "bench", "17800"); err != nil {
		return nil, err
	}
	if err := s.logCalls(); err != nil {
		return nil, err
	}

	codes, err := writeStamp(dir)
	if err != nil {
		return nil, err
	}
	if s.server, err = b.coordinator(dir, auth.HashToken(operator), "definitions = ['"+codes+"']"); err != nil {
		return nil, err
	}
	room := agent.Batch{System: "slurm", Slots: 2 * waitingJobs, Cores: 2 * waitingJobs, MemoryBytes: 1 << 40}
	s.agent, err = b.startAgent(context.Background(), s.server, "stamp", room)
	return s, err
}

// logCalls puts scripts before squeue, sacct and sbatch in PATH that leave a line for each call.
func (s *slurmSite) logCalls() error {
	bin := filepath.Join(s.dir, "bin")
	err := os.Mkdir(bin, 0o755)
	for name, file := range map[string]string{"squeue": s.calls, "sacct": s.calls, "sbatch": s.submits} {
		real, lookErr := exec.LookPath(name)
		script := fmt.Sprintf("#!/bin/sh\necho \"$(date +%%s%%N) $*\" >>'%s'\nexec '%s' \"$@\"\n", file, real)
		err = errors.Join(err, lookErr, os.WriteFile(filepath.Join(bin, name), []byte(script), 0o755))
	}
	return errors.Join(err, os.Setenv("PATH", bin+":"+os.Getenv("PATH")),
		os.Setenv("SLURM_CONF", filepath.Join(s.state, "etc", "slurm.conf")))
}

// startAgent enrols a site that allows some definitions, named between blanks, and starts its agent.
func (b *bench) startAgent(ctx context.Context, s *server, definitions string, room agent.Batch) (*process, error) {
	file, err := enrolSite(ctx, s, definitions, room)
	if err != nil {
		return nil, err
	}
	return b.start(filepath.Dir(file), nil, "consort-agent", "run", "--config", file)
}

// enrolSite enrols a site that allows some definitions, and returns the path of its agent.toml.
func enrolSite(ctx context.Context, s *server, definitions string, room agent.Batch) (string, error) {
	return enrolSiteAt(ctx, s, definitions, room, "")
}

// enrolSiteAt is enrolSite with a work folder.
func enrolSiteAt(ctx context.Context, s *server, definitions string, room agent.Batch, work string) (string, error) {
	invitation, err := s.client.AddSite(ctx, userapi.AddSite{Name: "bench"})
	if err != nil {
		return "", err
	}
	site := filepath.Join(s.dir, "site")
	done, err := agent.Enrol(ctx, agent.EnrolConfig{
		Server: s.url(), Token: invitation.Token, Dir: site, Work: work, Batch: room,
	})
	if err != nil {
		return "", err
	}
	policy := "format = 1\n"
	for name := range strings.FieldsSeq(definitions) {
		policy += "[[allow]]\ndefinition = '" + name + "'\nversion = ['*']\n"
	}
	return done.ConfigFile, os.WriteFile(done.PolicyFile, []byte(policy), 0o600)
}

// measureStarts runs jobs with sbatch and with Consort in turns. Slurm takes up to a second to start a job, probably
// because it looks for jobs at fixed times. So the pauses are random; otherwise one of the two could always wait longer.
func (s *slurmSite) measureStarts(ctx context.Context, b *bench) error {
	var bare, ours times
	for i := range choose(b.quick, 10, 30) + 2 {
		time.Sleep(rand.N(time.Second))
		started, _, err := runStampJob(ctx, s.server)
		if err != nil {
			return err
		}
		time.Sleep(rand.N(time.Second))
		alone, err := s.runBare(ctx)
		if err != nil {
			return err
		}
		if i >= 2 { // the first jobs are slower: the agent downloads the definition
			bare, ours = append(bare, alone), append(ours, started)
		}
	}
	b.table.addFigure("sbatch → first line of the code", bare.show())
	b.table.addFigure("RUN → first line of the code, with Slurm", ours.show())
	return nil
}

// runBare returns the time from the call of sbatch to the first line of the script.
func (s *slurmSite) runBare(ctx context.Context) (time.Duration, error) {
	time.Sleep(400 * time.Millisecond) // as before the job of Consort
	out := filepath.Join(s.dir, "bare")
	begin := time.Now()
	if err := runCommand("sbatch", "--wait", "--output="+out, "--wrap=date +%s%N"); err != nil {
		return 0, err
	}
	text, err := os.ReadFile(out)
	if err != nil {
		return 0, err
	}
	ns, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return time.Unix(0, ns).Sub(begin), errors.Join(err, os.Remove(out), ctx.Err())
}

// measureQueue compares one waiting job with many.
func (s *slurmSite) measureQueue(ctx context.Context, b *bench) error {
	if err := runCommand("sbatch", "--nodes=2", "--exclusive", "--time=60", "--output=/dev/null",
		"--wrap=sleep 3600"); err != nil {
		return err
	}
	one, _, err := s.watchQueue(ctx, b, 1)
	if err != nil {
		return err
	}
	many, cpu, err := s.watchQueue(ctx, b, waitingJobs)
	if err != nil {
		return err
	}
	b.table.addFigure(fmt.Sprintf("queries of Slurm per minute, %s waiting jobs", count(waitingJobs)),
		fmt.Sprintf("%d (%d with one job)", many, one))
	b.table.addFigure("agent's memory, same jobs", mib(s.agent.memory()))
	b.table.addFigure("agent's use of a core, same jobs", fmt.Sprintf("%.1f %%", float64(cpu)/10))
	return nil
}

// watchQueue waits until so many jobs wait in Slurm's queue. It returns the queries of Slurm in a minute, and the
// agent's use of a core in thousandths.
func (s *slurmSite) watchQueue(ctx context.Context, b *bench, jobs int) (queries, cpu int64, err error) {
	for s.waiting() < jobs {
		for range min(jobs-s.waiting(), 100) {
			if _, err := s.submit(ctx, "stamp", false); err != nil {
				return 0, 0, err
			}
		}
		if err := retry.Sleep(ctx, 5*time.Second); err != nil {
			return 0, 0, err
		}
	}

	minute := choose(b.quick, 30*time.Second, time.Minute)
	if err := retry.Sleep(ctx, 15*time.Second); err != nil { // until the agent has no more work with them
		return 0, 0, err
	}
	before, _ := s.agent.cpu()
	queries = -s.queries()
	if err := retry.Sleep(ctx, minute); err != nil {
		return 0, 0, err
	}
	after, _ := s.agent.cpu()
	queries += s.queries()
	return queries * int64(time.Minute/minute), int64(1000 * (after - before) / minute), nil
}

// waiting returns how many jobs of Consort wait in Slurm's queue. Each member of an array counts.
func (s *slurmSite) waiting() int {
	out, _ := exec.Command("/usr/bin/squeue", "--noheader", "--array", "--states=PENDING", "--format=%j").Output()
	return bytes.Count(out, []byte("consort-"))
}

func (s *slurmSite) queries() int64 {
	text, _ := os.ReadFile(s.calls)
	return int64(bytes.Count(text, []byte("\n")))
}
