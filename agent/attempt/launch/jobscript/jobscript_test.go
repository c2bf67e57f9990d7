package jobscript

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/project"
	"consort/agent/attempt/workspace/workspacetest"
	"consort/agent/batch"
)

// prepare returns a job script of a personal site, in a copy of its project.
func prepare(t *testing.T, order *launch.Order, command string, header ...string) (*Launch, *workspace.Ready, launch.Plan) {
	t.Helper()
	t.Setenv("HOME", t.TempDir())
	j := jobtest.New(t)
	j.Site, j.IsLocal = "tycho.ada", false
	lines, _ := json.Marshal(append([]string{}, header...))
	b := workspacetest.Script(t, j, command, fmt.Sprintf(`script.batch.job_name = "fit"
		script.site = { name = %q, as_written = true, slurm = { header = %s } }
		duration = { default = "60s", max = "1h" }`, j.Site, lines))

	l := &Launch{Job: j, Turn: order.Join(j.Lease.Created)}
	l.Announce()
	r := workspacetest.Prepare(t, project.New(&inputs.Stager{Job: j}, workspacetest.Saved{}), b)
	plan, err := l.Prepare(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return l, r, plan
}

func TestSlurmGetsTheScriptsOwnRequest(t *testing.T) {
	l, r, plan := prepare(t, new(launch.Order), "true", "#SBATCH --mem=3G", "#SBATCH --output=logs/out.txt")
	spec := plan.Spec(&r.OnDisk)
	if !slices.Contains(spec.JobScript.Header, "#SBATCH --mem=3G") || spec.JobScript.StartDir != r.Work() || !spec.NoArray {
		t.Errorf("got %+v, want the script's lines and directory, and no array", spec.JobScript)
	}
	if slices.Contains(spec.JobScript.Env, "TZ=UTC") || len(spec.JobScript.Overrides) > 0 {
		t.Errorf("got %+v, want none of Consort's defaults", spec.JobScript)
	}
	if _, err := os.Stat(filepath.Join(r.Work(), "logs")); err != nil || !l.Slot.State().IsShrunk {
		t.Errorf("want the directory of the log (%v), and a slot without resources", err)
	}
}

// TestLogIsReadWhereSlurmWritesIt: the log has lines of an earlier job.
func TestLogIsReadWhereSlurmWritesIt(t *testing.T) {
	l, r, plan := prepare(t, new(launch.Order), "echo fitted", "#SBATCH --output=out.txt")
	path := filepath.Join(r.Work(), "out.txt")
	jobtest.Write(t, path, "earlier\n")
	script := exec.Command("bash", "-c", `bash "$0" >>"$1" 2>&1`, plan.Spec(&r.OnDisk).Wrapper, path)
	script.Dir, script.Env = r.StartDir, append(plan.Slurm.Script.Env, "SLURM_JOB_ID=7", "PATH=/usr/bin:/bin")
	if err := script.Run(); err != nil {
		t.Fatal(err)
	}

	f, log, err := l.OpenLog(jobdir.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	growing, _ := io.ReadAll(log)
	l.copySlurmLogs(batch.Record{Cause: batch.Exited})
	if stored := l.Dir.ReadStart(jobdir.Stdout, 100); string(growing) != "fitted\n" || string(stored) != "fitted\n" {
		t.Errorf("the growing log has %q and the stored one %q, want this job's line in both", growing, stored)
	}
}

func TestEndsThatOnlySlurmKnows(t *testing.T) {
	l, r, plan := prepare(t, new(launch.Order), "true", "#SBATCH --output=/nonexistent/out.txt")
	for want, end := range map[string]batch.Record{
		"Slurm could not open the log /nonexistent/out.txt": {Cause: batch.Unknown},
		"run limit of 5m0s":     {Cause: batch.OverRunLimit, TimeLimit: 5 * time.Minute},
		"cancelled at the site": {Cause: batch.Cancelled},
	} {
		err := l.Judge(r.Bundle, plan, &workspace.Ended{OnDisk: r.OnDisk, End: end}, func() error { return nil })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", end.Cause, err, want)
		}
	}
}

func TestSingletonWaitsForEarlierJob(t *testing.T) {
	order := new(launch.Order)
	first, _, _ := prepare(t, order, "true")
	second, _, plan := prepare(t, order, "true", "#SBATCH --dependency=singleton")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := second.AwaitTurn(ctx, plan); !errors.Is(err, context.Canceled) {
		t.Errorf("while the first job is not submitted: got %v, want a wait", err)
	}
	first.Turn.Leave()
	if _, err := second.AwaitTurn(ctx, plan); err != nil {
		t.Errorf("after the first job is submitted: got %v, want no wait", err)
	}
}
