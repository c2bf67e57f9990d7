package jobs

import (
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
)

// TestStoredJobWithOverwrittenInput decides which stored jobs REUSE must not find.
func TestStoredJobWithOverwrittenInput(t *testing.T) {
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

	for _, c := range []struct {
		file, to       string
		isRecent, want bool
	}{
		{"out.txt", "", false, true},
		{"out.txt", "", true, false},
		{"other.txt", "", false, false},
		{"out.txt", "new.txt", false, false},
	} {
		spec := &state.Spec{
			Inputs:     []*command.Input{{Name: "in", FileName: c.file}},
			Parameters: []*command.Parameter{{Name: "to", Values: strings.Fields(c.to)}},
		}
		if got := mayHaveOverwrittenInput(d, &state.Job{EndedFromLevel12: c.isRecent}, spec); got != c.want {
			t.Errorf("%+v: the input may have been overwritten: %t, want %t", c, got, c.want)
		}
	}
}
