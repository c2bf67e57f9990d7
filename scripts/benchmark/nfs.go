package main

import (
	"context"
	"errors"
	"fmt"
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

// guestCommand makes this program measure in the guest of sharedfs-up. It prints the cells of each row in a line.
const guestCommand = "nfs-guest"

// The work for the rate of packed jobs. With more cores or shorter jobs, the guest's one CPU would be the limit.
const (
	nfsCores   = 2
	nfsJobs    = 12
	nfsJobTime = 15 * time.Second
)

// nfsScript is the code of all jobs. It prints the time from a process that stays, because NFS flushes the log at the
// end of each process.
const nfsScript = `read -r seconds <` + nfsPlan + `
exec bash -c 'exec 5<> <(:); read -rt 2 -u 5; echo "$EPOCHREALTIME"; read -rt "$0" -u 5; echo "$EPOCHREALTIME" >&2' $((seconds - 2))
`

// nfsPlan has the number of seconds for which the next jobs run.
const nfsPlan = "/mnt/local/seconds"

// measureNFS starts a guest with NFS, and lets this program measure there.
func measureNFS(ctx context.Context, b *bench) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	guest := filepath.Join(b.dir, "nfs")
	defer func() { err = errors.Join(err, runCommand("scripts/sites/sharedfs-down", guest)) }()
	if err := runCommand("env", "OPTIONS=vers=4.2", "scripts/sites/sharedfs-up", guest); err != nil {
		return err
	}

	out, err := exec.CommandContext(ctx, "scripts/sites/sharedfs-on", guest, "login", self, guestCommand, b.bin,
		choose(b.quick, "quick", "full")).Output()
	for line := range strings.Lines(string(out)) {
		if c := strings.Split(strings.TrimSuffix(line, "\n"), "\t"); len(c) == 4 {
			b.table.add(row{c[0], c[1], c[2], c[3]})
		}
	}
	if err != nil {
		return fmt.Errorf("in the guest: %w: %s", err, out)
	}
	return nil
}

// nfsFigures are the results with one place for the work folder.
type nfsFigures struct {
	end, log  times
	packed    time.Duration
	batchJobs int

	idle, running, job nfsRequests // in a minute, in a minute with one job, and for each packed job
}

func (f nfsFigures) rate() string {
	return fmt.Sprintf("%s, %d batch jobs", seconds(f.packed), f.batchJobs)
}

const (
	nfsEndFigure = "NFS: end of the code → COMPLETED"
	nfsLogFigure = "NFS: a line of the log → its reader"
)

var nfsRateFigure = fmt.Sprintf("NFS: %d packed jobs of %v on %d cores", nfsJobs, nfsJobTime, nfsCores)

// measureInGuest prints the rows. A quick run leaves out the comparison with the local disk.
func measureInGuest(bin string, quick bool) error {
	ctx, b := context.Background(), &bench{bin: bin, dir: "/mnt/local", quick: quick}
	cluster := shortCluster{slurmCluster: slurmCluster{"/mnt/local/slurm"}, bench: b}
	_, err := cluster.run(ctx, "/run/sharedfs", "on", "node", "env", "ACCT=0", "NODES=1", "OMIT=JobAcctGatherFrequency",
		fmt.Sprint("CPUS=", nfsCores), "scripts/sites/slurm-up", cluster.state)
	if err != nil {
		return err
	}
	nfs, err := cluster.measureWorkFolder(ctx, "/mnt/shared/work")
	if err != nil {
		return err
	}

	t := &b.table
	if quick {
		t.addFigure(nfsEndFigure, nfs.end.showLongest())
		t.addFigure(nfsLogFigure, nfs.log.showLongest())
		t.addFigure(nfsRateFigure, nfs.rate())
	} else {
		local, err := cluster.measureWorkFolder(ctx, "/mnt/export/local")
		if err != nil {
			return err
		}
		t.add(row{nfsEndFigure + "; against the local disk", nfs.end.showLongest(), local.end.showLongest(), ""})
		t.add(row{nfsLogFigure, nfs.log.showLongest(), local.log.showLongest(), ""})
		t.addWithCeiling(nfsRateFigure, nfs.rate(), local.rate(), local.packed.Seconds()/nfs.packed.Seconds())
	}
	t.addFigure("NFS: requests for each of these jobs", nfs.job.String())
	t.addFigure("NFS: the agent's requests by operation", nfs.job.login.String())
	t.addFigure("NFS: the node's requests by operation", nfs.job.node.String())
	t.addFigure("NFS: requests in a minute with one running job", nfs.running.String())
	t.addFigure("NFS: requests in a minute without jobs", nfs.idle.String())
	for _, r := range t.rows {
		fmt.Println(strings.Join([]string{r.figure, r.value, r.ceiling, r.ratio}, "\t"))
	}
	return nil
}

// measureWorkFolder runs a new coordinator and a site with a work folder.
func (c shortCluster) measureWorkFolder(ctx context.Context, work string) (f nfsFigures, err error) {
	dir, err := c.bench.scratch("site")
	if err != nil {
		return f, err
	}
	codes, err := writeStampScript(dir, nfsScript)
	if err != nil {
		return f, err
	}
	s, err := c.bench.coordinator(dir, auth.HashToken(operator), "definitions = ['"+codes+"']")
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	file, err := enrolSiteAt(ctx, s, "stamp", agent.Batch{System: "slurm", Pack: true}, work)
	if err != nil {
		return f, err
	}
	site, err := startProcess(dir, nil, "/usr/bin/env", c.variable(), filepath.Join(c.bench.bin, "consort-agent"), "run",
		"--config", file)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, site.stop()) }()

	if strings.HasPrefix(work, "/mnt/shared/") {
		if err := f.measureRequests(ctx, s, choose(c.bench.quick, 10*time.Second, time.Minute)); err != nil {
			return f, err
		}
	}
	for range choose(c.bench.quick, 3, 5) {
		if err := f.measureDelays(ctx, s, choose(c.bench.quick, 6*time.Second, 12*time.Second)); err != nil {
			return f, err
		}
	}
	f.job, err = countRequests(nfsJobs, func() error { return f.measurePacked(ctx, s) })
	return f, err
}

func submitNFSJob(ctx context.Context, s *server, d time.Duration) (userapi.Ref, error) {
	if plan, _ := os.ReadFile(nfsPlan); string(plan) != fmt.Sprintln(d.Seconds()) {
		if err := os.WriteFile(nfsPlan, fmt.Appendln(nil, d.Seconds()), 0o600); err != nil {
			return userapi.Ref{}, err
		}
	}
	return s.submit(ctx, "stamp", false, "EXECUTIONDURATION=600")
}

// sinceLine waits for the time that a job prints, and returns how long ago that was at a moment.
func sinceLine(
	ctx context.Context, s *server, job userapi.Ref, stream string, moment func() time.Time,
) (time.Duration, error) {
	for {
		chunk, err := s.client.Log(ctx, job.ID, stream, 0, 30*time.Second)
		if err != nil {
			return 0, err
		}
		if len(chunk.Data) > 0 || chunk.Complete {
			printed, err := strconv.ParseFloat(strings.TrimSpace(string(chunk.Data)), 64)
			return moment().Sub(time.UnixMicro(int64(printed * 1e6))), err
		}
	}
}

func (f *nfsFigures) measureDelays(ctx context.Context, s *server, jobTime time.Duration) error {
	job, err := submitNFSJob(ctx, s, jobTime)
	if err != nil {
		return err
	}
	log, err := sinceLine(ctx, s, job, "stdout", time.Now)
	if err := errors.Join(err, s.waitWithoutPauses(ctx, job)); err != nil {
		return err
	}
	completed := time.Now()
	end, err := sinceLine(ctx, s, job, "stderr", func() time.Time { return completed })
	f.log, f.end = append(f.log, log), append(f.end, end)
	return err
}

func (f *nfsFigures) measurePacked(ctx context.Context, s *server) (err error) {
	begin, jobs := time.Now(), make([]userapi.Ref, nfsJobs)
	for i := range jobs {
		if jobs[i], err = submitNFSJob(ctx, s, nfsJobTime); err != nil {
			return err
		}
	}
	batchJobs := map[string]bool{}
	for _, ref := range jobs {
		if err := s.waitCompleted(ctx, ref); err != nil {
			return err
		}
		f.packed = time.Since(begin)
		job, err := s.client.Job(ctx, ref.ID)
		if err != nil {
			return err
		}
		batchJobs[job.Attempts[0].BatchID] = true
	}
	f.batchJobs = len(batchJobs)
	return nil
}

// measureRequests counts the requests of an agent that has had no job yet, and in the second period of a job.
func (f *nfsFigures) measureRequests(ctx context.Context, s *server, period time.Duration) (err error) {
	wait := func() error { return retry.Sleep(ctx, period) }
	if err := retry.Sleep(ctx, 5*time.Second); err != nil { // until the agent has started
		return err
	}
	if f.idle, err = countRequests(period.Minutes(), wait); err != nil {
		return err
	}
	job, err := submitNFSJob(ctx, s, 2*period+5*time.Second)
	if err := errors.Join(err, wait()); err != nil {
		return err
	}
	f.running, err = countRequests(period.Minutes(), wait)
	return errors.Join(err, s.waitCompleted(ctx, job))
}
