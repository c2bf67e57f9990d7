package provenance

import (
	"errors"
	"slices"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/meter"
)

func TestReserve(t *testing.T) {
	queue := meter.NewQueue()
	ctx, _ := queue.Begin(t.Context(), func() bool { return false })
	gathering := &storedJob{job: &jobs.Job{Spec: &state.Spec{Inputs: []*command.Input{
		{Gathering: new(command.Gathering), Folder: &command.Folder{Files: jobs.MaxGathered}},
	}}}}

	if err := meter.From(ctx).Take(largeSearch); err != nil {
		t.Fatal(err)
	}
	release, err := reserve(ctx, 10*meter.MaxMemory, slices.Repeat([]*storedJob{gathering}, 10)...)
	if held, _ := queue.Load(); err != nil || held != meter.MaxMemory {
		t.Fatalf("the largest graph: got %d bytes and %v, want %d", held, err, meter.MaxMemory)
	}
	meter.From(ctx).Release(largeSearch)
	release()
	_, err = reserve(ctx, 1, slices.Repeat([]*storedJob{gathering}, 11)...)
	if held, _ := queue.Load(); !errors.As(err, new(*meter.LimitError)) || held != 0 {
		t.Errorf("too many gathered results: got %d bytes and %v, want none and a limit", held, err)
	}
}
