package cli

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"consort/shared/userapi"
)

func TestAdviceInAnyWording(t *testing.T) {
	for _, c := range []struct {
		job  userapi.Job
		want string
	}{
		{userapi.Job{Phase: "ABORTED", Reason: "the job reached its run limit of 1m0s"}, "--duration"},
		{userapi.Job{Phase: "ABORTED", Reason: "time is up", ReasonCode: "run-limit"}, "--duration"},
		{userapi.Job{Phase: "ERROR", Error: &userapi.Error{Message: "the job needed more memory than it had"}}, "--memory"},
		{userapi.Job{Phase: "ERROR", Error: &userapi.Error{Message: "killed", Code: "memory"}}, "--memory"},
	} {
		err := endOfScript(&c.job)
		given, ok := errors.AsType[*advice](err)
		if !ok || !strings.Contains(given.text, c.want) {
			t.Errorf("%v: got %#v, want the advice to use %s", err, given, c.want)
		}
	}
}

func TestWarningsInAnyWording(t *testing.T) {
	for _, job := range []userapi.Job{
		{Notes: []string{"a log was truncated", "used at its site: /data"}},
		{Notes: []string{"a log was truncated", "read in place: /data"}, NoteCodes: []string{"", "used-site"}},
	} {
		if got := new(scriptRun).warningsOf(&job); !slices.Equal(got, job.Notes[:1]) {
			t.Errorf("the notes %q give the warnings %q, want only the first", job.Notes, got)
		}
	}
}
