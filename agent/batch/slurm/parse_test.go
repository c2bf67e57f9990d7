package slurm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

// versions are those of the recorded outputs in testdata. A job's name says what happened to it.
var versions = []string{"22.05", "24.11"}

func readOutput(t testing.TB, version, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", version, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// differences are states of jobs that differ from those in Slurm 22.05. The memory of jobs was not limited in 24.11.
var differences = map[string]string{
	"24.11 squeue-early killwrap":     "ended exited", // the reason is RaisedSignal:9(Killed)
	"24.11 squeue-early toomanynodes": "ended never-starts",
	"24.11 squeue-early oom":          "running",
	"24.11 squeue-late nodir":         "ended exited", // with code 126
}

func TestQueueStates(t *testing.T) {
	early := map[string]string{
		"wall": "running", "waiting": "queued", "exit0": "ended exited", "exit3": "ended exited", "kill9": "ended exited",
		"exit128": "ended exited", "killwrap": "ended unknown", "oom": "ended out-of-memory",
		"cancelled": "ended cancelled", "deaf": "ending", "cancelpend": "ended cancelled", "heldadmin": "held",
		"helduser": "held", "suspended": "suspended", "nodir": "queued", "toolong": "stuck", "toomanynodes": "stuck",
		"refused": "ended never-starts", "dep": "stuck", "preempted": "running", "nodefail": "queued",
	}
	late := map[string]string{"wall": "ended run-limit", "preempted": "ended preempted", "nodir": "ended unknown",
		"deaf": "ended cancelled"}
	for _, version := range versions {
		for file, want := range map[string]map[string]string{"squeue-early": early, "squeue-late": late} {
			got := map[string]string{}
			for _, st := range parseQueue(readOutput(t, version, file)) {
				got[strings.TrimPrefix(st.Name, "f-")] = strings.TrimSpace(fmt.Sprint(st.State, " ", st.Cause))
				hasRun := st.State == batch.Running || st.State == batch.Suspended
				if !hasRun && st.Ran > 0 || hasRun && (st.Start.IsZero() || st.Node == "") || st.ID == "" {
					t.Errorf("%s: %+v", version, st)
				}
			}
			for name, state := range want {
				if other, ok := differences[version+" "+file+" "+name]; ok {
					state = other
				}
				if got[name] != state {
					t.Errorf("%s %s: %s is %q, want %q", version, file, name, got[name], state)
				}
			}
		}
	}
}

func TestHistoryOfLostJob(t *testing.T) {
	list := parseHistory("2|CANCELLED|0:0|None|1797534195|None assigned|00:00:00||BeginTime|a\n")
	if len(list) != 1 || list[0].record.Ended {
		t.Errorf("a waiting job that the controller lost: got %+v, want a record without an end", list)
	}
}

func TestHistoryOfRecordedJobs(t *testing.T) {
	want := map[string]batch.Record{
		"wall": {Cause: batch.OverRunLimit}, "preempted": {Cause: batch.Preempted}, "exit0": {Cause: batch.Exited},
		"exit3": {Cause: batch.Exited, ExitCode: 3}, "kill9": {Cause: batch.Exited, ExitCode: 9},
		"exit128": {Cause: batch.Exited, ExitCode: 128}, "killwrap": {Cause: batch.Exited, Signal: 9},
		"oom": {Cause: batch.OutOfMemory}, "cancelled": {Cause: batch.Cancelled}, "deaf": {Cause: batch.Cancelled},
		"cancelpend": {Cause: batch.Cancelled}, "nodir": {Cause: batch.Unknown}, "nodefail": {Cause: batch.NodeFailed},
		"refused": {Cause: batch.NeverStarts},
	}
	for _, version := range versions {
		entries := parseHistory(readOutput(t, version, "sacct"))
		var refs []batch.Ref
		for name := range want {
			refs = append(refs, batch.Ref{Name: "f-" + name})
		}
		found := map[batch.Ref]batch.Record{}
		findRecords(entries, append(refs, batch.Ref{Name: "f-suspended"}, batch.Ref{Name: "f-toolong"}), found)
		for _, ref := range refs {
			r, w := found[ref], want[strings.TrimPrefix(ref.Name, "f-")]
			if version == "24.11" && ref.Name == "f-oom" {
				w = batch.Record{Cause: batch.Exited}
			}
			if version == "24.11" && ref.Name == "f-nodir" {
				w = batch.Record{Cause: batch.Exited, ExitCode: 126}
			}
			if !r.Ended || r.Cause != w.Cause || r.ExitCode != w.ExitCode || r.Signal != w.Signal || r.End.IsZero() ||
				r.Start.IsZero() != (r.Node == "") {
				t.Errorf("%s %s: %+v", version, ref.Name, r)
			}
		}
		for _, name := range []string{"f-suspended", "f-toolong"} {
			if r, ok := found[batch.Ref{Name: name}]; r.Ended || !ok {
				t.Errorf("%s %s: %+v %v", version, name, r, ok)
			}
		}
	}
}

// TestUsage: the peak memory is that of the largest step.
func TestUsage(t *testing.T) {
	list := parseHistory("7|COMPLETED|0:0|1797534193|1797534269|n[07-12]|1-02:03:04||None|a|b\nc\n" +
		"7.batch|COMPLETED|0:0|1797534193|1797534269|n07|00:00.011|3204K||batch\n" +
		"7.0|COMPLETED|0:0|1797534193|1797534269|n07|00:00.011|4194304||sh\n")
	if len(list) != 1 || list[0].name != "a|b" {
		t.Fatalf("%+v", list)
	}
	if r := list[0].record; r.CPUSeconds != 93784 || r.MaxRSSBytes != 4<<20 || r.Node != "n07" || !r.Succeeded() {
		t.Errorf("%+v", r)
	}
}

// TestSeveralJobs: the record of a name is that of the job which did the work.
func TestSeveralJobs(t *testing.T) {
	const form = "%s|%s|0:0|%s|1797534269|%s|00:00.011||None|a\n"
	line := func(id, state, start, node string) string { return fmt.Sprintf(form, id, state, start, node) }
	for name, c := range map[string]struct{ out, id, want string }{
		"duplicate": {line("7", "COMPLETED", "1797534193", "n1") + line("8", "FAILED", "1797534194", "n1"), "", "7 exited"},
		"cancelled": {line("7", "CANCELLED", "None", "None assigned") + line("8", "TIMEOUT", "1797534194", "n1"), "",
			"8 run-limit"},
		"requeued": {line("7", "PREEMPTED", "1797534193", "n1") + line("7", "PENDING", "Unknown", "None assigned"), "",
			"7 "},
		"by id": {line("7", "COMPLETED", "1797534193", "n1") + line("8", "TIMEOUT", "1797534194", "n1"), "8",
			"8 run-limit"},
		"id of another job": {line("7", "COMPLETED", "1797534193", "n1"), "8", " "},
	} {
		found := map[batch.Ref]batch.Record{}
		ref := batch.Ref{ID: c.id, Name: "a"}
		findRecords(parseHistory(c.out), []batch.Ref{ref}, found)
		if got := found[ref].ID + " " + string(found[ref].Cause); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestPartitions(t *testing.T) {
	for _, version := range versions {
		list, err := parsePartitions(readOutput(t, version, "sinfo"))
		if err != nil || len(list) != 4 {
			t.Fatalf("%s: %+v, %v", version, list, err)
		}
		l := &layout{partitions: list}
		l.complete(Settings{})
		list = l.partitions
		gpus := map[string]int{"22.05": 2}[version]
		main := batch.Partition{Name: "main", Nodes: 1, Cores: 24, MemoryBytes: 4000 << 20, NodeCores: 24,
			NodeMemory: 4000 << 20, GPUs: gpus, NodeGPUs: gpus, LongestWall: time.Hour,
			Kinds: []siteapi.NodeKind{{Count: 1, Cores: 24, GPUs: gpus, MemoryBytes: 4000 << 20}}}
		if !reflect.DeepEqual(list[0].Partition, main) {
			t.Errorf("%s: %+v, want %+v", version, list[0], main)
		}
		for _, p := range list {
			if isUp := p.Name == "main" || p.Name == "low"; isUp != (p.Unavailable == "") {
				t.Errorf("%s: %+v", version, p)
			}
		}
		for names, want := range map[string]string{"": "60", "low": "UNLIMITED", "low,main": "60", "high": ""} {
			if got := longestWall(l.selected(names)); got != want {
				t.Errorf("%s: the longest wall time of %q is %q, want %q", version, names, got, want)
			}
		}
	}
	if _, err := parsePartitions("\n"); !errors.Is(err, batch.ErrUnavailable) {
		t.Error(err)
	}
}

func TestCountGPUs(t *testing.T) {
	for list, want := range map[string]int{"(null)": 0, "gpu:2": 2, "gpu:a100:4(S:0-1)": 4, "gpu:tesla:2,gpu:kepler:1": 3,
		"nvme:3,gpu:1": 1, "gpu:a100_3g.20gb:6(S:0)": 6, "license:4": 0, "gpu:3090:2(S:0,1)": 2,
		"gpu:no_consume:1": 1} {
		if got := countGPUs(list, ""); got != want {
			t.Errorf("%s: %d GPUs, want %d", list, got, want)
		}
	}
}

func FuzzQueue(f *testing.F) {
	for record := range strings.SplitAfterSeq(readOutput(f, "22.05", "squeue-early"), recordMark) {
		f.Add(recordMark + record)
	}
	f.Fuzz(func(t *testing.T, out string) {
		for _, st := range parseQueue(out) {
			if !batch.ValidName(st.Name) || st.ID == "" || st.State == "" || (st.State == batch.Ended) != (st.Cause != "") {
				t.Errorf("%+v", st)
			}
		}
	})
}

func FuzzHistory(f *testing.F) {
	for record := range strings.SplitAfterSeq(readOutput(f, "22.05", "sacct"), "\n") {
		f.Add(record)
	}
	f.Fuzz(func(t *testing.T, out string) {
		for _, e := range parseHistory(out) {
			r := e.record
			if r.ID == "" || r.Ended != (r.Cause != "") || r.CPUSeconds < 0 || r.MaxRSSBytes < 0 ||
				r.ExitCode < 0 || r.ExitCode > 255 || r.Signal < 0 {
				t.Errorf("%+v", r)
			}
		}
	})
}

func FuzzPartitions(f *testing.F) {
	for record := range strings.SplitAfterSeq(readOutput(f, "22.05", "sinfo"), recordMark) {
		f.Add(recordMark + record)
	}
	f.Fuzz(func(t *testing.T, out string) {
		list, err := parsePartitions(out)
		if (err == nil) != (len(list) > 0) {
			t.Errorf("%+v, %v", list, err)
		}
		l := &layout{partitions: list}
		l.complete(Settings{})
		for _, p := range l.partitions {
			if min(p.Nodes, p.Cores, p.GPUs, p.NodeCores) < 0 || min(p.MemoryBytes, p.NodeMemory, int64(p.LongestWall)) < 0 {
				t.Errorf("%+v", p)
			}
		}
	})
}

// TestExplain: users read what a reason means, and administrators find Slurm's own word.
func TestExplain(t *testing.T) {
	for reason, want := range map[string]string{
		"Resources":              "waits until enough nodes are free (Resources)",
		"None":                   "",
		"QOSMaxGRESPerUserLimit": "QOSMaxGRESPerUserLimit",
		"Nodes required for job are DOWN, DRAINED or reserved for jobs in higher priority partitions": "the nodes are busy, " +
			"reserved or out of order",
	} {
		line := recordMark + strings.Join([]string{"7", "consort-a-1", "PENDING", reason, "n/a", "N/A", "0:00"}, fieldMark)
		if got := parseQueue(line); len(got) != 1 || got[0].Reason != want {
			t.Errorf("%s: %+v, want %q", reason, got, want)
		}
	}
}

func TestExpeditedJobWaits(t *testing.T) {
	if got, _ := state("EXPEDITING", "None"); got != batch.Queued {
		t.Errorf("a job that was requeued with --requeue=expedite is %s, want %s", got, batch.Queued)
	}
}

// TestLimitOfUser: a job that waits for a limit of the user while no other one runs is too large by itself.
func TestLimitOfUser(t *testing.T) {
	line := func(id, name, state, reason string) string {
		return recordMark + strings.Join([]string{id, name, state, reason, "n/a", "N/A", "0:00"}, fieldMark) + "\n"
	}
	for other, want := range map[string]batch.State{
		"RUNNING": batch.Queued, "COMPLETING": batch.Queued, "PENDING": batch.Stuck, "COMPLETED": batch.Stuck,
	} {
		list := parseQueue(line("1", "a", "PENDING", "QOSMaxCpuPerUserLimit") + line("2", "not ours", other, "None"))
		if len(list) != 1 || list[0].State != want {
			t.Errorf("next to a job that is %s: %+v, want %s", other, list, want)
		}
	}
}

func TestRecordOfRequeuedScript(t *testing.T) {
	list := parseHistory(`7|REQUEUED|0:0|100|110|n1|00:08||None|a
7.batch|CANCELLED|0:15|100|110|n1|00:08|900||batch
7|COMPLETED|0:0|500|505|n1|00:03||None|a
7.batch|COMPLETED|0:0|500|505|n1|00:03|200||batch
`)
	r, _ := findScriptRecord(list, batch.Ref{ID: "7"})
	if r.Ran.Seconds() != 15 || r.CPUSeconds != 11 || r.MaxRSSBytes != 900 {
		t.Errorf("the record is %+v, want 15 s of wall time, 11 s of CPU time and 900 bytes", r)
	}
}
