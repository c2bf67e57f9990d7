package shape

import (
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestInputWithTheNameOfAnOutputNeedsANewAgent: an older agent would let the code overwrite it.
func TestInputWithTheNameOfAnOutputNeedsANewAgent(t *testing.T) {
	d, err := definition.Parse(definition.MainFile, []byte(`format = 2
name = "a"
version = "1"
title = "A"
run.command = ["cat", "{input.in}"]
parameter = [{ name = "to", type = "string", pattern = ".+", default = "out.txt" }]
input = [{ name = "in", file = "./", writable = true }]
output = [{ name = "out", main = true, name_from = "to" }]`))
	if err != nil {
		t.Fatal(err)
	}
	levels := siteapi.FeatureLevels(definition.LevelThirdRelease)
	for _, c := range []struct {
		file, to string
		want     bool
	}{{"out.txt", "", true}, {"other.txt", "", false}, {"out.txt", "new.txt", false}} {
		needs := From(new(state.Job), &state.Spec{
			Inputs:     []*command.Input{{Name: "in", FileName: c.file}},
			Parameters: []*command.Parameter{{Name: "to", Values: strings.Fields(c.to)}},
		}).AddDefinition(d)
		if got := strings.Contains(needs.resources.Value().features, levels[len(levels)-1]); got != c.want {
			t.Errorf("in=%s with to=%s needs a new agent: got %t, want %t", c.file, c.to, got, c.want)
		}
	}
}
