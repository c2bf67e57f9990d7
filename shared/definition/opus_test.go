package definition

import (
	"strings"
	"testing"
)

func TestOpusKeysForInputs(t *testing.T) {
	const start = `format = 2
name = "a"
version = "1"
title = "A"
run.command = ["true"]
input = [{ name = "dark", file = "./", writable = true }]
output = [{ name = "out", file = "out", main = true }]
[opus]
name = "A"
`
	for keys, level := range map[string]int{
		"": LevelFloor, `input_prefix = "id"`: LevelNextRelease, `defaults = { dark = "42db2a" }`: LevelNextRelease,
	} {
		d, err := Parse(MainFile, []byte(start+keys))
		if err != nil || d.Level() != level {
			t.Errorf("%q: %v; want a definition of level %d", keys, err, level)
		}
	}
	for keys, key := range map[string]string{
		`input_prefix = "none"`: "opus.input_prefix", `defaults = { flat = "x" }`: "opus.defaults.flat",
	} {
		if _, err := Parse(MainFile, []byte(start+keys)); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%q: %v; want an error about %s", keys, err, key)
		}
	}
}
