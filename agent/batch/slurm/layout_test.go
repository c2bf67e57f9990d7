package slurm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// The recorded clusters in testdata. Each has two nodes with 2000 MB and 2 GPUs.
const (
	// limits has nodes of 4 cores with 2 threads each, of which 1 core and 200 MB are reserved. The partition main has
	// MaxNodes=1 and MaxMemPerCPU=300; low has MaxCPUsPerNode=4 and a QoS; admin has RootOnly and MaxMemPerNode=500.
	limits = "22.05/limits"
	linear = "24.11/linear"
)

// replay puts commands into PATH that print the recorded outputs of a cluster, and write their names to the file calls
// in dir. changes are pairs of an old and a new text; outputs with changes are invented.
func replay(t *testing.T, cluster string, changes ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	files, err := os.ReadDir(filepath.Join("testdata", cluster))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		writeFile(t, dir, f.Name()+".out", strings.NewReplacer(changes...).Replace(readOutput(t, cluster, f.Name())))
	}
	const script = "#!/bin/sh\necho ${0##*/} >>${0%/*}/calls\n" +
		"for word in ${0##*/} \"$@\"; do [ ! -e \"${0%/*}/$word.out\" ] || exec cat \"${0%/*}/$word.out\"; done\n"
	for _, name := range []string{"sinfo", "scontrol", "squeue", "sacct"} {
		writeFile(t, dir, name, script)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

func writeFile(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func readLayout(t *testing.T, s Settings) *layout {
	t.Helper()
	l, err := New(Config{Settings: s}).layout(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// withoutMemory are the changes for a cluster that does not know the memory of its nodes.
var withoutMemory = []string{"\x1f2000\x1f", "\x1f1\x1f", "RealMemory=2000", "RealMemory=1"}

func TestWhatJobsCanUse(t *testing.T) {
	type kinds = []siteapi.NodeKind
	const large = "\x1emain\x1fmain*\x1fup\x1f1:00:00\x1f10:00\x1fallocated+\x1f3\x1f64\x1f9000\x1f(null)\n"
	for name, c := range map[string]struct {
		cluster, partition string
		changes            []string
		settings           Settings
		kinds              kinds
		limits             siteapi.JobLimits
	}{
		"reserved cores and memory": {cluster: limits,
			kinds:  kinds{{Count: 2, Cores: 6, GPUs: 2, MemoryBytes: 1800 << 20}},
			limits: siteapi.JobLimits{Nodes: 1, CoreMemoryBytes: 300 << 20}},
		"MaxCPUsPerNode and QoS": {cluster: limits, partition: "low",
			kinds:  kinds{{Count: 2, Cores: 4, GPUs: 2, MemoryBytes: 1800 << 20}},
			limits: siteapi.JobLimits{Nodes: 1, Cores: 4, MemoryBytes: 1 << 30}},
		"MaxMemPerNode": {cluster: limits, partition: "admin",
			kinds: kinds{{Count: 1, Cores: 6, GPUs: 2, MemoryBytes: 500 << 20}}},
		"physical cores, other GPUs": {cluster: limits,
			settings: Settings{CoresOption: physicalCores, GPUsOption: "--gres=gpu:v100"},
			kinds:    kinds{{Count: 2, Cores: 3, MemoryBytes: 900 << 20}},
			limits:   siteapi.JobLimits{Nodes: 1, CoreMemoryBytes: 300 << 20}},
		"only the default memory": {cluster: limits, settings: Settings{MemoryOption: noMemory},
			kinds:  kinds{{Count: 2, Cores: 6, GPUs: 2, MemoryBytes: 1500 << 20}},
			limits: siteapi.JobLimits{Nodes: 1, CoreMemoryBytes: 250 << 20}},
		"memory is not known": {cluster: linear, changes: withoutMemory, kinds: kinds{{Count: 2, Cores: 4, GPUs: 2}}},
		"two kinds, MinNodes": {cluster: linear,
			changes: []string{"\x1elow", large + large + "\x1elow", "MinNodes=0", "MinNodes=2"},
			kinds: kinds{
				{Count: 2, Cores: 4, GPUs: 2, MemoryBytes: 2000 << 20}, {Count: 6, Cores: 64, MemoryBytes: 9000 << 20},
			},
			limits: siteapi.JobLimits{MinNodes: 2}},
	} {
		replay(t, c.cluster, c.changes...)
		p := readLayout(t, c.settings).selected(c.partition)[0]
		if diff := cmp.Diff(c.kinds, p.Kinds) + cmp.Diff(c.limits, p.Limits); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if last := c.kinds[len(c.kinds)-1]; p.NodeMemory != last.MemoryBytes || p.NodeCores != last.Cores ||
			(p.MemoryBytes == 0) != (last.MemoryBytes == 0) {
			t.Errorf("%s: got %+v, want the largest node %+v", name, p.Partition, last)
		}
		if want := c.partition == "admin" && os.Getuid() != 0; want != (p.Unavailable != "") {
			t.Errorf("%s: unavailable: %q, want %v", name, p.Unavailable, want)
		}
	}
}

func TestNodeStates(t *testing.T) {
	for state, want := range map[string]bool{
		"allocated+": true, "mixed-": true, "idle~": true, "idle#": true, "mixed@": true, "planned": true, "blocked": true,
		"idle*": false, "drained": false, "draining@": false, "down~": false, "maint": false, "inval": false,
	} {
		if g, ok := parseNodeGroup([]string{state, "1", "4", "2000", "(null)"}); !ok || g.isOperating != want {
			t.Errorf("%s: in operation: %v, want %v", state, g.isOperating, want)
		}
	}
}

func TestRequest(t *testing.T) {
	type job = siteapi.Resources
	const one, two = "--nodes=1 --ntasks=1 --ntasks-per-node=1 ", "--nodes=1 --ntasks=2 --ntasks-per-node=2 "
	const uneven = "--nodes=2 --ntasks=3 "
	pair := job{Tasks: 2, Cores: 2, GPUs: 1, MemoryBytes: 101 << 20}
	for name, c := range map[string]struct {
		cluster   string
		changes   []string
		settings  Settings
		placement batch.Placement
		job       job
		want      string
	}{
		"common": {cluster: limits, job: job{Nodes: 2, Tasks: 3, Cores: 4, GPUs: 1, MemoryBytes: 1<<20 + 1},
			want: uneven + "--cpus-per-task=4 --mem=2M --gpus-per-task=1 SRUN_CPUS_PER_TASK=4"},
		"MaxMemPerCPU": {cluster: limits, job: job{MemoryBytes: 1000 << 20},
			want: one + "--cpus-per-task=4 --mem=1000M SRUN_CPUS_PER_TASK=4"},
		"hardware threads": {cluster: limits, settings: Settings{MemoryOption: memoryPerCPU},
			placement: batch.Placement{Partition: "low"}, job: job{MemoryBytes: 1000 << 20},
			want: one + "--cpus-per-task=2 --mem-per-cpu=500M SRUN_CPUS_PER_TASK=2"},
		"DefMemPerCPU": {cluster: limits, settings: Settings{MemoryOption: noMemory}, job: job{MemoryBytes: 600 << 20},
			want: one + "--cpus-per-task=3 SRUN_CPUS_PER_TASK=3"},
		"linear": {cluster: linear, job: pair, placement: batch.Placement{Options: []string{"--gres=nvme:1,gpu:1"}},
			want: two + "--cpus-per-task=2 --mem=101M --gres=nvme:1,gpu:2 SRUN_CPUS_PER_TASK=2 SLURM_STEP_GRES=none"},
		"cons_res without memory": {cluster: linear, job: pair,
			changes: append([]string{"select/linear", "select/cons_res"}, withoutMemory...),
			want:    two + "--cpus-per-task=2 --gres=gpu:2 SRUN_CPUS_PER_TASK=2"},
		"uneven tasks": {cluster: limits, job: job{Nodes: 2, Tasks: 3, Cores: 2, GPUs: 1, MemoryBytes: 101 << 20},
			settings: Settings{MemoryOption: memoryPerCPU, CoresOption: cpusPerNode, GPUsOption: "--gres=gpu:a100"},
			want:     uneven + "--mincpus=4 --mem-per-cpu=51M --gres=gpu:a100:2 SRUN_CPUS_PER_TASK=2"},
		"memory per GPU": {cluster: limits, job: pair,
			settings: Settings{MemoryOption: memoryPerGPU, CoresOption: physicalCores, GPUsOption: "--gpus-per-node=a100"},
			want: two + "--cpus-per-task=2 --threads-per-core=1 --mem-per-gpu=51M --gpus-per-node=a100:2 " +
				"SRUN_CPUS_PER_TASK=2"},
		"memory per GPU, no GPU": {cluster: linear, settings: Settings{MemoryOption: memoryPerGPU},
			job: job{Cores: 2, MemoryBytes: 101 << 20}, want: one + "--cpus-per-task=2 --mem-per-cpu=51M SRUN_CPUS_PER_TASK=2"},
	} {
		replay(t, c.cluster, c.changes...)
		q := readLayout(t, c.settings).request(batch.Spec{Resources: c.job, Placement: c.placement}, c.settings)
		if got := strings.Join(append(q.options, q.variables...), " "); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

// TestLayoutIsShared: only Capacity asks Slurm again.
func TestLayoutIsShared(t *testing.T) {
	dir := replay(t, linear)
	s := New(Config{})
	sinfoCalls := func() int {
		calls, _ := os.ReadFile(filepath.Join(dir, "calls"))
		return strings.Count(string(calls), "sinfo")
	}

	var submits sync.WaitGroup
	for range 50 {
		submits.Go(func() {
			if _, err := s.layout(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	submits.Wait()
	if n := sinfoCalls(); n != 1 {
		t.Errorf("50 submits at the start called sinfo %d times, want 1", n)
	}

	writeFile(t, dir, "scontrol", "#!/bin/sh\necho 'Socket timed out' >&2; exit 1\n")
	if _, err := s.Capacity(t.Context()); err != nil || sinfoCalls() != 2 || !s.last.Load().selectsWholeNodes() {
		t.Errorf("without an answer of scontrol: %v, %d calls of sinfo; want 2, and the last configuration",
			err, sinfoCalls())
	}
	if _, err := New(Config{}).Capacity(t.Context()); !errors.Is(err, batch.ErrUnavailable) {
		t.Errorf("without any answer of scontrol: %v, want %v", err, batch.ErrUnavailable)
	}
	writeFile(t, dir, "scontrol", "#!/bin/sh\necho 'Access denied' >&2; exit 1\n")
	if f := readLayout(t, Settings{}).describe(Settings{}); !strings.Contains(f.Detail, "Access denied") {
		t.Errorf("where scontrol is forbidden: %+v, want its message", f)
	}
}

// TestSlowScript: a site has a script in place of sbatch that takes longer than other commands may.
func TestSlowScript(t *testing.T) {
	dir := replay(t, linear)
	testenv.WithPatience(t, 900*time.Millisecond, func(limit time.Duration) error {
		writeFile(t, dir, "sbatch", fmt.Sprintf("#!/bin/sh\nsleep %g\necho 7\n", limit.Seconds()+0.1))
		s := New(Config{Timeout: limit})
		s.last.Store(readLayout(t, Settings{}))
		if r := s.Submit(t.Context(), batchtest.NewSpec(t, dir, "exit 0")); r.ID != "7" || r.Err != nil {
			return fmt.Errorf("got %+v, want the id 7", r)
		}
		return nil
	})
}

// TestUnreadableOutput: the outputs are invented.
func TestUnreadableOutput(t *testing.T) {
	const table = "JOBID PARTITION NAME USER ST\n17 main consort- ann R\n"
	queueHeader := recordMark + strings.ReplaceAll("JOBID NAME STATE REASON EXEC_HOST START_TIME TIME\n", " ", fieldMark)
	dir, s := replay(t, linear), New(Config{})
	calls := map[string]func() error{
		"squeue": func() error { _, err := s.Queue(t.Context()); return err },
		"sacct":  func() error { _, err := s.History(t.Context(), []batch.Ref{{ID: "17", Name: "a"}}); return err },
		"sinfo":  func() error { _, err := s.Capacity(t.Context()); return err },
	}
	for _, c := range []struct {
		command, out string
		isReadable   bool
	}{
		{"squeue", table, false}, {"sacct", table, false}, {"sinfo", table, false},
		{"squeue", `{"jobs": []}`, false},
		{"squeue", queueHeader + recordMark + strings.ReplaceAll("17 a R None n1 0 0:01\n", " ", fieldMark), false},
		{"sacct", "17|a|main|root|1|COMPLETED|0:0|||\n", false},
		{"sinfo", strings.ReplaceAll(readOutput(t, linear, "sinfo"), "2000", "2G"), false},
		{"squeue", "CLUSTER: a\n", true}, {"squeue", "Maintenance on Monday\n" + queueHeader + "Bye\n", true},
		{"sacct", "Maintenance on Monday\n" + strings.ReplaceAll(historyFormat, ",", "|") + "\n", true},
		{"sinfo", "CLUSTER: a\n" + readOutput(t, linear, "sinfo") + "Bye\n", true},
		{"squeue", readOutput(t, "24.11", "squeue-early"), true}, {"sacct", readOutput(t, "24.11", "sacct"), true},
	} {
		writeFile(t, dir, c.command+".out", c.out)
		err := calls[c.command]()
		isRefused := errors.Is(err, batch.ErrUnavailable) && strings.Contains(err.Error(), "read the output of "+c.command)
		if c.isReadable && err != nil || !c.isReadable && !isRefused {
			t.Errorf("%s prints %.80q: %v; readable: %v", c.command, c.out, err, c.isReadable)
		}
	}
}

func TestUnusedVariables(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "SBATCH_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("SLURM_CLUSTERS", "other")
	t.Setenv("SBATCH_PARTITION", "low")
	t.Setenv("SBATCH_EXPORT", "NONE")

	got := Settings{}.unusedVariables("here")
	if len(got) != 2 || !strings.Contains(got[0].Fix, "`SBATCH_PARTITION = \"low\"` to the table [batch.environment]") ||
		!strings.Contains(got[1].Fix, "`cluster = \"other\"` to the table [batch]") {
		t.Errorf("got %+v, want the lines for SBATCH_PARTITION and the cluster", got)
	}
	s := Settings{Cluster: "other", Environment: map[string]string{"SBATCH_PARTITION": "low"}}
	if got := s.unusedVariables("other"); len(got) > 0 {
		t.Errorf("with these lines: got %+v, want nothing", got)
	}
	replay(t, linear)
	if first := readLayout(t, s).partitions[0].Name; first != "low" {
		t.Errorf("the default partition is %s, want low", first)
	}
}

// TestWholeNodes: Slurm 26.05 shows OverSubscribe=EXCLUSIVE in another field.
func TestWholeNodes(t *testing.T) {
	for fields, want := range map[string]bool{
		"OverSubscribe=EXCLUSIVE": true, "Exclusive=NODE OverSubscribe=NO": true, "Exclusive=TOPO OverSubscribe=NO": true,
		"Exclusive=USER OverSubscribe=NO": false, "Exclusive=NO OverSubscribe=NO": false,
	} {
		var p partition
		p.addRules(configuration{partitions: map[string]record{"": parseFields(strings.Fields(fields))}}, Settings{})
		if p.WholeNodes != want {
			t.Errorf("%s: whole nodes %v, want %v", fields, p.WholeNodes, want)
		}
	}
}
