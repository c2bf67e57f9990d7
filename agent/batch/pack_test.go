package batch

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func packTracker(work string, p Partition) *Tracker {
	t := NewTracker(TrackerConfig{Work: work, Pack: true})
	t.capacity.Partitions = []Partition{p}
	return t
}

func TestPlanPack(t *testing.T) {
	node := Partition{WholeNodes: true, NodeCores: 32, NodeGPUs: 4, NodeMemory: 64 << 30}
	for name, c := range map[string]struct {
		partition Partition
		spec      Spec
		lanes     int // 0: it is not packed
		wall      time.Duration
	}{
		"ordinary":        {Partition{}, Spec{RunLimit: time.Hour}, 1, 75 * time.Minute},
		"near the limit":  {Partition{LongestWall: 63 * time.Minute}, Spec{RunLimit: time.Hour}, 1, 63 * time.Minute},
		"at the limit":    {Partition{LongestWall: time.Hour}, Spec{RunLimit: time.Hour}, 0, 0},
		"no run limit":    {Partition{LongestWall: time.Hour}, Spec{}, 0, 0},
		"no limit at all": {Partition{}, Spec{}, 1, 0},
		"tasks":           {Partition{}, Spec{Resources: siteapi.Resources{Tasks: 2}}, 0, 0},
		"own batch job":   {Partition{}, Spec{OwnBatchJob: true}, 0, 0},
		"checkpoints":     {Partition{}, Spec{HasCheckpoint: true}, 0, 0},
		"cores":           {node, Spec{Resources: siteapi.Resources{Cores: 5}}, 6, 0},
		"memory":          {node, Spec{Resources: siteapi.Resources{Cores: 1, MemoryBytes: 20 << 30}}, 3, 0},
		"no lane":         {node, Spec{NoLane: true}, 1, 0},
		"GPUs":            {node, Spec{Resources: siteapi.Resources{Cores: 1, GPUs: 2}}, 2, 0},
	} {
		var lanes int
		var wall time.Duration
		if p := packTracker(t.TempDir(), c.partition).planPack(c.spec); p != nil {
			lanes, wall = p.lanes, p.runner.WallTime
		}
		if lanes != c.lanes || wall != c.wall {
			t.Errorf("%s: %d lanes for %v, want %d for %v", name, lanes, wall, c.lanes, c.wall)
		}
	}
}

// TestRoundsOfRunners starts all waiting runners of 160 jobs in each round, while cores are free.
func TestRoundsOfRunners(t *testing.T) {
	for _, c := range []struct {
		size  int // cores of the partition
		cores int // that are free
		want  []int
	}{
		{160, 160, []int{160}},
		{1000, 0, []int{160}},
		{32, 0, []int{32}},
		{32, 1, []int{32}},
		{8, 8, []int{8, 10}},
		{0, 160, []int{8, 10, 22, 50, 70}}, // nodes are added on demand
	} {
		tracker, past := packTracker(t.TempDir(), Partition{Cores: c.size}), time.Now().Add(-time.Minute)
		plan := tracker.planPack(Spec{})
		p := tracker.pack(plan.runner.Name)
		p.plan = plan
		for i := range 160 {
			tracker.tickets[fmt.Sprint(i)] = &ticket{pack: p, written: past}
		}

		var rounds []int
		for n := tracker.missingRunners(p); n > 0; n = tracker.missingRunners(p) {
			rounds = append(rounds, n)
			for range n {
				id, r := fmt.Sprint(len(p.runners)), &runner{}
				if len(p.runners) < c.cores {
					r.started = past
					delete(tracker.tickets, id)
				}
				p.runners[id] = r
			}
		}
		if !slices.Equal(rounds, c.want) {
			t.Errorf("%d of %d cores are free: submits of %v runners, want %v", c.cores, c.size, rounds, c.want)
		}
	}
}

// TestFolderDeletedAtOnce: a code deletes the folder of its attempt before the Tracker has seen the start.
func TestFolderDeletedAtOnce(t *testing.T) {
	work := t.TempDir()
	tracker := packTracker(work, Partition{})
	tracker.Follow(Spec{Name: "partner"}, Ref{}, func() {})
	j := tracker.Follow(Spec{Name: "a", Job: "a", Dir: filepath.Join(work, "meta")}, Ref{}, func() {})
	k := tracker.newTicket(t.Context(), j, tracker.planPack(j.spec))
	for range maxFailedStarts {
		tracker.followTaken(j, k, time.Now().Add(-time.Hour))
	}
	if _, err := j.awaitRunner(t.Context(), k, func(string) {}); !errors.Is(err, ErrDeleted) {
		t.Errorf("the submit has ended with %v, want %v", err, ErrDeleted)
	}
	if !k.pack.refusedUntil.IsZero() {
		t.Error("other jobs of this kind are not packed any more")
	}
}

// TestRunnerSelectsTickets runs the script of a runner for a run limit of an hour. Wrappers only note their start.
func TestRunnerSelectsTickets(t *testing.T) {
	for name, c := range map[string]struct {
		file   string // in the folder of the pack
		change [2]string
		want   string
	}{
		"oldest first, if the wall time allows": {want: "a c d next "},
		"another owner waits":                   {yieldFile, [2]string{"turn=", "turn=0 was="}, ""},
		"but each runner has its turn":          {file: yieldFile, want: "a c d next "},
		"the window is over":                    {change: [2]string{"window=", "window=0 was="}},
		"second start":                          {file: "7" + runSuffix},
	} {
		work := t.TempDir()
		tracker := packTracker(work, Partition{})
		plan := tracker.planPack(Spec{RunLimit: time.Hour})
		write := func(path, text string) { writeBelow(t, work, path, text) }
		for i, job := range []string{"3600,a", "4300,b", "60,c", "60,aborted", "3700,d", "x,e"} {
			_, dir, _ := strings.Cut(job, ",")
			write(fmt.Sprintf("packs/%s/%d,%s.1,%s", familyOf(plan.runner.Name), i, job, dir), "")
			write(dir+"/wrapper", fmt.Sprintf(`printf '%s '; cd "${0%%/*}"; echo cause - >exit.new; : >exit`, dir))
		}
		for predecessor, dir := range map[string]string{"d": "next", "b": "early"} {
			write(fmt.Sprintf("packs/%s/.%s.1+9,60,%s.1,%[3]s", familyOf(plan.runner.Name), predecessor, dir), "")
			write(dir+"/wrapper", fmt.Sprintf(`printf '%s '; echo cause - >"${0%%/*}/exit"`, dir))
		}
		write("aborted/"+abortFile, "")
		write(filepath.Join(packsFolder, plan.runner.Name, cmp.Or(c.file, WrapperFile)), "")

		script := strings.Replace(string(plan.script(work, "")), "linger=", "linger=30 was=", 1)
		runner := exec.Command("/bin/sh", "-c", strings.Replace(script, c.change[0], c.change[1], 1))
		runner.Env = []string{IDVariable + "=7"}
		if out, err := runner.CombinedOutput(); err != nil || string(out) != c.want {
			t.Errorf("%s: it ran %q, %v; want %q", name, out, err, c.want)
		}
	}
}

// TestRunnerFitsGrantedTime runs the script of a runner that has asked Slurm for 65 to 75 minutes. The numbers are the
// run limits of the tickets, in minutes.
func TestRunnerFitsGrantedTime(t *testing.T) {
	var all sync.WaitGroup // each runner leaves a pause of two seconds
	defer all.Wait()
	for name, c := range map[string]struct{ squeue, variables, want string }{
		"all of it":          {"echo 7_2 1:15:00", "", "60 64 69 "},
		"more":               {"echo 7_2 1-00:08:09", "", "60 64 69 "},
		"less":               {"echo 7_1 1:15:00; echo 7_2 1:09:00", "", "60 64 "},
		"the least":          {"echo 7_2 1:04:58", "", "60 "},
		"less than that":     {"echo 7_2 59:00", "", ""},
		"no answer":          {"exit 1", "", "60 "},
		"variables":          {"exit 1", "SLURM_JOB_START_TIME=100 SLURM_JOB_END_TIME=4600", "60 64 69 "},
		"outdated variables": {"echo 7_2 1:09:00", "SLURM_JOB_START_TIME=100 SLURM_JOB_END_TIME=4000", "60 64 "},
	} {
		all.Go(func() {
			work := t.TempDir()
			plan := packTracker(work, Partition{}).planPack(Spec{RunLimit: time.Hour})
			writeBelow(t, work, "squeue", c.squeue)
			writeBelow(t, work, filepath.Join(packsFolder, plan.runner.Name, WrapperFile), "")
			for i, limit := range []int{60, 64, 69, 71} {
				ticket := fmt.Sprintf("packs/%s/%d,%d,j%[2]d.1,j%[2]d", familyOf(plan.runner.Name), i, 60*limit)
				writeBelow(t, work, ticket, "")
				wrapper := fmt.Sprintf(`printf '%d '; echo cause - >"${0%%/*}/exit"`, limit)
				writeBelow(t, work, fmt.Sprintf("j%d/wrapper", i), wrapper)
			}

			changes := strings.NewReplacer("linger=", "linger=30 was=", " squeue -", " sh squeue -")
			runner := exec.Command("/bin/sh", "-c", changes.Replace(string(plan.script(work, ""))))
			runner.Dir = work
			runner.Env = strings.Fields(c.variables + " SLURM_JOB_ID=7 SLURM_ARRAY_JOB_ID=7 SLURM_ARRAY_TASK_ID=2 " +
				"SLURM_JOB_NAME=" + plan.runner.Name)
			if out, err := runner.CombinedOutput(); err != nil || string(out) != c.want {
				t.Errorf("%s: it ran %q, %v; want %q", name, out, err, c.want)
			}
		})
	}
}

// TestLaneVariables runs two lanes of two cores and one GPU, with the variables of a batch system for the whole runner.
func TestLaneVariables(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct{ hosts, given, script, want string }{
		{"n1 4 all.q@n1 UNDEFINED\n", "PE_HOSTFILE=hosts NSLOTS=4", "echo $NSLOTS; cat $PE_HOSTFILE",
			"2\nn1 2 all.q@n1 UNDEFINED\n"},
		{"n1\nn1\nn1\nn1\n", "OAR_NODEFILE=hosts", "cat $OAR_NODEFILE $OAR_FILE_NODES", "n1\nn1\nn1\nn1\n"},
		{"", "NCPUS=4", "echo $NCPUS $CUDA_VISIBLE_DEVICES", "2 1\n"},
		{"", "_CONDOR_AssignedGPUs=GPU-a,GPU-b CUDA_VISIBLE_DEVICES=4,5,6,7",
			"echo $_CONDOR_AssignedGPUs $CUDA_VISIBLE_DEVICES", "GPU-b 5\n"},
		{"", "ROCR_VISIBLE_DEVICES=2,3", "echo $ROCR_VISIBLE_DEVICES $CUDA_VISIBLE_DEVICES", "3\n"},
		{"", "SLURM_JOB_ID=7 SLURM_CPUS_PER_TASK=4 SLURM_TRES_PER_TASK=cpu=4 SLURM_TRES_BIND=gres/gpu:per_task:2",
			"echo $SLURM_CPUS_PER_TASK $SLURM_TRES_PER_TASK $SLURM_TRES_BIND", "2\n"},
	} {
		work := t.TempDir()
		plan := packTracker(work, Partition{WholeNodes: true, NodeCores: 4, NodeGPUs: 2}).
			planPack(Spec{Resources: siteapi.Resources{Cores: 2, GPUs: 1}})
		tickets := filepath.Join(packsFolder, familyOf(plan.runner.Name))
		writeBelow(t, work, "hosts", c.hosts)
		writeBelow(t, work, filepath.Join(packsFolder, plan.runner.Name, WrapperFile), "")
		for i, script := range []string{":", c.script} {
			writeBelow(t, work, fmt.Sprintf("%s/%d,0,j%[2]d.1,j%[2]d", tickets, i), "")
			writeBelow(t, work, fmt.Sprintf("j%d/wrapper", i), script+`; echo cause - >"${0%/*}/exit"`)
		}

		runner := exec.Command("/bin/sh", "-c", strings.Replace(string(plan.script(work, "")), "linger=", "linger=0 was=", 1))
		runner.Dir, runner.Env = work, append(strings.Fields(c.given), IDVariable+"=7")
		if out, err := runner.CombinedOutput(); err != nil || string(out) != c.want {
			t.Errorf("%s: the second lane has %q, %v; want %q", c.given, out, err, c.want)
		}
	}
}

func writeBelow(t *testing.T, work, path, text string) {
	t.Helper()
	path = filepath.Join(work, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// cancelledInRunner returns a job that runs in a runner with one lane, and that is cancelled.
func cancelledInRunner(work string) *Job {
	j := packTracker(work, Partition{}).Follow(Spec{Name: "a", Dir: filepath.Join(work, "meta")}, Ref{}, func() {})
	j.runner = Ref{ID: "7", Name: oneLanePrefix}
	j.Cancel()
	return j
}

// TestAbortWithoutRoom: a code that has used up the quota of files can be aborted.
func TestAbortWithoutRoom(t *testing.T) {
	work := t.TempDir()
	fewFiles(t, work)
	fill := exec.Command("/bin/sh", "-c", "mkdir meta; : >meta/"+packedFile+"; "+makeFiles)
	fill.Dir = work
	if out, err := fill.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	j := cancelledInRunner(work)
	j.tracker.abortPacked()
	if _, err := os.Stat(filepath.Join(j.spec.Dir, abortFile)); err != nil {
		t.Errorf("there is no file for the runner: %v", err)
	}
}

// TestAbortThatCannotBeWritten: the runner is cancelled in the end.
func TestAbortThatCannotBeWritten(t *testing.T) {
	j := cancelledInRunner(t.TempDir())
	if err := os.WriteFile(j.spec.Dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j.tracker.abortPacked()
	s := Status{Ref: j.runner, State: Running}
	if j.mustEndRunner(s) {
		t.Error("the runner is cancelled at once")
	}
	if !j.abortedAt.IsZero() {
		j.abortedAt = j.abortedAt.Add(-2 * abortTime)
	}
	if j.tracker.abortPacked(); !j.mustEndRunner(s) {
		t.Error("the runner is never cancelled")
	}
}

func TestTicketIsHeldWithItsRunners(t *testing.T) {
	tracker := packTracker(t.TempDir(), Partition{})
	_, p := runningInPack(tracker)
	j := tracker.Follow(Spec{Name: "row", Job: "row", Dir: filepath.Join(tracker.cfg.Work, "meta")}, Ref{}, func() {})
	k := tracker.newTicket(t.Context(), j, p.plan)
	if !j.AwaitsFirstQuery() {
		t.Error("the job counts as checked, want that only after an answer of the queue")
	}

	for other, want := range map[State]bool{Held: true, Queued: false} {
		tracker.noteListed(k.pack, []Status{{Ref: Ref{ID: "1"}, State: Held}, {Ref: Ref{ID: "2"}, State: other}})
		if got := j.IsHeld(); got != want {
			t.Errorf("one runner is held and one is %s: the job is held: %v, want %v", other, got, want)
		}
	}
}
