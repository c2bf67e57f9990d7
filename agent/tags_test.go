package agent

import (
	"os"
	"slices"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
)

// TestTagsAndVersions: a poll has the tags and the versions of the policy, and a job that needs another version fails.
func TestTagsAndVersions(t *testing.T) {
	w := newWorld(t)
	text := strings.Replace(agenttest.AllowCode, "format = 1\n", "format = 1\ntags = ['france', 'gpu']\n", 1) +
		"[software.astropy]\nversion = '6.0.1'\n[software.numpy]\n"
	if err := os.WriteFile(w.cfg.Policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	w.start()
	w.waitPoll("tags and versions", func(p siteapi.PollRequest) bool {
		return slices.Equal(p.Tags, []string{"france", "gpu"}) && len(p.Software) == 1 && p.Software["astropy"] == "6.0.1"
	})

	for wanted, phase := range map[string]string{">=6, <7": "COMPLETED", ">=7": "ERROR"} {
		code := agenttest.Code(agenttest.Hello + " # " + wanted)
		code["definition.toml"] = strings.Replace(code["definition.toml"], "files =",
			`software = [{ name = "astropy", version = "`+wanted+`" }, { name = "numpy", version = ">=99" }]`+"\nfiles =", 1)
		j := w.c.WaitPhase(w.c.Queue(w.c.Lease(code)), phase)
		if phase == "ERROR" && (j.Class != "site-config" || !strings.Contains(j.Message, "astropy >=7, and the site has 6.0.1")) {
			t.Errorf("got %s: %s", j.Class, j.Message)
		}
	}
}

func TestRoundDown(t *testing.T) {
	for n, want := range map[int64]int64{0: 0, 15: 15, 16: 16, 17: 16, 31: 30, 1000: 960, 1 << 40: 1 << 40, 1<<40 - 1: 15 << 36} {
		if got := siteapi.RoundDisk(n); got != want {
			t.Errorf("%d: got %d, want %d", n, got, want)
		}
	}
}
