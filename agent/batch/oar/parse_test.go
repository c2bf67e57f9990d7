package oar

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/siteapi"
)

// With MySQL, OAR prints numbers in quotes.
const (
	someJobs = `{
	"1": {"Job_Id": "1", "name": "a", "state": "Terminated", "exit_code": "768"},
	"2": {"Job_Id": 2, "name": "b", "state": "Error",
		"events": [{"type": "FRAG_JOB_REQUEST"}, {"type": "BESTEFFORT_KILL"}]},
	"3": {"Job_Id": 3, "name": "c", "state": "Terminated", "exit_code": null},
	"4": {"Job_Id": 4, "name": "d", "state": "Error", "events": [{"type": "RESUBMIT_JOB_AUTOMATICALLY"}]},
	"5": {"Job_Id": 5, "name": null, "state": "Running"}}`
	someNodes = `{
	"1": {"network_address": "a", "type": "default", "state": "Alive", "mem": 5},
	"2": {"network_address": "a", "type": "default", "state": "Alive", "mem": 5},
	"3": {"network_address": "b", "type": "default", "state": "Absent", "available_upto": 2147483646, "memnode": "8192"},
	"4": {"network_address": "c", "type": "default", "state": "Absent", "available_upto": 2147483647},
	"5": {"network_address": "d", "type": "default", "state": "Alive", "drain": "YES"},
	"6": {"network_address": "", "type": "licence", "state": "Alive"}}`
)

func TestRecords(t *testing.T) {
	jobs, err := parseJobs(someJobs)
	list := entries(jobs, nil)
	if len(list) != 3 || list[0].Record.ExitCode != 3 || list[1].Record.Cause != batch.Preempted ||
		list[2].Record.Cause != batch.Unknown {
		t.Errorf("%+v, %v", list, err)
	}
	if _, err := parseJobs("JSON module not available"); !errors.Is(err, batch.ErrUnavailable) {
		t.Error(err)
	}
	if sql := condition([]batch.Ref{{ID: "job_id"}, {Name: "a' OR ''='"}}); sql != "1 = 0" {
		t.Errorf("wrong ids and names select %s", sql)
	}
}

// TestOAR3IsRefused has invented samples, with the keys and the shapes that the source of OAR 3 prints.
func TestOAR3IsRefused(t *testing.T) {
	_, ofJobs := parseJobs(`{"1": {"id": 1, "name": "a", "state": "Running", "start_time": 1800000000}}`)
	_, ofNodes := decode[resource]("oarnodes", `[{"id": 1, "network_address": "a", "state": "Alive"}]`)
	for _, err := range []error{ofJobs, ofNodes} {
		var unreadable *batch.UnreadableError
		if !errors.As(err, &unreadable) || !strings.Contains(err.Error(), "not OAR 3") {
			t.Errorf("got %v, want an error that names OAR 3", err)
		}
	}
}

func TestMemoryIsReservedByCores(t *testing.T) {
	list, err := decode[resource]("oarnodes", someNodes)
	has := partition(list)
	if has.Nodes != 2 || has.Cores != 3 || has.NodeMemory != 4<<30 {
		t.Fatalf("%+v, %v", has, err)
	}
	want := []siteapi.NodeKind{{Count: 1, Cores: 1, MemoryBytes: 2 << 30}, {Count: 1, Cores: 2, MemoryBytes: 4 << 30}}
	if !slices.Equal(has.Kinds, want) {
		t.Errorf("kinds of nodes %+v, want %+v", has.Kinds, want)
	}
	for _, c := range []struct {
		job, node int64
		cores     string
	}{{0, 4 << 30, "=1"}, {2 << 30, 4 << 30, "=1"}, {2<<30 + 1, 4 << 30, "=2"}, {1, 0, "=2"}} {
		has.NodeMemory = c.node
		got, err := request(batch.Spec{Resources: siteapi.Resources{MemoryBytes: c.job}}, has)
		if !strings.HasSuffix(got, c.cores) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	if _, err := request(batch.Spec{Resources: siteapi.Resources{GPUs: 1}}, has); !errors.Is(err, batch.ErrRejected) {
		t.Errorf("with a GPU: %v", err)
	}
}

func TestAnswersOfOarsub(t *testing.T) {
	for _, c := range []struct {
		out, message string
		want         error
	}{
		{"OAR_JOB_ID=7\nOAR_JOB_ID=8\n", "Cannot connect to executor", nil},
		{"OAR_JOB_ID=7\nOAR_JOB_ID=-5\n", "Oarsub failed", batch.ErrAmbiguous},
		{"OAR_JOB_ID=-5\n", "There are not enough resources for your request", batch.ErrRejected},
		{"OAR_JOB_ID=-2\n", "[ADMISSION RULE] Error: you cannot have more than 50 waiting jobs", batch.ErrBusy},
	} {
		a := program.Answer{Out: c.out, Message: c.message, Err: errors.New(c.message), Started: true, IsComplete: true}
		if _, err := submittedIDs(a, 2); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestCheckPlacement(t *testing.T) {
	for option, isValid := range map[string]bool{
		"--queue=long": true, "--property=cluster='a'": true, "--type=besteffort": true,
		"--type=idempotent": false, "--type=timesharing=*,*": false, "--queue": false, "--name=a": false, "-I": false,
	} {
		if err := CheckPlacement(batch.Placement{Options: []string{option}}); (err == nil) != isValid {
			t.Errorf("%s: %v", option, err)
		}
	}
}

func FuzzOutput(f *testing.F) {
	f.Add(someJobs)
	f.Add(someNodes)
	f.Fuzz(func(t *testing.T, out string) {
		jobs, _ := parseJobs(out)
		list, _ := decode[resource]("oarnodes", out)
		for _, e := range entries(jobs, list) {
			if r := e.Record; !idPattern.MatchString(r.ID) || r.Ended != (r.Cause != "") || r.ExitCode > 255 {
				t.Errorf("%+v", e)
			}
		}
		if p := partition(list); (p.NodeCores == 0) != (p.Unavailable != "") || p.NodeMemory < 0 {
			t.Errorf("%+v", p)
		}
	})
}

// TestLaunchingJobDoesNotWait: its wrapper may start before OAR stores the state Running.
func TestLaunchingJobDoesNotWait(t *testing.T) {
	if got := (job{State: "Launching"}).status().State; got != batch.Running {
		t.Error(got)
	}
}
