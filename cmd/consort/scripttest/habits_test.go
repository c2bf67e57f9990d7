package scripttest

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

const ownSitePage = "docs/users/own-site.md"

// differences are all that may differ from sbatch.
var differences = []struct {
	runs, facts string // regular expressions; a run is HABIT/WAY
	inManual    string
}{
	{"", `^variable CONSORT_`, "begin with `CONSORT_`"},
	{"", `^variable (OLDPWD|SHLVL)=`, "`OLDPWD` and `SHLVL`"},
	{"", `^variable SLURM_SUBMIT_HOST=`, "`SLURM_SUBMIT_HOST`"},
	{"", `^request Command=`, "`Command`"},
	{"^login-shell/", `^variable BASH_FUNC__module_raw`, "`slurm_script`"}, // Modules looks at the name of the process
	{"^standard-input/", `^variable SLURM_JOB_NAME=sbatch `, "`SLURM_JOB_NAME`"},
	{"^array-.*/" + inCopy, `^request Array`, "a Slurm job of its own"},
	{"^array-step/" + inCopy, `^request Std(Out|Err)=`, "a Slurm job of its own"}, // scontrol does not fill in %3a
	{"^after", `^variable SLURM_JOB_DEPENDENCY=`, "`SLURM_JOB_DEPENDENCY`"},       // the first job may have ended already
	{"^after", `^request KillOInInvalidDependent=`, "`--kill-on-invalid-dep=no`"},
	{"^singleton-", `^variable SLURM_JOB_DEPENDENCY=`, "after `singleton`"},
}

func TestDifferencesAreInManual(t *testing.T) {
	page, err := os.ReadFile(testenv.RepositoryPath(ownSitePage))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Differences from sbatch\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section = strings.Join(strings.Fields(section), " ")

	for _, d := range differences {
		if !strings.Contains(section, d.inManual) {
			t.Errorf("want %q among the differences in %s", d.inManual, ownSitePage)
		}
	}
}

func needHabitCluster(t *testing.T) {
	testenv.NeedRoot(t, "for sshd and two accounts")
	testenv.Need(t, "sshd", "tcsh", "modulecmd", "/usr/bin/python3")
}

// TestHabits runs job scripts with sbatch and with Consort. Without -soak, it runs a few scripts, each in one way.
func TestHabits(t *testing.T) {
	needHabitCluster(t)
	t.Parallel()
	onEachSlurm(t, keepsHabits)
}

func keepsHabits(t *testing.T, c *cluster) {
	var running sync.WaitGroup // t.Parallel would allow too few at a time
	running.Go(func() {
		t.Run("manual", func(t *testing.T) { c.laptop.in(t).followPage(ownSitePage) })
	})
	running.Go(func() { t.Run("refusals", c.refusesAtOnce) })
	if !testenv.SoakTier() {
		for name, way := range map[string]string{
			"plain": onCluster, "afterok": withChdir, "array-range": inCopy, "array-step-waits": onCluster,
		} {
			running.Go(func() { c.compareHabit(t, readHabits(t, name)[0], []string{way}) })
		}
		running.Wait()
		t.Run("singleton with a priority", c.refusesUrgentSingleton)
		return
	}

	for _, h := range readHabits(t, "*") {
		running.Go(func() { c.compareHabit(t, h, h.ways()) })
	}
	running.Wait()
	t.Run("large jobs", c.queuesLargeJobs)
	t.Run("order of singletons", c.keepsSingletonsInOrder)
	t.Run("singleton after waiting jobs", c.refusesSingletonAfterNamesakes)
	t.Run("singleton with a priority", c.refusesUrgentSingleton)
}

// keepsSingletonsInOrder submits a job whose many files take long to prepare, and then a job without such files.
func (c *cluster) keepsSingletonsInOrder(t *testing.T) {
	c.laptop.in(t).ok(`for name in first second; do
			mkdir -p ~/ordered/$name
			printf '#!/bin/sh\n#SBATCH -J ordered -d singleton --hold --comment=%s\n' $name >~/ordered/$name/job
		done
		cd ~/ordered/first; for i in $(seq 3000); do echo $i >$i.txt; done
		consort run --detach --yes job
		cd ../second; consort run --detach job`)

	ada := c.ada.in(t)
	ada.until("[ $(squeue -h -n ordered | wc -l) = 2 ]")
	ada.ok("squeue -h -n ordered --sort=i -o %k", "first\nsecond")
}

// refusesSingletonAfterNamesakes submits jobs and arrays that Slurm cannot see yet, under the same name and under others.
func (c *cluster) refusesSingletonAfterNamesakes(t *testing.T) {
	ada := c.ada.in(t)
	const submit = "cd ~/turns; consort sbatch --wrap true "
	ada.ok("mkdir ~/turns")
	idOf := func(options string) string { return ada.ok(submit + options + " --parsable 2>~/turns.said") }
	held := ada.ok("cd ~/turns; consort run --detach --sbatch=--hold true 2>~/turns.said") // Slurm cannot wait for a copy
	waiting := ada.ok("export SBATCH_JOB_NAME=fit_z0.5; " + submit + "--parsable 2>/dev/null -d afterok:" + held)
	array := idOf("-J fit_z0.7 --array=1-2 --name turns -d afterok:" + held)

	ada.want(1, submit+"-J fit_z0.5 -d singleton", "consort job wait "+waiting)
	ada.want(1, submit+"-J fit_z0.7 --array=1-2 -d singleton", "consort sweep wait "+array)
	ada.want(1, submit+"-J free -d singleton,afterok:"+held, "Slurm cannot wait for job "+held)
	ada.want(1, submit+"-J free -d singleton --array=1-2 --max-failures 1", "as jobs of their own")
	ada.ok(submit + "-J free -d singleton --wait")

	const forPBS = `cd ~/turns; printf '#!/bin/sh\n#SBATCH -J other\n#PBS -N chain\n' | tee step1 >step2; consort sbatch `
	step := ada.ok(forPBS + "--parsable -d afterok:" + held + " step1 2>/dev/null")
	ada.want(1, forPBS+"-d singleton step2", step)
	const components = `cd ~/turns; printf '#!/bin/sh\n#SBATCH -J ocean\n#SBATCH hetjob\n#SBATCH -J air\n' >coupled; `
	coupled := ada.ok(components + "consort sbatch --parsable -d afterok:" + held + " coupled 2>/dev/null")
	ada.want(1, submit+"-J air -d singleton", coupled)

	long := idOf("-J " + strings.Repeat("é", 70))
	ada.ok("consort job get -o json "+long, `"`+strings.Repeat("é", 63)+`…"`)

	ada.ok("consort job abort " + held + "; ! consort job wait " + waiting)
	ada.ok(submit + "-J fit_z0.5 -d singleton --wait")
}

// refusesUrgentSingleton lets jobs wait for their site, where a higher priority would change their order.
func (c *cluster) refusesUrgentSingleton(t *testing.T) {
	u := c.laptop.in(t)
	u.ok(`mkdir ~/urgent; printf '#!/bin/sh\n#SBATCH -J urgent -d singleton\n' >~/urgent/job`)
	const site = "consort --token " + coordtest.Operator + " site "
	u.ok(site + "drain tycho.alice")
	defer u.ok(site + "resume tycho.alice")

	const run = "cd ~/urgent; consort run --detach "
	first := u.ok(run + "job 2>/dev/null")
	second := u.ok(run + "job 2>/dev/null")
	u.want(125, run+"--priority 5 job", "cannot wait for the job "+second)
	u.want(1, "consort job submit --priority 5 --like "+first, "cannot wait for the job "+second)
	u.want(125, run+"--array 1-2 job", "--dependency=singleton needs a job that enters Slurm's queue at once")
}

// queuesLargeJobs submits more than the cluster has. All of it must wait in Slurm, where waiting raises the priority.
func (c *cluster) queuesLargeJobs(t *testing.T) {
	ada := c.ada.in(t)
	ada.ok("for i in 1 2; do consort sbatch --hold -J large -p low -N 2 -n 128 --wrap true; done")
	ada.until("[ $(squeue -h -n large | wc -l) = 2 ]")
}

// refusesAtOnce makes mistakes while a job is held in Slurm's queue.
func (c *cluster) refusesAtOnce(t *testing.T) {
	u := c.laptop.in(t)
	const submit = "cd ~/held; consort sbatch --chdir tycho:~/held --wrap true "
	c.ada.in(t).ok("mkdir ~/held")
	held := u.ok("mkdir ~/held; echo A >~/held/par; " + submit + "--parsable --hold --with par 2>/dev/null")
	u.until("consort job get -o json " + held + " | grep -q batchId")

	u.ok(submit+"--test-only", "to start at")
	u.want(1, submit+"--test-only -p none", "nvalid partition")
	u.want(1, submit+"-p none -d afterok:"+held, "nvalid partition", "!Submitted")
	u.want(1, "echo B >~/held/par; "+submit+"--wait --with par", "needs its own version")
	u.ok("consort job abort " + held)
}

func TestHabitsOnNFS(t *testing.T) {
	testenv.Soak(t)
	needHabitCluster(t)
	testenv.Build{Failpoints: true}.Programs(t)

	// Slurm's own jobs see a stop file only when the cache has expired, so this one is short.
	sitetest.OnSharedFS(t, []string{"OPTIONS=vers=4.2,actimeo=10"}, func(t *testing.T, nfs *sitetest.SharedFS) {
		c := newHabitCluster(t, nfs)
		for name, way := range map[string]string{"stop-file": onCluster, "requeue": withChdir, "array-range": inCopy} {
			c.compareHabit(t, readHabits(t, name)[0], []string{way})
		}
		t.Run("edit", c.followsEditedRun)
	})
}

// followsEditedRun replaces a file that the node has just read, and sees the new text in the log while the job runs.
func (c *cluster) followsEditedRun(t *testing.T) {
	ada := c.ada.in(t)
	laptop := c.laptop.in(t)
	ada.ok(`mkdir ~/edit; cd ~/edit; echo omega=0.2 >params; srun cat params
		printf '%s\n' '#!/bin/sh' '#SBATCH -t 9' 'cat params' 'until [ -e stop ]; do sleep 1; done' >job`)
	job := laptop.ok("echo omega=0.3 >params; consort sbatch --parsable --chdir tycho:~/edit --with params job 2>~/said")
	laptop.until("consort job logs " + job + " | grep -q omega")

	ada.ok("cd ~/edit; touch stop; cat .consort-replaced/*/params", "omega=0.2")
	laptop.ok("consort run --attach "+job, "omega=0.3")
}

func (c *cluster) compareHabit(t *testing.T, h habit, ways []string) {
	t.Run(h.name, func(t *testing.T) {
		got := make([][]string, len(ways))
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() {
			for i, way := range ways {
				t.Run(way, func(t *testing.T) { got[i] = c.runHabit(t, h, way) })
			}
		})

		want := c.runHabit(t, h, withSbatch)
		all := strings.Join(want, "\n")
		for _, text := range []string{h.comment("want"), "request JobId=ID", "variable SLURM_JOB_ID=ID"} {
			if text == "" || !strings.Contains(all, text) {
				t.Fatalf("want %q among the facts of sbatch:\n%s", text, all)
			}
		}

		running.Wait()
		for i, way := range ways {
			if got[i] != nil { // otherwise the subtest has failed, or was not selected
				compareFacts(t, h.name+"/"+way, got[i], want)
			}
		}
	})
}

func compareFacts(t *testing.T, run string, got, want []string) {
	surplus := map[string]int{}
	for _, fact := range got {
		surplus[fact]++
	}
	for _, fact := range want {
		surplus[fact]--
	}

	for _, fact := range slices.Sorted(maps.Keys(surplus)) {
		switch {
		case surplus[fact] == 0, mayDiffer(run, fact):
		case surplus[fact] > 0:
			t.Errorf("%s: only with Consort: %s", run, fact)
		default:
			t.Errorf("%s: only with sbatch: %s", run, fact)
		}
	}
}

func mayDiffer(run, fact string) bool {
	for _, d := range differences {
		if regexp.MustCompile(d.runs).MatchString(run) && regexp.MustCompile(d.facts).MatchString(fact) {
			return true
		}
	}
	return false
}
