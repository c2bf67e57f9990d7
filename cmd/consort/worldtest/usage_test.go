package worldtest

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// siteEnergy gives 15 Wh for a core hour, and 300 Wh for a GPU hour.
var siteEnergy = &policy.Energy{WattsPerCore: 10, WattsPerGPU: 200, PUE: 1.5, GramsPerKWh: new(100.0)}

// accountedJob is a job in Slurm's accounting.
type accountedJob struct{ cores, gpus, seconds float64 }

var gpusOfJob = regexp.MustCompile(`gpu(?::\w+)?[=:](\d+)`)

// accounted returns all jobs that Slurm has ended, by id.
func accounted(cluster *slurmtest.Cluster) map[string]accountedJob {
	jobs := map[string]accountedJob{}
	for line := range strings.Lines(cluster.Run("sacct", "-aXnP", "-S", "now-1days", "-o", "JobIDRaw,End,AllocCPUS,ElapsedRaw,AllocTRES")) {
		if f := strings.Split(strings.TrimSpace(line), "|"); len(f) == 5 && f[1] != "Unknown" {
			var j accountedJob
			j.cores, _ = strconv.ParseFloat(f[2], 64)
			j.seconds, _ = strconv.ParseFloat(f[3], 64)
			if m := gpusOfJob.FindStringSubmatch(f[4]); m != nil {
				j.gpus, _ = strconv.ParseFloat(m[1], 64)
			}
			jobs[f[0]] = j
		}
	}
	return jobs
}

// compareSumsWith compares the sums of all jobs so far with Slurm's accounting. Slurm counts whole seconds, from before
// the start of the code until after its end.
func (u *user) compareSumsWith(cluster *slurmtest.Cluster) {
	const sleep = 4
	u.wait(u.run("mpi"), uws.Completed)
	u.wait(u.run("gpu", definition.ResourcePrefix+"gpus", "2"), uws.Completed)
	u.wait(u.run("flaky"), uws.Completed)
	long := u.run("work", "seconds", fmt.Sprint(sleep))
	u.wait(long, uws.Completed)

	list, err := u.client.Jobs(u.Context(), userapi.JobQuery{})
	u.noError(err)
	var attempts []userapi.Attempt
	jobs := 0.0
	for _, j := range list.Jobs {
		ran := u.job(userapi.Ref{ID: j.ID}).Attempts
		attempts, jobs = append(attempts, ran...), jobs+min(1, float64(len(ran)))
	}
	slurm := map[string]accountedJob{}
	eventually(u, "Slurm has accounted for all attempts", func() error {
		all := accounted(cluster) // with the agent's trial jobs
		for _, a := range attempts {
			if slurm[a.BatchID] = all[a.BatchID]; all[a.BatchID].cores == 0 {
				return fmt.Errorf("job %s is not among %v", a.BatchID, all)
			}
		}
		return nil
	})
	var coreSeconds, gpuSeconds, most float64
	for _, a := range attempts {
		j := slurm[a.BatchID]
		coreSeconds, gpuSeconds = coreSeconds+j.cores*a.WallSeconds, gpuSeconds+j.gpus*a.WallSeconds
		most += j.cores * (j.seconds + 2)
	}

	footprint, _ := u.cli(0, "prov", "footprint", long.ID+"/answer")
	u.wantParts(footprint, "10 W per core, 200 W per GPU, PUE 1.5, 100 g per kWh", "Energy is estimated")
	u.cli(0, "job", "rm", long.ID)
	out, _ := u.cli(0, "usage", "--by", "group,site", "--after", "2020-01-01", "--before", "2999-01-01", "-o", "csv")
	table, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil || len(table) != 2 || table[1][1] != "here" {
		u.Fatalf("want one row for the site, got %v:\n%s", err, out)
	}
	got := map[string]float64{}
	for i, name := range table[0] {
		got[name], _ = strconv.ParseFloat(table[1][i], 64)
	}
	u.Logf("%s\nSlurm: %v", out, slurm)
	for name, want := range map[string]float64{
		"jobs": jobs, "attempts": float64(len(slurm)), "core_hours": coreSeconds / 3600, "gpu_hours": gpuSeconds / 3600,
		"energy_kwh": (0.015*coreSeconds + 0.3*gpuSeconds) / 3600,
	} {
		if math.Abs(got[name]-want) > 0.01*want+1e-6 {
			u.Errorf("%s is %v; by what Slurm has allocated, it is %v", name, got[name], want)
		}
	}
	if seconds := got["core_hours"] * 3600; seconds < sleep-1 || seconds > most {
		u.Errorf("%v core seconds, want from %d up to the %v of Slurm", seconds, sleep-1, most)
	}
}

// TestBudgetCommands lets a job wait for a budget.
func TestBudgetCommands(t *testing.T) {
	u := newInProcess(t).userIn(t)
	period := []string{"anonymous", "--after", "2020-01", "--before", "2039-01"}
	u.cli(0, append([]string{"budget", "set", "--core-hours", "0"}, period...)...)
	id, warning := u.cli(0, "job", "submit", "work")
	u.wantParts(warning, "Warning: the group anonymous has used up its budget of 0 core hours")
	why, _ := u.cli(0, "job", "why", id)
	u.wantParts(why, "the job waits until that period ends")
	list, _ := u.cli(0, "budget", "ls")
	u.wantParts(list, "1 Jan 2020 to 31 Dec 2038", "Used up")

	u.cli(0, append([]string{"budget", "set", "--core-hours", "1e3"}, period...)...)
	u.wait(userapi.Ref{Definition: "work", ID: id}, uws.Completed)
	_, left := u.cli(0, "job", "submit", "work", "--dry-run")
	u.wantParts(left, "has used 0 % of its budget of 1000 core hours")
	u.cli(0, append([]string{"budget", "rm"}, period...)...)
	u.cli(1, append([]string{"budget", "rm"}, period...)...)

	sums, _ := u.cli(0, "usage", "--by", "code,month")
	u.wantParts(sums, "CODE", "CORE HOURS", "work", "(total)")
	u.cli(2, "usage", "--after", "2026-01")
	u.cli(2, "usage", "-o", "csv")
}

// wantCounted checks that the sums have a job from before the upgrade, with the time that its site had measured.
func (o *observatory) wantCounted(id string) {
	var job userapi.Job
	o.must(json.Unmarshal([]byte(o.asAda("job", "get", id, "-o", "json")), &job))
	eventually(o, "the stored jobs are counted", func() error {
		var sums userapi.UsageSums
		var own userapi.Footprint
		o.must(json.Unmarshal([]byte(o.asAda("usage", "--by", "code", "--code", job.Definition, "-o", "json")), &sums))
		o.must(json.Unmarshal([]byte(o.asAda("prov", "footprint", id, "--alone", "-o", "json")), &own))
		if len(sums.Notes) > 0 || own.Total.Jobs != 1 || sums.Total.CoreHours < own.Total.CoreHours ||
			own.Total.CoreHours*3600 < job.Attempts[0].WallSeconds-0.001 {
			return fmt.Errorf("the sums are %+v, and the job has %+v", sums, own)
		}
		return nil
	})
}
