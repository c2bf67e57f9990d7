package jobs

import (
	"testing"
	"testing/fstest"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
)

func TestOldJobThatOverwroteItsInput(t *testing.T) {
	bundle, err := definition.Load(fstest.MapFS{"c/definition.toml": {Data: []byte(`format = 2
name = "c"
version = "1"
title = "C"
input = [{ name = "text", file = "./", writable = true }]
run.command = ["sh", "-c", "tr a-z A-Z <$0 >out.txt", "{input.text}"]
output = [{ name = "out", main = true, file = "out.txt" }]`)}}, "c")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file        string
		isNew, want bool
	}{{"out.txt", false, true}, {"out.txt", true, false}, {"in.txt", false, false}} {
		spec := &state.Spec{Inputs: []*command.Input{{Name: "text", FileName: c.file}}}
		if got := mayHaveOverwrittenInput(bundle.Definition, &state.Job{EndedFromLevel12: c.isNew}, spec); got != c.want {
			t.Errorf("input %s, ended from level 12: %t: got %t, want %t", c.file, c.isNew, got, c.want)
		}
	}
}
