package nodestest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/coordtest"
)

// postAsOperator sends JSON, and reads the answer into result unless that is nil.
func postAsOperator(t *testing.T, n *coordtest.Node, path, body string, result any) {
	t.Helper()
	a := n.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1" + path, Token: coordtest.Operator,
		Type: "application/json", Body: strings.NewReader(body),
	})
	if a.Status >= http.StatusMultipleChoices || result != nil && json.Unmarshal(a.Body, result) != nil {
		t.Fatalf("POST %s: got %d %s, want a success", path, a.Status, a.Text())
	}
}

func TestUpgradeKeepsTheListOfCodes(t *testing.T) {
	for name, c := range map[string]struct {
		level          uint32
		setting        *bool
		isListed, asks bool
	}{
		"second release": {command.LevelSecondRelease, nil, true, true},
		"hidden":         {command.LevelSecondRelease, new(false), false, false},
		"public":         {command.LevelSecondRelease, new(true), true, false},
		"third release":  {command.LevelThirdRelease, nil, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				cfg := folderOfLevel(t, &command.FeatureLevel{Level: c.level})
				coordtest.WithTestDefinitions(&cfg)
				cfg.Auth.Anonymous = false
				cfg.Web.PublicCodes = c.setting
				w := &coordtest.World{T: t, Node: startWith(t, cfg)}

				var backup struct{ Token string }
				postAsOperator(t, w.Node, "/tokens", `{"name": "nightly", "scope": "backup"}`, &backup)

				for _, e := range []struct {
					token, path, text string
					want              bool
				}{
					{"", "/api/v1/definitions", `"trial"`, c.isListed},
					{"", "/opus/jdl", "jobnames", c.isListed},
					{"", "/capabilities", "/rest/trial", c.isListed},
					{"", "/capabilities", "only after a login", !c.isListed},
					{"", "/", "/codes/trial", name == "public"},
					{backup.Token, "/api/v1/definitions", `"definitions":[]`, c.isListed},
					{coordtest.Operator, "/api/v1/cluster", "web.public_codes", c.asks},
				} {
					if got := w.GetAs(e.token, e.path).Text(); strings.Contains(got, e.text) != e.want {
						t.Errorf("%s is %.500s; want %s in it: %t", e.path, got, e.text, e.want)
					}
				}
			})
		})
	}
}
