package htcondor

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

// recorded returns the output of a command of HTCondor 23.9.
func recorded(t testing.TB, name string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func compare[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func describe(t *testing.T, file string, line func(job) string) (lines []string) {
	t.Helper()
	jobs, err := parseAds[job]("condor_q", recorded(t, file))
	if err != nil {
		t.Fatal(err)
	}
	for _, j := range jobs {
		lines = append(lines, strings.TrimSpace(line(j)))
	}
	return lines
}

func TestQueue(t *testing.T) {
	compare(t, describe(t, "queue.json", func(j job) string {
		s := j.status()
		return fmt.Sprintf("%s %s %s [%s] %.37s", s.ID, s.Name, s.State, s.Node, s.Reason)
	}), []string{
		"2.0 runs running [vm]",
		"5.0 held held [] submitted on hold at user's request",
		"6.0 nolog stuck [] Error from slot1_4@vm: Failed to open",
		"7.0 waits queued [] no free machine accepts it",
		"11.0 suspended suspended [vm]",
	})
	if _, err := parseAds[job]("condor_q", recorded(t, "queue.json")[:600]); !errors.Is(err, batch.ErrUnavailable) {
		t.Errorf("half of an answer: %v", err)
	}
}

func TestUnreadable(t *testing.T) {
	for _, out := range []string{`[{"Id": "2.0"}]`, `{"jobs": []}`, "ClusterId = 2"} { // invented
		var unreadable *batch.UnreadableError
		if jobs, err := parseAds[job]("condor_q", out); !errors.As(err, &unreadable) {
			t.Errorf("%s: %v, %v; want that it is refused", out, jobs, err)
		}
	}
}

func TestKindsOfSlots(t *testing.T) {
	small, large := slot{"a", 4, 0, 8192}, slot{"b", 2, 1, 16384}
	compare(t, pool([]slot{small, large, small}).Kinds, []siteapi.NodeKind{
		{Count: 1, Cores: 2, GPUs: 1, MemoryBytes: 16 << 30}, {Count: 2, Cores: 4, MemoryBytes: 8 << 30},
	})
}

func TestHistory(t *testing.T) {
	compare(t, describe(t, "history.json", func(j job) string {
		r := j.record()
		return fmt.Sprintln(j.JobBatchName, r.Cause, r.ExitCode, r.Signal, r.End.Sub(r.Start), r.MaxRSSBytes)
	}), []string{
		"heldrunning preempted 0 0 12s 1536000",
		"evicted preempted 0 0 12s 1536000",
		"removed cancelled 0 0 11s 1536000",
		"wall run-limit 0 0 5s 0",
		"killed exited 0 9 1s 4608000",
		"three exited 3 0 1s 4608000",
	})
}

// These cases are written from the manual.
func TestInterrupted(t *testing.T) {
	for j, want := range map[job]batch.Cause{
		{JobStatus: 1, NumJobStarts: 1}:                                                    batch.Preempted,
		{JobStatus: 5, NumJobStarts: 1, HoldReasonCode: 34}:                                batch.OutOfMemory,
		{JobStatus: 5, NumJobStarts: 1, HoldReasonCode: 46}:                                batch.Unknown,
		{JobStatus: 3, RemoveReason: "The system macro SYSTEM_PERIODIC_REMOVE expression"}: batch.Unknown,
	} {
		if s := j.status(); s.State != batch.Ending || s.Cause != want {
			t.Errorf("%+v: %+v, want %s", j, s, want)
		}
	}
}

func TestCheckPlacement(t *testing.T) {
	for option, isRight := range map[string]bool{
		`+JobFlavour = "workday"`: true, "requirements = Memory > 5": true, "priority=3": true,
		"queue 5": false, "request_cpus = 1": false, "+requestcpus = 1": false, "rank = 1\nqueue": false,
		"rank = $ENV(HOME)": false, `rank = 1\`: false, "": false,
	} {
		if err := CheckPlacement(batch.Placement{Options: []string{option}}); (err == nil) != isRight {
			t.Errorf("%q: %v", option, err)
		}
	}
	for _, p := range []batch.Placement{{Partition: "main"}, {QOS: "high"}, {Account: "a\nqueue"}} {
		if CheckPlacement(p) == nil {
			t.Errorf("%+v was accepted", p)
		}
	}
}

func FuzzParseAds(f *testing.F) {
	f.Add(recorded(f, "queue.json"))
	f.Add(recorded(f, "history.json"))
	f.Fuzz(func(t *testing.T, out string) {
		slots, _ := parseAds[slot]("condor_q", out)
		pool(slots)
		jobs, _ := parseAds[job]("condor_q", out)
		for _, j := range jobs {
			if j.record().Succeeded() && j.status().State != batch.Ended {
				t.Errorf("success without an end: %+v", j)
			}
		}
	})
}
