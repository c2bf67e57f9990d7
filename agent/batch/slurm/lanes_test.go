package slurm_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

const wholePartition = "PartitionName=whole Nodes=ALL OverSubscribe=EXCLUSIVE"

// laneSite submits jobs that call srun to one node.
type laneSite struct {
	*testing.T
	site     *sitetest.Site
	node     string
	each     siteapi.Resources
	settings slurm.Settings
	place    string        // the partition
	limit    time.Duration // that the wrapper of the first job keeps; 0: none
	apart    bool          // the lanes have real cores of their own

	work string
}

// laneFunctions are in a file that scripts and tasks read. meet waits for the other lane, so no test passes if one lane
// waits until the other has ended.
const laneFunctions = `
meet() { : >"../../$1.$lane"; until [ -e "../../$1.0" ] && [ -e "../../$1.1" ]; do sleep 0.1; done; }
show() {
	echo "cpus=$(awk '/^Cpus_allowed_list/ { print $2 }' /proc/self/status)" "gpus=$CUDA_VISIBLE_DEVICES" \
		"$SLURM_CPUS_PER_TASK $SLURM_CPUS_ON_NODE $SLURM_GPUS_ON_NODE $SLURM_MEM_PER_NODE"
}
`

// run submits scripts, which can use laneFunctions. "./task COMMANDS" does the same in a step.
func (s *laneSite) run(scripts ...string) (jobs []batchtest.Tracked, specs []batch.Spec) {
	s.Helper()
	s.work = s.TempDir()
	conf := filepath.Join(s.site.Dir, "etc/slurm.conf")
	for i, script := range scripts {
		spec := batchtest.NewSpec(s, s.work, "")
		spec.Resources, spec.RunLimit = s.each, time.Hour/2
		spec.Placement = batch.Placement{Partition: s.place, Options: []string{"--nodelist=" + s.node}}
		task := fmt.Sprintf("#!/bin/sh\nPATH=%s/bin:/usr/bin:/bin lane=%d\n%seval \"$1\"\n", s.site.Dir, i, laneFunctions)
		if err := os.WriteFile(filepath.Join(spec.WorkDir, "task"), []byte(task), 0o700); err != nil {
			s.Fatal(err)
		}
		program := batch.Program{
			Job: spec.Job, Epoch: 1, Args: []string{"./task", script}, WorkDir: spec.WorkDir, Variables: slurm.Variables,
			Env: []string{
				"PATH=/usr/bin:/bin", "SLURM_CONF=" + conf, "HOME=" + spec.WorkDir,
				"OMPI_ALLOW_RUN_AS_ROOT=1", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1", "TMPDIR=" + spec.WorkDir,
			},
			Stdout: filepath.Join(spec.Dir, "stdout"), Stderr: filepath.Join(spec.Dir, "stderr"),
			Srun: filepath.Join(s.site.Dir, "bin/srun"), // the wrapper calls the scancel next to it
		}
		if i == 0 {
			program.RunLimit = s.limit
		}
		if _, err := batch.WriteWrapper(spec.Dir, program); err != nil {
			s.Fatal(err)
		}
		specs = append(specs, spec)
		s.Cleanup(func() {
			if errors, _ := os.ReadFile(program.Stderr); s.Failed() {
				s.Logf("standard error of job %d:\n%s", i, errors)
			}
		})
	}
	system := slurm.New(slurm.Config{ConfFile: conf, Settings: s.settings})
	return batchtest.NewPacker(s.T, system, s.work, true).SubmitAll(specs...), specs
}

// wantSuccess also checks that the job shared its batch job with another one.
func (s *laneSite) wantSuccess(j, other batchtest.Tracked) {
	s.Helper()
	if r := j.WaitEnd(batch.Exited); !r.Succeeded() || j.Ref().ID != other.Ref().ID {
		s.Errorf("got %+v in %s, want a success in %s", r, j.Ref().ID, other.Ref().ID)
	}
}

// TestLanes runs scripts that start steps. One cluster confines steps to their cores and GPUs, as most sites do. The
// other one does not, so it can have more cores than this machine.
func TestLanes(t *testing.T) {
	testenv.Need(t, "mpirun")
	testenv.NeedRoot(t, "to confine steps")
	if _, err := os.Stat("/sys/fs/cgroup/cpuset"); err != nil || runtime.NumCPU() < 2 {
		testenv.Skip(t, "needs two cores and control groups of version 1, to confine steps")
	}
	suites := map[string]string{"installed": ""}
	if testenv.SoakTier() {
		suites["24.11"], suites["26.05"] = "trixie", "sid"
	} else {
		t.Parallel()
	}

	for name, suite := range suites {
		t.Run(name, func(t *testing.T) {
			var all sync.WaitGroup
			defer all.Wait()
			start := func(cores int, confine bool, tests map[string]func(*laneSite)) {
				cluster := slurmtest.Start(t, slurmtest.Options{
					Nodes: len(tests), Cores: 2 * cores, GPUs: 3, NoAccounting: true, Lines: []string{wholePartition},
					Suite: suite, Confine: confine,
				})
				if suite != "" && confine {
					t.Setenv("PATH", cluster.Dir+"/bin:"+os.Getenv("PATH"))
				}
				nodes := strings.Fields(cluster.Run("sinfo", "-hN", "-p", "main", "-o", "%N"))
				for name, test := range tests {
					s := &laneSite{
						site: cluster.Site, node: nodes[0], place: "whole", apart: cores == 1,
						each: siteapi.Resources{Cores: cores, GPUs: 1, MemoryBytes: 128 << 20},
					}
					nodes = nodes[1:]
					all.Go(func() { t.Run(name, func(t *testing.T) { s.T = t; test(s) }) })
				}
			}
			start(1, true, map[string]func(*laneSite){
				"Confined": confinedSteps, "Memory": stepOverMemory, "Abort": abortedStep, "RunLimit": stepOverLimit,
				"ChosenCores": chosenBySlurm("--exact"), "ChosenGPUs": chosenBySlurm("--gpus=1"), "TwoSteps": twoSteps,
			})
			start(2, false, map[string]func(*laneSite){"Threads": stepsWithThreads, "OneLane": stepsInOneLane})
		})
	}
}

// compareSteps checks that the tasks of each launcher have what their script has. It returns that for both jobs.
func (s *laneSite) compareSteps(meet string, launchers ...string) (shares [2][]string) {
	script := "set -e; show"
	for i, launcher := range launchers {
		script += fmt.Sprintf("; %s ./task '%s %d; show'", launcher, meet, i)
	}
	launchers = slices.Concat([]string{"the script"}, launchers)

	jobs, _ := s.run(script, script)
	for i, j := range jobs {
		j.WaitState(batch.Ended)
		s.wantSuccess(j, jobs[0])
		lines := strings.Split(strings.TrimSpace(j.Output("\n")), "\n")
		if len(lines) != len(launchers) {
			s.Fatalf("job %d wrote %q, want a line for each of %q", i, lines, launchers)
		}
		for n, line := range lines {
			if line != lines[0] {
				s.Errorf("job %d: %s has %q, want %q", i, launchers[n], line, lines[0])
			}
		}
		if want := fmt.Sprintf(" %d %[1]d 1 128", s.each.Cores); !strings.HasSuffix(lines[0], want) {
			s.Errorf("job %d has %q, want the cores, GPUs and memory%s", i, lines[0], want)
		}
		shares[i] = strings.Fields(lines[0])
	}
	return shares
}

func (s *laneSite) compareLanes(launchers ...string) {
	shares := s.compareSteps("meet", launchers...)
	if a, b := shares[0], shares[1]; s.apart && a[0] == b[0] || a[1] == b[1] {
		s.Errorf("the lanes have %q and %q, want different cores and GPUs", a, b)
	}
}

func confinedSteps(s *laneSite) {
	// The simulated node has another name than the machine, so mpirun goes through srun, unless it ignores Slurm.
	s.compareLanes("srun", "srun -n1 -c1", "srun --export=NONE", "srun --cpu-bind=cores", "mpirun",
		"mpirun -n 1 --mca ras ^slurm --mca plm isolated")
}

func stepsWithThreads(s *laneSite) {
	s.settings = slurm.Settings{MemoryOption: "--mem-per-cpu", GPUsOption: "--gpus-per-node"}
	s.compareLanes("srun", "srun --exact", "srun --exclusive -n1 -c2")
}

func stepsInOneLane(s *laneSite) {
	s.place, s.each.Cores = "main", 3
	s.compareSteps(":", "srun", "srun --exact -n1")
}

// chosenBySlurm: with this option, Slurm gives both steps the same core or GPU. Only its owner may use it.
func chosenBySlurm(option string) func(*laneSite) {
	return func(s *laneSite) {
		script := "show; meet start; srun " + option + " ./task show"
		jobs, specs := s.run(script, script)
		refused := 0
		for i, j := range jobs {
			j.WaitState(batch.Ended)
			own, step, _ := strings.Cut(j.Output("\n"), "\n")
			want := own + "\n"
			if batch.HasOutgrownLane(specs[i].Dir) {
				refused, want = refused+1, ""
			}
			if step != want {
				s.Errorf("the step of job %d wrote %q, want %q", i, step, want)
			}
		}
		if refused != 1 {
			s.Errorf("%d steps were refused, want 1", refused)
		}
	}
}

// twoSteps: together, they would have twice the memory of their lane.
func twoSteps(s *laneSite) {
	jobs, specs := s.run("srun ./task ': >first; exec sleep 600' & until [ -e first ]; do sleep 0.1; done; "+
		"srun ./task ': >second'; kill $!", "srun true; srun true")
	jobs[0].WaitState(batch.Ended)
	if _, err := os.Stat(filepath.Join(specs[0].WorkDir, "second")); err == nil || !batch.HasOutgrownLane(specs[0].Dir) {
		s.Error("a second step has run beside the first one, want the end of the attempt")
	}
	s.wantSuccess(jobs[1], jobs[0])
}

// waitForKill waits for the end of a code that uses all memory. In a shared lane, the samples decide about the cause.
func waitForKill(t *testing.T, j batchtest.Tracked, spec batch.Spec) {
	t.Helper()
	j.WaitState(batch.Ended)
	if s := batch.ReadSamples(spec.Dir); s.NodeRanOut && max(s.TotalBytes, s.LargestBytes) <= spec.Resources.MemoryBytes {
		j.WaitEnd(batch.Unknown)
	} else {
		j.WaitEnd(batch.OutOfMemory)
	}
}

// killInLane returns the cause of a code whose step is killed at its limit. Only root can give a lane its own limit.
func killInLane() batch.Cause {
	if os.Getuid() == 0 {
		return batch.OutOfMemory
	}
	return batch.Unknown
}

// besideStep runs a script, which ends for a cause, while the other lane is in a step. The script must call meet start.
// An end must leave no step behind, and must not harm the neighbour.
func (s *laneSite) besideStep(script string, want batch.Cause, end func(batchtest.Tracked)) (first batch.Spec) {
	jobs, specs := s.run(script, "srun ./task '"+waitsToGo+"' & : >../../start.1; wait $!")
	jobs[1].Output("up")
	end(jobs[0])
	jobs[0].WaitEnd(want)
	testenv.WaitFor(s.T, "only the step of the neighbour is left", func() bool {
		steps := s.site.For(s).Run("squeue", "-hs", "-o", "%i", "-j", jobs[1].Ref().ID)
		return len(strings.Fields(steps))-strings.Count(steps, "batch") == 1
	})
	letGo(s.T, specs[1])
	s.wantSuccess(jobs[1], jobs[0])
	if batch.ReadSamples(specs[1].Dir).NodeRanOut {
		s.Error("the neighbour is suspected of a kill for memory")
	}
	return specs[0]
}

// stepOverMemory: the step needs more than its lane has, and less than both lanes have.
func stepOverMemory(s *laneSite) {
	s.besideStep("meet start; srun ./task 'head -c 170m /dev/zero | tail -c 170m >/dev/null'", killInLane(),
		func(batchtest.Tracked) {})
}

const longStep = "meet start; srun ./task '" + runsLong + "'"

func abortedStep(s *laneSite) {
	s.besideStep(longStep, batch.Cancelled, func(j batchtest.Tracked) { j.Output("up"); j.Cancel() })
}

func stepOverLimit(s *laneSite) {
	s.limit = 8 * time.Second
	const saves = `trap "sleep 1; echo saved; exit" TERM; `
	script := "meet start; scancel $SLURM_JOB_ID; srun ./task '" + saves + "(" + runsLong + ") & wait'"
	s.besideStep(script, batch.OverRunLimit, func(j batchtest.Tracked) { j.Output("saved") })
}

// TestCgroups2 runs Slurm 26.05 with control groups of version 2, as root and as an ordinary account.
func TestCgroups2(t *testing.T) {
	testenv.Soak(t)
	isRoot := os.Getuid() == 0
	if isRoot { // the guest cannot download it
		install := exec.Command(testenv.RepositoryPath("scripts/sites/slurm-install"), "sid")
		if out, err := install.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	sitetest.OnSharedFS(t, []string{"CGROUPS=2"}, func(t *testing.T, _ *sitetest.SharedFS) {
		options := sitetest.Options{Settings: []string{
			"SUITE=sid", "ACCT=0", "CPUS=2", "MINJOBAGE=20", "EXTRA=MessageTimeout=60\n" + wholePartition,
		}}
		if isRoot {
			t.Run("root", func(t *testing.T) { killsInCgroups2(t, sitetest.Start(t, sitetest.Slurm, options)) })
		}
		sitetest.AsAccount(t, sitetest.Slurm, options, killsInCgroups2)
	})
}

func killsInCgroups2(t *testing.T, site *sitetest.Site) {
	t.Setenv("PATH", site.Dir+"/bin:"+os.Getenv("PATH"))
	nodes := strings.Fields(site.Run("sinfo", "-hN", "-p", "main", "-o", "%N"))
	run := func(name string, test func(*laneSite)) {
		t.Run(name, func(t *testing.T) {
			test(&laneSite{
				T: t, site: site, node: nodes[0], place: "whole", each: siteapi.Resources{Cores: 1, MemoryBytes: 128 << 20},
			})
		})
	}

	run("Step", stepOverMemory)
	run("Lane", func(s *laneSite) {
		const script = "meet start; cat /proc/self/cgroup; head -c 170m /dev/zero | tail -c 170m >/dev/null"
		want := batch.Exited // an ordinary account cannot create control groups, so it can use the neighbour's memory
		if os.Getuid() == 0 {
			want = batch.OutOfMemory
		}
		s.besideStep(script, want, func(j batchtest.Tracked) { s.Log(j.Output("\n")) })
		if want == batch.Exited {
			return // it would find the groups of root's runners that Slurm has killed, on a node of the same name
		}
		testenv.WaitFor(s.T, "the runners have removed their control groups", func() bool {
			return site.For(s).Run("sh", "-c", "find /sys/fs/cgroup -path '*/"+s.node+"_*' -name 'consort-*' 2>&-; true") == ""
		})
	})
	run("Node", func(s *laneSite) {
		jobs, specs := s.run("meet start; "+usesMuch, "meet start; "+runsLong)
		waitForKill(s.T, jobs[0], specs[0])
		site.For(s).Run("scancel", jobs[1].Ref().ID)
		jobs[1].WaitEnd(batch.Cancelled)
	})
	run("Worker", func(s *laneSite) { // only the count of the kills shows it, in a group that has Slurm's name
		s.place = "main"
		jobs, _ := s.run("tail /dev/zero; exec sleep 3000")
		jobs[0].WaitEnd(batch.OutOfMemory)
	})
	run("WorkerOnOtherNode", func(s *laneSite) {
		s.place, s.node, s.each.Nodes, s.each.Tasks = "main", strings.Join(nodes, ","), 2, 2
		jobs, _ := s.run(`srun ./task '[ "$SLURM_NODEID" = 0 ] || tail /dev/zero; exec sleep 3000'`)
		jobs[0].WaitEnd(batch.OutOfMemory)
	})
}
