package slurm

import (
	"slices"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/shared/siteapi"
)

// TestParseIdle has five recorded nodes: half used, without free memory, drained, reserved and idle. The other states
// of the last node are invented.
func TestParseIdle(t *testing.T) {
	half := siteapi.NodeKind{Count: 1, Cores: 2, GPUs: 1, MemoryBytes: 1500 << 20}
	whole := siteapi.NodeKind{Count: 1, Cores: 4, GPUs: 2, MemoryBytes: 2000 << 20}
	for _, c := range []struct {
		state      string
		wholeNodes bool
		want       []siteapi.NodeKind
	}{
		{"idle", false, []siteapi.NodeKind{half, whole}},
		{"idle~", false, []siteapi.NodeKind{half, whole}},
		{"idle", true, []siteapi.NodeKind{whole}},
		{"idle*", false, []siteapi.NodeKind{half}},
		{"planned", false, []siteapi.NodeKind{half}},
		{"mixed-", false, []siteapi.NodeKind{half}},
	} {
		main := batch.Partition{Name: "main", NodeCores: 4, WholeNodes: c.wholeNodes}
		l := layout{partitions: []partition{{Partition: main, hasMemory: true}}}
		out := strings.ReplaceAll(readOutput(t, "22.05", "sinfo-idle"), "idle", c.state)

		idle, err := l.parseIdle("CLUSTER: a\n"+out, Settings{})
		if got := outlook.Merge(idle["main"]); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s, whole nodes %v: got %+v, %v; want %+v", c.state, c.wholeNodes, got, err, c.want)
		}
	}

	if idle, err := new(layout).parseIdle("PARTITION AVAIL\nmain* up\n", Settings{}); err == nil {
		t.Errorf("another format: got %v, want an error", idle)
	}
}
