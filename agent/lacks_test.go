package agent

import (
	"slices"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
)

// TestJobThatLosesSomethingFails also checks that the main result arrives all the same.
func TestJobThatLosesSomethingFails(t *testing.T) {
	w := newWorld(t)
	w.start()
	for _, c := range []struct{ output, script, want string }{
		{"file = 'v.json'\nvalues = true", "echo '{' >v.json", "the values of output more cannot be read"},
		{"file = 'snap/*'\nmultiplicity = '*'", `d=snap/$(seq -s/ 40); mkdir -p $d; echo >$d/a`, "is not delivered, because its path"},
		{"file = 'snap/*'\nmultiplicity = '*'", "mkdir snap; seq 25 >snap/a; seq 2 >snap/b", "the limit is 100"},
	} {
		code := agenttest.Code("seq 30 >answer.txt; " + c.script)
		code["definition.toml"] = strings.Replace(code["definition.toml"], "format = 1", "format = 2", 1) +
			"\n[[output]]\nname = 'more'\n" + c.output
		lease := w.c.Lease(code)
		lease.MaxBytes = 100
		j := w.c.WaitPhase(w.c.Queue(lease), "ERROR")
		isMain := func(f siteapi.ManifestFile) bool { return f.Path == "answer.txt" }
		if !strings.Contains(j.Message, c.want) || !slices.ContainsFunc(j.Parts[0], isMain) {
			t.Errorf("%s fails with %q and the outputs %v, want %q and answer.txt", c.script, j.Message, j.Parts, c.want)
		}
	}
}
