package main

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// TestHintsFollowTheActivationScript fails if a message of the script is reworded and loses its hint.
func TestHintsFollowTheActivationScript(t *testing.T) {
	script, err := os.ReadFile("../../agent/software/activate.bash")
	if err != nil {
		t.Fatal(err)
	}

	hints := ""
	for line := range strings.Lines(string(script)) {
		_, message, _ := strings.Cut(line, "consort_fail ")
		hints += new(softwareFlags).hint(errors.New(message))
	}

	for _, want := range []string{"--modules-init", "--conda", "MODULEPATH"} {
		if !strings.Contains(hints, want) {
			t.Errorf("no message of the script gets the hint about %s; update softwareFlags.hint", want)
		}
	}
}
