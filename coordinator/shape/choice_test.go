package shape

import (
	"slices"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// TestReasons checks the reasons that are not about the size of a job: the rule, both values, and the text.
func TestReasons(t *testing.T) {
	for name, c := range map[string]struct {
		change            func(*Needs, *siteapi.PollRequest)
		rule              Rule
		need, limit, text string
	}{
		"accepted":      {func(n *Needs, _ *siteapi.PollRequest) { n.Wanted = []string{"lyon", "paris"} }, "", "", "", ""},
		"accepted tag":  {func(n *Needs, _ *siteapi.PollRequest) { n.Wanted = []string{"france"} }, "", "", "", ""},
		"avoids others": {func(n *Needs, _ *siteapi.PollRequest) { n.Avoided = []string{"lyon"} }, "", "", "", ""},
		"wants others": {func(n *Needs, _ *siteapi.PollRequest) { n.Wanted = []string{"spain", "lyon"} },
			RuleNotWanted, "lyon, spain", "", "the job is only for lyon, spain"},
		"avoids tag": {func(n *Needs, _ *siteapi.PollRequest) { n.Avoided = []string{"france"} },
			RuleAvoided, "", "", "the job is set to avoid this site"},
		"old software": {func(_ *Needs, p *siteapi.PollRequest) { p.Software["astropy"] = "5.3" },
			RuleSoftware, "astropy >=6", "5.3", "the job needs astropy >=6, but the site has 5.3"},
		"undeclared software": {func(_ *Needs, p *siteapi.PollRequest) { p.Software = nil }, "", "", "", ""},
		"too few GPUs in total": {func(n *Needs, p *siteapi.PollRequest) {
			*n, p.Total.GPUs = *needsOf(siteapi.Resources{GPUs: 1, Nodes: 2}, 60), 1
		}, RuleGPUs, "2", "1", "2 GPUs are over its limit of 1"},
		"drained": {func(_ *Needs, p *siteapi.PollRequest) { p.Drain = true },
			RuleDrain, "", "", "it is not accepting new jobs at the moment"},
		"exact run limit": {func(n *Needs, _ *siteapi.PollRequest) { n.RunLimit = 3601 },
			RuleWallTime, "1 h 1 s", "1 h", "wall time 1 h 1 s is over its limit of 1 h"},
		"URL in a domain": {func(n *Needs, p *siteapi.PollRequest) {
			n.urls, p.URLs = []string{"https://x.b.org:8443/x"}, []string{"https://*.b.org:8000-8999/"}
		}, "", "", "", ""},
		"forbidden URL": {func(n *Needs, _ *siteapi.PollRequest) {
			n.urls = append(n.urls, "https://b.org/x?token=secret")
		}, RuleURL, "https://b.org/x?token=", "", "it is not allowed to download https://b.org/x?token="},
	} {
		needs := From(&state.Job{Definition: "trial", DefinitionVersion: "1.0.0", RunLimitSeconds: 60}, &state.Spec{
			Resources: &command.Resources{Features: []string{softwarePrefix + "astropy >=6"}},
			Inputs:    []*command.Input{{Source: command.Input_URL, Url: "https://a.org/x"}, {Source: command.Input_UPLOAD}},
		})
		poll := site(siteapi.AcceptRule{})
		poll.Tags, poll.URLs = []string{"gpu", "france"}, []string{"https://a.org/"}
		poll.Software = map[string]string{"astropy": "6.0.1"}
		c.change(needs, poll)

		reason := needs.Refusal(&Site{Name: "paris", Poll: poll})
		if reason == nil {
			reason = &Reason{}
			if c.rule != "" {
				t.Errorf("%s: accepted", name)
				continue
			}
		}
		need, limit := reason.Values()
		if reason.Rule != c.rule || need != c.need || limit != c.limit || c.rule != "" && reason.Text() != c.text {
			t.Errorf("%s: %s, %q, %q: %s", name, reason.Rule, need, limit, reason.Text())
		}
	}
}

// TestChoiceOfRecords checks that the needs have what the records of a job say about sites.
func TestChoiceOfRecords(t *testing.T) {
	needs := From(&state.Job{FailedSites: []string{"lyon"}}, &state.Spec{
		SiteChoice: &command.SiteChoice{Wanted: []string{"france"}, Avoided: []string{"nice"}},
	})
	if needs.FailedAt("paris") || !needs.FailedAt("lyon") {
		t.Error("the job failed at lyon, not at paris")
	}
	if !slices.Equal(needs.Wanted, []string{"france"}) || !slices.Equal(needs.Avoided, []string{"nice"}) {
		t.Errorf("%+v", needs)
	}
}

// TestSameAnswers checks that only changes of a poll count that can change an answer.
func TestSameAnswers(t *testing.T) {
	poll := func() *siteapi.PollRequest {
		return site(siteapi.AcceptRule{Capabilities: &siteapi.Capabilities{GPUs: 1}})
	}
	other := poll()
	other.Free.Slots, other.Wait, other.Attempts = 3, 9, []siteapi.AttemptInfo{{Job: "j1"}}
	if !SameAnswers(poll(), other) {
		t.Error("free room changes no answer")
	}
	for name, change := range map[string]func(*siteapi.PollRequest){
		"drain":        func(p *siteapi.PollRequest) { p.Drain = true },
		"problem":      func(p *siteapi.PollRequest) { p.Problem = "broken" },
		"total":        func(p *siteapi.PollRequest) { p.Total.GPUs = 4 },
		"tags":         func(p *siteapi.PollRequest) { p.Tags = []string{"gpu"} },
		"Data":         func(p *siteapi.PollRequest) { p.Data = []string{"https://a.org/"} },
		"Restricted":   func(p *siteapi.PollRequest) { p.Restricted = make([]siteapi.Restriction, 1) },
		"URLs":         func(p *siteapi.PollRequest) { p.URLs = []string{"https://*/"} },
		"software":     func(p *siteapi.PollRequest) { p.Software = map[string]string{"astropy": "6"} },
		"capabilities": func(p *siteapi.PollRequest) { p.Capabilities.Features = nil },
		"rule":         func(p *siteapi.PollRequest) { p.Accepts[0].Capabilities.GPUs = 2 },
	} {
		changed := poll()
		change(changed)
		if SameAnswers(poll(), changed) {
			t.Errorf("%s: the answers are the same", name)
		}
	}
}
