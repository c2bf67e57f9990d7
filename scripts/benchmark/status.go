package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/shared/delivery"
	"consort/shared/filelist"
)

// statusCost is what a project with one job for each data file costs.
type statusCost struct {
	disk, memory int64
	cpu          time.Duration
}

// measureStatus compares "consort status" in two such projects.
func measureStatus(ctx context.Context, b *bench) error {
	jobs := choose(b.quick, 1000, 10_000)
	var costs []statusCost
	for _, n := range []int{jobs, jobs / 10} {
		err := b.withReadsProject(ctx, 1, false, func(p readsProject) error {
			if err := p.recordJobs(ctx, n); err != nil {
				return err
			}
			cost, err := p.costOfStatus(ctx)
			costs = append(costs, cost)
			return err
		})
		if err != nil {
			return err
		}
	}

	name := fmt.Sprintf("%d jobs; against a tenth of them", jobs)
	addMultiple(&b.table, "records on the disk, "+name, costs[0].disk, costs[1].disk, decimalBytes)
	addMultiple(&b.table, "CPU time of status, "+name, costs[0].cpu, costs[1].cpu, ms)
	addMultiple(&b.table, "peak memory of status, "+name, costs[0].memory, costs[1].memory, mib)
	return nil
}

// recordJobs runs the job for the first of n data files, and records the same step for each of the others.
func (p readsProject) recordJobs(ctx context.Context, n int) error {
	err := p.shell(ctx, fmt.Sprintf(`mkdir data out; echo 'sed s/^/x/ $1 >$2' >a.sh
		seq 0 %d | split -d -a 5 -l 1 --additional-suffix .dat - data/N
		"$0" run --only-named a.sh data/N00000.dat out/N00000.txt`, n-1))
	if err != nil {
		return err
	}
	work := delivery.WithoutLinks(filepath.Join(p.dir, "work"))
	record, err := history.Open(filepath.Join(p.dir, ".config", "consort"), work, work)
	if err != nil {
		return err
	}

	ran := record.Steps()[0]
	record.LoadInputs(ran)
	for i := 1; i < n && err == nil; i++ {
		err = recordLike(record, ran, i)
	}
	return err
}

func recordLike(record *history.Record, ran *history.Step, i int) error {
	rename := strings.NewReplacer("N00000", fmt.Sprintf("N%05d", i)).Replace
	data := strconv.Itoa(i) + "\n"
	s := record.NewStep(ran.Dir, ran.Project, time.Now())
	s.Federation, s.Version, s.Main, s.Options = ran.Federation, ran.Version, ran.Main, ran.Options
	s.ID = fmt.Sprintf("%s%05d", ran.ID[:len(ran.ID)-5], i)
	s.Words = strings.Fields(rename(strings.Join(ran.Words, " ")))
	s.Inputs = &history.Inputs{Files: map[string]history.Input{}, Present: ran.Inputs.Present, IsWhole: true}
	s.IsDelivered = true

	for path, in := range ran.Inputs.Files {
		if in.IsData {
			in.SHA256, in.Size = filelist.Hash([]byte(data)), int64(len(data))
		}
		s.Inputs.Files[rename(path)] = in
	}
	for path, out := range ran.Outputs {
		if err := os.WriteFile(rename(path), []byte("x"+data), 0o600); err != nil {
			return err
		}
		out.SHA256, out.Size = filelist.Hash([]byte("x"+data)), int64(len(data)+1)
		out.Job, out.Result = s.ID, rename(out.Result)
		s.Add(rename(path), out)
	}
	return record.Save(s)
}

// costOfStatus takes the best time of three runs, which must find everything up to date.
func (p readsProject) costOfStatus(ctx context.Context) (cost statusCost, _ error) {
	debug.FreeOSMemory()
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // a child starts with this process's peak
		return cost, err
	}

	cost.cpu = time.Hour
	for range 3 {
		cmd := exec.CommandContext(ctx, p.program, "status", "--check")
		cmd.Dir, cmd.Stderr = filepath.Join(p.dir, "work"), os.Stderr
		cmd.Env = []string{"CONSORT_SERVER=" + p.url(), "HOME=" + p.dir, "PATH=" + os.Getenv("PATH")}
		if err := cmd.Run(); err != nil {
			return cost, errors.Join(errors.New("consort status --check"), err)
		}
		cost.cpu = min(cost.cpu, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
		cost.memory = max(cost.memory, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss<<10)
	}

	err := filepath.WalkDir(filepath.Join(p.dir, ".config", "consort", "records"), func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			cost.disk += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	return cost, err
}
