package shape

import (
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

func TestRestrictedData(t *testing.T) {
	p := site(siteapi.AcceptRule{Definition: "cutout", Drafts: true}, siteapi.AcceptRule{Definition: "detect"})
	p.URLs, p.Data = []string{"https://*/", "http://*/"}, []string{"https://a.org/", "https://a.org/hess/"}
	p.Restricted = []siteapi.Restriction{{URL: "https://a.org/hess/", Definitions: []string{"cutout"}}}
	p.Capabilities.Features = siteapi.FeatureLevels(definition.KnownLevel)
	var rules Rules
	rules.Add(p)

	const only = "its policy gives https://a.org/hess/ only to the codes in data.definitions, and not to "
	for _, c := range []struct{ code, version, owner, url, want string }{
		{"cutout", "1", "ada", "https://a.org/hess/x", ""},
		{"cutout", "1", "ada", "https://a.org/hess/", ""},
		{"cutout", "1", "ada", "https://a.org/hess/x?y", "it is not allowed to download"},
		{"cutout", "1-draft1", "ada", "https://a.org/hess/x", only + "a draft"},
		{"cutout", "1", siteapi.TestOwner, "https://a.org/hess/x", only + "test jobs"},
		{"detect", "1", "ada", "https://a.org/hess/x", only + "the code detect"},
		{"detect", "1", "ada", "https://a.org/hess", only + "the code detect"},
		{"detect", "1", "ada", "http://a.org//hess/x", only + "the code detect"},
		{"detect", "1", "ada", "https://a.org/open", ""},
	} {
		needs := From(
			&state.Job{Definition: c.code, DefinitionVersion: c.version, Owner: c.owner, RunLimitSeconds: 60},
			&state.Spec{Inputs: []*command.Input{{Source: command.Input_URL, Url: c.url}}})
		got := textOf(needs.Refusal(&Site{Poll: p}))
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
		if s := rules.Shape(needs); s.Accepts(&Site{Poll: p}) != (c.want == "") {
			t.Errorf("%+v: the scheduler's shape disagrees with that reason", c)
		}
	}
}

func TestDirectoryNeedsNewAgent(t *testing.T) {
	needs := From(&state.Job{RunLimitSeconds: 60},
		&state.Spec{Inputs: []*command.Input{{Source: command.Input_URL, Url: "https://a.org/store/"}}})
	for level, want := range map[int]bool{definition.LevelFloor: false, definition.LevelNextRelease: true} {
		p := site(siteapi.AcceptRule{})
		p.Data, p.Capabilities.Features = []string{"https://a.org/"}, siteapi.FeatureLevels(level)
		if got := textOf(needs.Refusal(&Site{Poll: p})); (got == "") != want {
			t.Errorf("level %d: the refusal is %q, want acceptance: %v", level, got, want)
		}
	}
}
