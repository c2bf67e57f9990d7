package history

import (
	"slices"
	"testing"

	"consort/shared/userapi"
)

func TestDeliveries(t *testing.T) {
	output := func(job, result string) Output {
		return Output{Content: Content{SHA256: "same"}, Job: job, Result: result}
	}
	r := New()
	r.Add(&Step{Name: "run", Outputs: map[string]Output{
		"/p/run/a": output("j1", "files/a"), "/p/run/b": output("j1", "files/b"), "/p/other/a": output("j2", "files/a"),
	}})
	r.Add(&Step{Name: "older", Outputs: map[string]Output{"/p/old/a": output("j1", ""), "/p/old/b": output("j1", "")}})

	got := r.Deliveries().Of("j1", userapi.RecordFile{Output: "files", Path: "a", SHA256: "same"})
	if want := []string{"/p/run/a", "/p/old/a"}; !slices.Equal(got, want) {
		t.Errorf("the result a was delivered to %q, want %q", got, want)
	}
}
