package shape

import (
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestChange checks that the site accepts the job after the change, and what the user reads.
func TestChange(t *testing.T) {
	for want, asked := range map[string]*command.Resources{
		"With at most 16 GiB of memory":       {MemoryBytes: 20 * gib},
		"With at most 8 cores":                {Cores: 9},
		"With at most 1 core per task":        {Tasks: 8, Cores: 2},
		"With at most 8 tasks":                {Tasks: 20, Cores: 1},
		"With at most 1 GPU":                  {Gpus: 2},
		"With at most 2 nodes":                {Nodes: 3},
		"With at most 100 GiB of disk space":  {ScratchBytes: 101 * gib},
		"With a time limit of at most 1 h":    {},
		"no change, as the code needs 18 GiB": {MemoryBytes: 20 * gib, Cores: 1, Network: true},
	} {
		j, spec := &state.Job{RunLimitSeconds: 60}, &state.Spec{Resources: asked}
		if asked.MemoryBytes+asked.ScratchBytes+int64(asked.Cores+asked.Gpus+asked.Nodes) == 0 {
			j.RunLimitSeconds = 7200
		}
		limits := &definition.Limits{}
		if asked.Network {
			limits.Memory.Min = 18 * gib
		}
		at := &Site{Name: "paris", Poll: site(siteapi.AcceptRule{})}
		change, ok := ChangeFor(From(j, spec).Refusal(at), Resources(asked), limits)
		if !ok {
			if !asked.Network {
				t.Errorf("%s: there is no change", want)
			}
			continue
		}
		if got := change.Text(Resources(asked)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if refusal := change.Needs(j, spec).Refusal(at); refusal != nil {
			t.Errorf("%s: still refused: %s", want, refusal.Text())
		}
	}
}
