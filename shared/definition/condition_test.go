package definition

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func withElement(element string) (*Definition, error) {
	return Parse(MainFile, []byte(`format = 1
name = "flags"
version = "1"
title = "Flags"
parameter = [
  { name = "log", type = "boolean", required = false }, { name = "base", type = "int", default = 10 },
  { name = "hidden", type = "boolean", secret = true }, { name = "many", type = "boolean", multiplicity = "*" },
]
output = [{ name = "out", main = true, file = "out" }]
run.command = ["plot", `+element+`, "end"]`))
}

func TestFlagWithoutValue(t *testing.T) {
	d, err := withElement(`{ when = "log", arguments = ["--log", "-b{param.base}"] }`)
	if err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]string{"T": "plot --log -b10 end", "false": "plot end", "": "plot end"} {
		values, _ := d.Check(map[string][]string{"log": {given}}, false)
		if argv, err := d.Argv(ArgvContext{Values: values}); err != nil || strings.Join(argv, " ") != want {
			t.Errorf("log=%s: %q, %v", given, argv, err)
		}
	}
	var read []Element
	text, _ := json.Marshal(d.Run.Command)
	if json.Unmarshal(text, &read) != nil || !reflect.DeepEqual(read, d.Run.Command) {
		t.Errorf("%s was read as %v", text, read)
	}

	for element, want := range map[string]string{
		`{ when = "lag", arguments = ["-l"] }`:        `run.command[1].when: unknown parameter "lag"`,
		`{ when = "base", arguments = ["-l"] }`:       "must be a boolean",
		`{ when = "many", arguments = ["-l"] }`:       "a single value",
		`{ when = "hidden", arguments = ["-l"] }`:     "not be secret",
		`{ when = "log", arguments = ["{param.x}"] }`: "unknown parameter",
		`{ when = "log", arguments = [1] }`:           "must be a string",
		`{ when = "log", arguments = ["-l"], x = 1 }`: "must have the form",
		`{ arguments = ["-l"] }`:                      "must have the form",
	} {
		if _, err := withElement(element); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", element, err, want)
		}
	}
}
