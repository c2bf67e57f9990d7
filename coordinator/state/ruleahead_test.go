package state

import (
	"testing"

	"consort/coordinator/command"
)

// TestRuleAhead: only a command that asks for it sets a rule for a name without a definition. That rule can be removed.
func TestRuleAhead(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelThirdRelease})
	rule := &command.SetAccess{Name: "coming", Groups: []string{GroupUsers}}
	w.expect(command.Result_NOT_FOUND, rule)
	w.expect(command.Result_NOT_FOUND, &command.SetAccess{Name: "not a name", Ahead: true})
	w.expect(command.Result_NOT_FOUND, &command.SetAccess{Kind: command.SetAccess_SITE, Name: "coming", Ahead: true})

	rule.Ahead = true
	if level := command.New("alice", rule).NeededLevel(); level != command.LevelThirdRelease {
		t.Errorf("it needs level %d, want %d", level, command.LevelThirdRelease)
	}
	w.ok(rule)
	w.ok(&command.SetAccess{Name: "coming"})
}
