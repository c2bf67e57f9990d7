package nodestest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/examples"
	"consort/shared/siteapi"
)

// TestNewExampleWaitsForSites: an upgrade takes an example from no site. The new version follows when all can run it.
func TestNewExampleWaitsForSites(t *testing.T) {
	accepts := func(rules ...siteapi.AcceptRule) func(*siteapi.PollRequest) {
		return func(r *siteapi.PollRequest) { r.Accepts = rules }
	}
	old := siteapi.AcceptRule{Definition: "probe", Versions: []string{"1.0.0"}}
	for _, c := range []struct {
		name  string
		poll  func(*siteapi.PollRequest) // nil: the site is silent
		waits bool
	}{
		{"outdated agent with the old version", func(r *siteapi.PollRequest) {
			r.Capabilities.Features, r.Accepts = nil, []siteapi.AcceptRule{old}
		}, true},
		{"old version", accepts(old), true},
		{"new version for one owner", accepts(old, siteapi.AcceptRule{Owners: []string{"alice"}}), true},
		{"policy cannot be read", func(r *siteapi.PollRequest) { r.Accepts, r.Drain, r.Problem = nil, true, "typo" }, true},
		{"silent", nil, true},
		{"other code", accepts(siteapi.AcceptRule{Definition: "fold"}), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) { upgradeExamples(t, c.poll, c.waits) })
		})
	}
}

func upgradeExamples(t *testing.T, poll func(*siteapi.PollRequest), waits bool) {
	cfg := coordtest.NewConfig(t, simulated)
	cfg.Definitions = []definitions.Folder{probeOfFirstLevel}
	n := startWith(t, cfg)
	site := n.AddSite("paris")
	stop(t, n)

	cfg.Definitions = []definitions.Folder{{Name: "examples", FS: examples.FS, BuiltIn: true}}
	n = startWith(t, cfg)
	pollAndWant := func(want bool) {
		t.Helper()
		if poll != nil {
			site.ChangePoll = func(r *siteapi.PollRequest) { r.Accepts, r.Problem = nil, "it starts" }
			site.UseNode(n)
			site.ChangePoll = poll
			site.Post(siteapi.PollPath, site.PollRequest(1, 0)) // an outdated agent gets an error
		}
		time.Sleep(5 * time.Second)
		list := n.Do(coordtest.Request{Method: http.MethodGet, Path: "/api/v1/definitions", Token: coordtest.Operator}).Text()
		isOld := strings.Contains(list, `"name":"probe","version":"1.0.0"`)
		if isNamed := strings.Contains(list, "probe 1.2.0 (waits for paris)"); isOld != want || isNamed != want {
			t.Fatalf("the old version is current: %t; the site is named: %t; want %t\n%s", isOld, isNamed, want, list)
		}
		coordtest.CheckHas(t, list, `"name":"fold"`) // it replaces nothing
	}

	pollAndWant(waits)
	poll = func(*siteapi.PollRequest) {}
	pollAndWant(false)
}
