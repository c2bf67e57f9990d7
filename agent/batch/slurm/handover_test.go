package slurm

import (
	"errors"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

func TestTasksAreCancelledTogether(t *testing.T) {
	var refs []batch.Ref
	for id := range strings.FieldsSeq("7_2 5 7_0 7_1 8_4 7_9 8_6 8_8") {
		refs = append(refs, batch.Ref{ID: id})
	}
	if got, want := strings.Join(joinTasks(refs), " "), "5 7_[0-2,9] 8_[4,6,8]"; got != want {
		t.Errorf("scancel gets %s, want %s", got, want)
	}
}

func TestTaskInAccounting(t *testing.T) {
	for task, want := range map[string]bool{"7_0": true, "7_4": true, "7_3": false, "77_0": false, "7": false} {
		if got := hasTask("7_[0-4:2%2]", task); got != want {
			t.Errorf("the line has the task %s: %v, want %v", task, got, want)
		}
	}
}

func TestRefusalOfArray(t *testing.T) {
	const failed = "Batch job submission failed: "
	for message, want := range map[string]error{
		failed + "Invalid job array specification":                           batch.ErrNoArray,
		"QOSMaxSubmitJobPerUserLimit; " + failed + "Job violates QOS policy": batch.ErrNoArray,
		failed + "Job dependency problem":                                    batch.ErrCannotWait,
		failed + "Required partition not available (inactive or drain)":      batch.ErrBusy,
		failed + "Socket timed out on send/recv operation":                   batch.ErrAmbiguous,
		"unrecognized option '--nonsense'":                                   batch.ErrRejected,
	} {
		script := &batch.JobScript{Tasks: "1-9", Conditions: []string{"afterok:5"}}
		a := program.Answer{Message: message, Err: errors.New(message), Started: true, IsComplete: true}
		if got := handOverError(script, a, scriptError(a, true)); !errors.Is(got, want) {
			t.Errorf("%s means %v, want %v", message, got, want)
		}
	}
}
