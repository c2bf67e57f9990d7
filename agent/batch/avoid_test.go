package batch

import (
	"strings"
	"testing"

	"consort/shared/siteapi"
)

func TestEnoughNodesRemain(t *testing.T) {
	tracker := NewTracker(TrackerConfig{})
	tracker.capacity.Partitions = []Partition{
		{Name: "main", Nodes: 6, Kinds: []siteapi.NodeKind{{Count: 5, Cores: 4}, {Count: 1, Cores: 4, GPUs: 1}}},
		{Name: "two", Nodes: 2}, {Name: "one", Nodes: 1},
	}
	tracker.avoidances = []Avoidance{
		{Node: "a", Owner: "ann"}, {Node: "no name", ForAll: true}, {Node: "b", ForAll: true}, {Node: "b", Owner: "ann"},
		{Node: "t", Partition: "two", ForAll: true}, {Node: "c", Owner: "ann"}, {Node: "d", Owner: "ann"},
	}
	for name, c := range map[string]struct {
		spec Spec
		want string
	}{
		"at most half":      {Spec{Owner: "ann"}, "a b c"},
		"another owner":     {Spec{Owner: "bob"}, "b t"},
		"own partition":     {Spec{Owner: "ann", Placement: Placement{Partition: "two"}}, "t"},
		"the last node":     {Spec{Placement: Placement{Partition: "one"}}, ""},
		"the only GPU":      {Spec{Resources: siteapi.Resources{Cores: 1, GPUs: 1}}, ""},
		"five of six nodes": {Spec{Resources: siteapi.Resources{Nodes: 5}}, "b"},
	} {
		if got := strings.Join(tracker.avoidedBy(c.spec), " "); got != c.want {
			t.Errorf("%s: it avoids %q, want %q", name, got, c.want)
		}
	}
}
