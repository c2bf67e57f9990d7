package jobs

import (
	"slices"
	"testing"

	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestRaisedResourcesNeedANewAgent checks new jobs and changed drafts. An older agent would refuse their leases.
func TestRaisedResourcesNeedANewAgent(t *testing.T) {
	d, err := definition.Parse(definition.MainFile, []byte(`format = 2
name = "a"
version = "1"
title = "A"
run.command = ["true"]
output = [{ name = "out", main = true, file = "out" }]`))
	if err != nil {
		t.Fatal(err)
	}
	more := Request{Parameters: map[string][]string{"resource_memory": {"8 GiB"}}}
	usual, _ := d.Resources(nil)
	raised, _ := d.Resources(more.Parameters)
	draft := &Job{Definition: d, Spec: &state.Spec{Resources: resources(d, usual, definition.Values{})}}
	asked := resources(d, raised, definition.Values{})
	changed := withFeaturesFor(draft, nil, mergeResources(draft.Spec.Resources, asked, more))

	want := siteapi.FeatureLevels(definition.LevelSecondRelease)
	for name, got := range map[string][]string{"a new job": asked.Features, "changed draft": changed.Features} {
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the features %v, want %v", name, got, want)
		}
	}
}
