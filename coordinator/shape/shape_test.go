package shape

import (
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

const gib = 1 << 30

// needsOf returns the needs of a job of the definition trial with these resources.
func needsOf(r siteapi.Resources, runLimit int64, features ...string) *Needs {
	return From(&state.Job{
		Definition: "trial", DefinitionVersion: "1.0.0", Owner: "ada", RunLimitSeconds: runLimit,
	}, &state.Spec{Resources: &command.Resources{
		Nodes: int32(r.Nodes), Tasks: int32(r.Tasks), Cores: int32(r.Cores), Gpus: int32(r.GPUs),
		MemoryBytes: r.MemoryBytes, ScratchBytes: r.ScratchBytes, Features: features,
	}})
}

// textOf returns a reason as a text; it is empty if there is none.
func textOf(r *Reason) string {
	if r == nil {
		return ""
	}
	return r.Text()
}

// site returns the poll of a site that runs jobs of up to 2 nodes with 8 cores, 16 GiB and one GPU each, for an hour.
func site(rules ...siteapi.AcceptRule) *siteapi.PollRequest {
	return &siteapi.PollRequest{
		Total: siteapi.Capacity{Slots: 10, Cores: 16, MemoryBytes: 32 * gib}, Accepts: rules,
		Capabilities: siteapi.Capabilities{
			Nodes: 2, GPUs: 2, ScratchBytes: 100 * gib, MaxSeconds: 3600, Features: []string{siteapi.FeatureMPI},
			NodeCores: 8, NodeGPUs: 1, NodeMemoryBytes: 16 * gib,
		},
	}
}

// TestRefusal checks what fits, and the words in which a user reads what does not.
func TestRefusal(t *testing.T) {
	everything := siteapi.AcceptRule{}
	for _, c := range []struct {
		needs    siteapi.Resources
		runLimit int64
		features []string
		rule     siteapi.AcceptRule
		want     string
	}{
		{siteapi.Resources{}, 3600, nil, everything, ""},
		{siteapi.Resources{}, 3601, nil, everything, "wall time 1 h 1 s is over its limit of 1 h"},
		{siteapi.Resources{}, 0, nil, everything, "unlimited wall time is over its limit of 1 h"},
		{siteapi.Resources{Tasks: 4, Cores: 2}, 60, nil, everything, ""},
		{siteapi.Resources{Tasks: 5, Cores: 2}, 60, nil, everything, "10 cores are over its limit of 8 on one node"},
		{siteapi.Resources{Nodes: 2, Tasks: 8, Cores: 2}, 60, []string{siteapi.FeatureMPI}, everything, ""},
		{siteapi.Resources{Nodes: 3}, 60, nil, everything, "3 nodes are over its limit of 2"},
		{siteapi.Resources{Nodes: 2, MemoryBytes: 16 * gib}, 60, nil, everything, ""},
		{siteapi.Resources{MemoryBytes: 17 * gib}, 60, nil, everything,
			"memory 17 GiB is over its limit of 16 GiB on one node"},
		{siteapi.Resources{GPUs: 1, Tasks: 2, Nodes: 2}, 60, nil, everything, ""},
		{siteapi.Resources{GPUs: 1, Tasks: 2}, 60, nil, everything, "2 GPUs are over its limit of 1 on one node"},
		{siteapi.Resources{GPUs: 1, Tasks: 3}, 60, nil, everything, "3 GPUs are over its limit of 2"},
		{siteapi.Resources{ScratchBytes: 1 << 40}, 60, nil, everything, "scratch space 1 TiB is over its limit of 100 GiB"},
		{siteapi.Resources{}, 60, []string{siteapi.FeatureContainer}, everything, "it cannot run containers"},

		{siteapi.Resources{}, 60, nil, siteapi.AcceptRule{Definition: "other"}, "its policy does not allow trial 1.0.0"},
		{siteapi.Resources{}, 60, nil, siteapi.AcceptRule{Owners: []string{"eve"}}, "its policy does not allow trial 1.0.0"},
		{siteapi.Resources{}, 3600, nil, siteapi.AcceptRule{MaxSeconds: 1800},
			"wall time 1 h is over its limit of 30 m"},
		{siteapi.Resources{}, 3600, nil, siteapi.AcceptRule{Definition: "trial", MaxSeconds: 1800},
			"wall time 1 h is over its limit of 30 m for trial"},
		{siteapi.Resources{Tasks: 2}, 60, nil, siteapi.AcceptRule{MaxCores: 1}, "2 cores are over its limit of 1"},
		{siteapi.Resources{Nodes: 2, MemoryBytes: 3 * gib}, 60, nil, siteapi.AcceptRule{MaxMemoryBytes: 5 * gib},
			"memory 6 GiB is over its limit of 5 GiB"},
	} {
		needs := needsOf(c.needs, c.runLimit, c.features...)
		if got := textOf(needs.Refusal(&Site{Name: "paris", Poll: site(c.rule)})); got != c.want {
			t.Errorf("%+v for %d s: %q, want %q", c.needs, c.runLimit, got, c.want)
		}
	}
}

func TestDisk(t *testing.T) {
	const mb = 1_000_000
	offer := siteapi.DiskOffer{Bytes: 900 * mb, Room: siteapi.RoundDisk(400 * mb)}
	for _, c := range []struct {
		input, scratch int64
		offer          siteapi.DiskOffer
		want           Rule
	}{
		{400 * mb, 0, offer, ""},
		{400 * mb, gib, offer, ""}, // the default is not reserved
		{400 * mb, 100 * mb, offer, RuleRoom},
		{500 * mb, 500 * mb, offer, RuleDisk},
		{2000 * mb, 0, siteapi.DiskOffer{}, ""}, // a released agent
	} {
		needs := From(&state.Job{Definition: "trial", DefinitionVersion: "1.0.0", RunLimitSeconds: 60}, &state.Spec{
			Resources: &command.Resources{ScratchBytes: c.scratch}, Inputs: []*command.Input{{Size: c.input}},
		})
		poll := site(siteapi.AcceptRule{})
		poll.Disk = c.offer
		var got Rule
		if reason := needs.Refusal(&Site{Name: "paris", Poll: poll}); reason != nil {
			got = reason.Rule
		}
		if got != c.want {
			t.Errorf("an input of %d bytes with %d of scratch space, at %+v: got %q, want %q", c.input, c.scratch, c.offer, got, c.want)
		}
	}
}

// TestPartitions checks that a rule's own capabilities replace those of the site, and that one suitable rule is enough.
func TestPartitions(t *testing.T) {
	long := siteapi.AcceptRule{Definition: "trial", Capabilities: &siteapi.Capabilities{MaxSeconds: 7 * 86400}}
	gpu := siteapi.AcceptRule{Definition: "trial", Capabilities: &siteapi.Capabilities{MaxSeconds: 600, GPUs: 8}}
	days, fourGPUs := needsOf(siteapi.Resources{}, 86400), needsOf(siteapi.Resources{GPUs: 4}, 600)
	both := needsOf(siteapi.Resources{GPUs: 4}, 86400)

	for name, c := range map[string]struct {
		needs *Needs
		rules []siteapi.AcceptRule
		want  string
	}{
		"no partition":     {days, []siteapi.AcceptRule{{}}, "wall time 1 d is over its limit of 1 h"},
		"long partition":   {days, []siteapi.AcceptRule{gpu, long}, ""},
		"other order":      {days, []siteapi.AcceptRule{long, gpu}, ""},
		"GPU partition":    {fourGPUs, []siteapi.AcceptRule{long, gpu}, ""},
		"not both at once": {both, []siteapi.AcceptRule{gpu, long}, "4 GPUs are over its limit of 0"},
		"not those of site": {needsOf(siteapi.Resources{GPUs: 1}, 60), []siteapi.AcceptRule{long},
			"1 GPU is over its limit of 0"},
	} {
		poll := site(c.rules...)
		if got := textOf(c.needs.Refusal(&Site{Poll: poll})); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
		if got := c.needs.MayContinue(poll); got != (c.want == "") {
			t.Errorf("%s: may continue: %t", name, got)
		}
	}
}

// TestNotNow checks that a site's own message is the reason while it takes no jobs, and that running jobs may stay.
func TestNotNow(t *testing.T) {
	needs := needsOf(siteapi.Resources{GPUs: 4}, 86400)
	poll := site()
	poll.Drain, poll.Problem = true, "slurm takes no jobs at the moment: partition main is in maintenance"
	if got := textOf(needs.Refusal(&Site{Poll: poll})); got != poll.Problem {
		t.Errorf("%q", got)
	}
	if !needs.MayContinue(poll) {
		t.Error("a site must not lose its jobs because of a problem")
	}
	poll.Problem = ""
	if got := textOf(needs.Refusal(&Site{Poll: poll})); got != "it is not accepting new jobs at the moment" {
		t.Errorf("%q", got)
	}
}

// TestTotals checks the room that jobs on several nodes need, and what users read if a site is too small.
func TestTotals(t *testing.T) {
	small := site(siteapi.AcceptRule{})
	small.Total, small.Capabilities.NodeMemoryBytes = siteapi.Capacity{Slots: 1, Cores: 3, MemoryBytes: 5*gib + 1<<20}, 0
	for want, needs := range map[string]siteapi.Resources{
		"":                                {Nodes: 2, MemoryBytes: 2 * gib},
		"4 cores are over its limit of 3": {Nodes: 2, Cores: 2},
		"memory 6 GiB is over its limit of 5 GiB": {Nodes: 2, MemoryBytes: 3 * gib},
	} {
		if got := textOf(needsOf(needs, 60).Refusal(&Site{Poll: small})); got != want {
			t.Errorf("%+v: %q, want %q", needs, got, want)
		}
	}
	small.Total.Slots = 0
	if got := textOf(needsOf(siteapi.Resources{}, 60).Refusal(&Site{Poll: small})); got != "it offers no slots for jobs" {
		t.Errorf("%q", got)
	}
}
