package pbs

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/outlook"
	"consort/agent/batch/program"
	"consort/shared/siteapi"
)

// useSamples replaces the commands by a script that prints the files in testdata. OpenPBS 23.06 has printed the states,
// exit statuses and comments of the jobs 6, 9, 10, 17 and 18. The rest of these files is invented, in the documented
// format; openpbs_test.go has more real output. cases are lines of the script that come first.
func useSamples(t *testing.T, cases ...string) *System {
	script := `#!/bin/sh
case "${0##*/} $*" in
` + strings.Join(cases, "\n") + `
'qstat -u ann') cat testdata/list ;;
'qstat -f -E 1 5' | 'qstat -x -f -E 8 9') cat testdata/jobs; echo 'qstat: Unknown Job Id 99.head' >&2; exit 153 ;;
'qselect -x -u ann -N job9') echo 9.head.obs.example ;;
'qstat -B -f') cat testdata/server ;;
'qstat -f -Q') cat testdata/queues ;;
'pbsnodes -av') cat testdata/nodes ;;
'qdel 8') echo 'qdel: Job has finished 8.head' >&2; exit 35 ;;
*) echo 'cannot connect to server head (errno=15010)' >&2; exit 255 ;;
esac
`
	dir := t.TempDir()
	for _, name := range []string{"qsub", "qstat", "qselect", "qdel", "pbsnodes"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	s := &System{user: "ann"}
	if _, err := s.server(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func sample(t testing.TB, name string) string {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestStatesAndCauses(t *testing.T) {
	var got []string
	for _, j := range parseJobs(sample(t, "jobs")) {
		got = append(got, strings.TrimPrefix(string(j.status().State)+string(j.record().Cause), "ended"))
	}
	want := "queued stuck held stuck running suspended ending " +
		"exited cancelled cancelled run-limit run-limit out-of-memory node-failed unknown exited preempted exited"
	if strings.Join(got, " ") != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestQueueAndHistory(t *testing.T) {
	s := useSamples(t)
	list, err := s.Queue(t.Context())
	if err != nil || list[0].Reason != "Insufficient amount of resource: ncpus (R: 8 A: 4 T: 64)" ||
		list[4].Ran != 605*time.Second {
		t.Errorf("%+v, %v", list, err)
	}

	refs := []batch.Ref{{ID: "8", Name: "job8"}, {Name: "job9"}}
	found, err := s.History(t.Context(), refs)
	start := time.Date(2026, 3, 3, 10, 0, 0, 0, time.UTC)
	want := batch.Record{Ended: true, ID: "8", Cause: batch.Exited, ExitCode: 3, Node: "n1",
		Start: start, End: start.Add(605 * time.Second), CPUSeconds: 3601, MaxRSSBytes: 2 << 20}
	if err != nil || found[refs[0]] != want || found[refs[1]].ID != "9" {
		t.Errorf("%+v, %v", found, err)
	}

	if err := s.Cancel(t.Context(), refs[:1]); err != nil {
		t.Errorf("cancel of an ended job: %v", err)
	}
	if _, err := s.History(t.Context(), refs[:1]); !errors.Is(err, batch.ErrUnavailable) {
		t.Errorf("without a server: %v", err)
	}
}

func TestCapacity(t *testing.T) {
	s := useSamples(t)
	got, err := s.Capacity(t.Context())
	want := []batch.Partition{
		{Name: "workq", Nodes: 2, Cores: 80, MemoryBytes: 96 << 30, NodeCores: 48, NodeMemory: 64 << 30,
			LongestWall: 168 * time.Hour, Limits: siteapi.JobLimits{Cores: 70, MemoryBytes: 60 << 30},
			Kinds: []siteapi.NodeKind{
				{Count: 1, Cores: 32, MemoryBytes: 64 << 30}, {Count: 1, Cores: 48, MemoryBytes: 32 << 30},
			}},
		{Name: "gpu", Nodes: 1, Cores: 32, MemoryBytes: 64 << 30, NodeCores: 32, NodeMemory: 64 << 30, GPUs: 4, NodeGPUs: 4,
			LongestWall: 12 * time.Hour, Unavailable: "the queue gpu is closed",
			Limits: siteapi.JobLimits{Nodes: 1, Cores: 16, GPUs: 2, MemoryBytes: 60 << 30},
			Kinds:  []siteapi.NodeKind{{Count: 1, Cores: 32, GPUs: 4, MemoryBytes: 64 << 30}}},
	}
	if err != nil || !reflect.DeepEqual(got.Partitions, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, f := range s.Check(t.Context()) {
		if (f.Problem != "") != (f.Subject == "partition gpu") {
			t.Errorf("%+v", f)
		}
	}
	if text := problem(attributes{"pbs_version": "6.1.3"}, nil, 1); !strings.Contains(text, "Torque") {
		t.Errorf("with Torque: %q", text)
	}
}

// TestOverLimit: PBS has one message for a job that must wait for others, and for one that it will never take. OpenPBS
// 23.06 has printed the first message; the second one is from its source.
func TestOverLimit(t *testing.T) {
	const (
		ofUser = "would exceed per-user limit on resource ncpus in complex"
		ofAll  = "would exceed limit on resource ncpus in complex"
		noJobs = "'qstat -u ann') ;;"
	)
	for _, c := range []struct {
		situation, message, queue string
		cores                     int
		want                      error
	}{
		{"alone over a limit of the user", ofUser, noJobs, 6, batch.ErrRejected},
		{"over it with other jobs", ofUser, "", 6, batch.ErrBusy},
		{"alone over a limit that the server shows", ofAll, "", 71, batch.ErrRejected},
		{"over it with jobs of other users", ofAll, noJobs, 70, batch.ErrBusy},
	} {
		s := useSamples(t, c.queue, "qsub*) echo 'qsub: "+c.message+"' >&2; exit 1 ;;")
		spec := batchtest.NewSpec(t, t.TempDir(), "true")
		spec.Resources.Cores = c.cores
		err := s.Submit(t.Context(), spec).Err
		if !errors.Is(err, c.want) || errors.Is(err, batch.ErrRejected) == errors.Is(err, batch.ErrBusy) ||
			!strings.Contains(err.Error(), c.message) {
			t.Errorf("%s: %v, want only %q, with the message of qsub", c.situation, err, c.want)
		}
	}
}

// TestLogIsWrittenDirectly: older versions would refuse the option.
func TestLogIsWrittenDirectly(t *testing.T) {
	for version, want := range map[string]string{"23.06.06": "1", "2022.1.3": "1", "PBSPro_13.1.0": "2"} {
		s := useSamples(t, `'qstat -B -f') printf 'Server: head\n    pbs_version = `+version+`\n' ;;`,
			"qsub*' -k oed '*) echo 1.head ;;", "qsub*) echo 2.head ;;")
		if r := s.Submit(t.Context(), batchtest.NewSpec(t, t.TempDir(), "true")); r.ID != want {
			t.Errorf("version %s: %+v, want the id %s (1: with -k oed)", version, r, want)
		}
	}
}

func TestUnreadable(t *testing.T) {
	for _, answer := range []string{
		`'qstat -u ann') echo '{"Jobs": {}}' ;;`,
		`'qstat -u ann') printf 'Id Name\n--- ---\nhead/1 job1\n' ;;`,
		`'qstat -f -E 1 5') printf 'Job Id: 1.head\n    name: job1\n' ;;`,
		`'qstat -f -Q') echo '<queues/>' ;;`,
		`'pbsnodes -av') echo '<nodes/>' ;;`,
	} {
		s := useSamples(t, answer)
		isRefused := func(f batch.Finding) bool { return strings.Contains(f.Problem, "cannot read the output of") }
		if findings := s.Check(t.Context()); !slices.ContainsFunc(findings, isRefused) {
			t.Errorf("with %s: %+v, want that the output is refused", answer, findings)
		}
	}
}

func TestOptions(t *testing.T) {
	got := options(batch.Spec{Name: "a-1", Dir: "/w", WallTime: 30*time.Hour + time.Millisecond,
		Resources: siteapi.Resources{Nodes: 2, Tasks: 3, Cores: 4, GPUs: 1, MemoryBytes: 1<<20 + 1},
		Placement: batch.Placement{Partition: "q", Account: "a", Options: []string{"-P sky"}}})
	want := "-P sky -q q -A a -N a-1 -r n -m n -S /bin/sh -j oe -o /w/batch.log -l select=" +
		"1:ncpus=8:mpiprocs=2:ompthreads=4:mem=2mb:ngpus=2+1:ncpus=4:mpiprocs=1:ompthreads=4:mem=2mb:ngpus=1," +
		"place=scatter,walltime=30:00:01"
	if !slices.Equal(got, strings.Fields(want)) {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	for option, isValid := range map[string]bool{
		"-P sky": true, "-l software=idl": true, "-W group_list=obs": true, "-p -5": true,
		"-l select=1": false, "-l a=1,walltime=5": false, "-W block=true": false, "-V": false, "-J 1-9": false, "-P": false,
	} {
		if err := CheckPlacement(batch.Placement{Options: []string{option}}); (err == nil) != isValid {
			t.Errorf("%s: %v", option, err)
		}
	}
}

func TestMessagesOfQsub(t *testing.T) {
	for message, want := range map[string]error{
		"would exceed queue generic's per-user limit":      batch.ErrBusy,
		"Queue is not enabled":                             batch.ErrBusy,
		"Job violates queue and/or server resource limits": batch.ErrRejected,
		"cannot connect to server head (errno=15010)":      batch.ErrAmbiguous,
	} {
		a := program.Answer{Message: message, Err: errors.New(message), Started: true, IsComplete: true}
		if _, err := submittedID(a); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	if id, err := submittedID(program.Answer{Out: "1200 hours left\n17.head.obs.example\n"}); id != "17" {
		t.Errorf("id %q, %v", id, err)
	}
}

func FuzzOutput(f *testing.F) {
	for _, name := range []string{"jobs", "nodes", "node-23.06", "queues", "list"} {
		f.Add(sample(f, name))
	}
	f.Fuzz(func(t *testing.T, out string) {
		for _, j := range parseJobs(out) {
			if r := j.record(); r.ID == "" || r.Ended != (r.Cause != "") || r.ExitCode > 255 || r.MaxRSSBytes < 0 {
				t.Errorf("%+v", r)
			}
		}
		c, _ := capacity("ann", nil, parseAttributes(out), parseAttributes(out))
		for _, p := range c.Partitions {
			if p.NodeCores > p.Cores || p.NodeMemory < 0 || p.LongestWall < 0 {
				t.Errorf("%+v", p)
			}
		}
	})
}

func TestIdle(t *testing.T) {
	s := useSamples(t)
	if _, err := s.Capacity(t.Context()); err != nil {
		t.Fatal(err)
	}

	idle, err := s.Idle(t.Context())
	want := []siteapi.NodeKind{{Count: 1, Cores: 2, MemoryBytes: 48 << 30}, {Count: 1, Cores: 24, MemoryBytes: 16 << 30}}
	if got := outlook.Merge(idle["workq"]); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
