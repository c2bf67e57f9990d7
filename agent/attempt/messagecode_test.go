package attempt

import (
	"errors"
	"slices"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

func TestFailuresHaveCodeAndReleasedWords(t *testing.T) {
	a := newAttempt(t)
	jobtest.MarkStarted(t, a.Job)
	endedBy := func(cause batch.Cause, reason string) error {
		return a.failureOf(batch.Record{Ended: true, Cause: cause, Reason: reason}, &definition.Definition{})
	}

	for want, err := range map[string]error{
		"":                      endedBy(batch.NodeFailed, ""),
		siteapi.FailureMemory:   endedBy(batch.OutOfMemory, ""),
		siteapi.FailureRunLimit: endedBy(batch.OverRunLimit, ""),
		siteapi.FailureJobSize:  endedBy(batch.NeverStarts, "AssocMaxCpuPerJobLimit"),
		siteapi.FailureSoftware: a.softwareFailure("no module"),
	} {
		f, ok := errors.AsType[*job.Failure](err)
		if !ok || f.Code != want || siteapi.FailureCode("", f.Message, a.rt.Site) != want {
			t.Errorf("got %#v, want a failure with the code %q and its frozen words", err, want)
		}
	}
}

func TestManyInputNotesDoNotDisplaceADoubt(t *testing.T) {
	a := newAttempt(t)
	for i := range 20 {
		a.Notes.AddAs(siteapi.NoteInput, "input %d is empty", i)
	}
	a.Notes.AddAs(siteapi.NoteDoubt, "a file has changed")

	facts := a.facts()
	want := siteapi.Note{Code: siteapi.NoteDoubt, Text: "check the results: a file has changed"}
	if got := facts.CodedNotes(); !slices.Contains(got, want) {
		t.Errorf("got the notes %q, want %q among them", got, want)
	}
}
