package agent

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestPolicyFileLogsOncePerChange: the log also has a new error, and the correction.
func TestPolicyFileLogsOncePerChange(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.toml")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var log bytes.Buffer
	p := openPolicy(path, t.TempDir(), refusePlacement, slog.New(slog.NewTextHandler(&log, nil)))
	expect := func(want policySummary, level, text string) {
		t.Helper()
		for range 3 {
			if got := p.summary(); !got.equal(want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 1 || !strings.Contains(lines[0], level) || !strings.Contains(lines[0], text) {
			t.Errorf("logged %q, want one line with %q and %q", lines, level, text)
		}
		log.Reset()
	}
	broken := func(why string) policySummary {
		return policySummary{accepts: []siteapi.AcceptRule{}, drain: true, problem: "the site's policy cannot be read: " + why}
	}
	any := policySummary{accepts: []siteapi.AcceptRule{{Definition: "code", Versions: []string{siteapi.AnyVersion}}},
		placements: make([]batch.Placement, 1), sandboxes: make([]batch.Confinement, 1)}
	expect(broken("policy.toml: no such file or directory"), "level=ERROR", "no such file")
	write(agenttest.AllowCode)
	expect(any, "level=INFO", "reloaded the changed")
	write("format = 1\nformats = 2\n")
	expect(broken("policy.toml:2: formats: unknown key; "+
		"allowed: format, tags, environment, software, fetch, data, unpack, cache, stay, packages, energy, allow, modules_init, tests"),
		"level=ERROR", "policy.toml:2")
	write("format = 1\n[fetch]\nurls = [\"https://user:secret@example.org/x/\"]\n")
	expect(broken("policy.toml:3: fetch.urls[0]: not valid; see the agent's log at the site"), "level=ERROR",
		"user:secret")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	expect(broken("policy.toml: no such file or directory"), "level=ERROR", "no such file")
	write(agenttest.AllowCode)
	expect(any, "level=INFO", "reloaded the changed")
	digests := []string{strings.Repeat("b", 64), strings.Repeat("a", 64)}
	write("format = 1\n[[allow]]\ndefinition = \"code\"\ndigest = [\"" + strings.Join(digests, "\", \"") + "\"]\n")
	expect(policySummary{accepts: []siteapi.AcceptRule{{Definition: "code", Digests: digests}},
		placements: make([]batch.Placement, 1), sandboxes: make([]batch.Confinement, 1)}, "level=INFO",
		"reloaded the changed")
}

// TestResultsWithBrokenPolicy: a job ends while the agent is stopped, and the policy has an error at the next start.
func TestResultsWithBrokenPolicy(t *testing.T) {
	w := newWorld(t)
	stop := w.start()
	release := filepath.Join(t.TempDir(), "release")
	lease := w.c.Lease(agenttest.Code(`until [ -e "$1" ]; do sleep 0.01; done; `+agenttest.Hello),
		siteapi.Parameter{Name: "mark", Values: []string{release}})
	ref := w.c.Queue(lease)
	w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
	stop()
	if err := errors.Join(os.WriteFile(release, nil, 0o600),
		os.WriteFile(w.cfg.Policy, []byte("format = 1\nx = 1\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	before := len(w.c.Polls())
	w.start()
	w.c.WaitPhase(ref, "COMPLETED")
	for _, p := range w.c.Polls()[before:] {
		if !p.Drain || !strings.Contains(p.Problem, "policy.toml:2: x: unknown key") || strings.Contains(p.Problem, w.dir) {
			t.Errorf("a poll says %v, %q", p.Drain, p.Problem)
		}
	}
	if err := os.WriteFile(w.cfg.Policy, []byte(agenttest.AllowCode), 0o600); err != nil {
		t.Fatal(err)
	}
	w.waitPoll("a poll without a problem",
		func(p siteapi.PollRequest) bool { return !p.Drain && p.Problem == "" && len(p.Accepts) == 1 })
	next, _ := w.c.CountingLease(agenttest.Hello)
	w.c.WaitPhase(w.c.Queue(next), "COMPLETED")
}

// TestPins: a version keeps its first digest, even after a restart, until the administrator removes it.
func TestPins(t *testing.T) {
	w := newWorld(t)
	pins := filepath.Join(w.dir, policy.PinsFile)
	same := func(script string) siteapi.Lease {
		files := agenttest.Code(script)
		files["definition.toml"] = regexp.MustCompile(`version = ".*"`).ReplaceAllString(files["definition.toml"],
			`version = "7"`)
		return w.c.Lease(files)
	}
	first, second := same(agenttest.Hello), same("echo other\n"+agenttest.Hello)
	stop := w.start()
	w.c.WaitPhase(w.c.Queue(first), "COMPLETED")
	text, err := os.ReadFile(pins)
	if line := `code."7" = "` + first.Definition.Digest + "\"\n"; err != nil || !strings.HasSuffix(string(text), line) {
		t.Fatalf("the pins are %q, %v; want %s", text, err, line)
	}
	stop()
	w.start()
	j := w.c.WaitPhase(w.c.Queue(second), "ERROR")
	for _, want := range []string{first.Definition.Digest, second.Definition.Digest, "must not change",
		"remove this version's line", policy.PinsFile} {
		if j.Class != "site-config" || !strings.Contains(j.Message, want) {
			t.Errorf("got %s: %s; want %s", j.Class, j.Message, want)
		}
	}
	again := same("echo other\n" + agenttest.Hello)
	if err := os.WriteFile(pins, []byte("[pin]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.c.WaitPhase(w.c.Queue(again), "COMPLETED")
	if err := os.WriteFile(pins, []byte("[pin]\ncode.'7' = 'x'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.waitPoll("a poll about broken pins",
		func(p siteapi.PollRequest) bool { return p.Drain && strings.Contains(p.Problem, policy.PinsFile) })
}

// TestPolicyForDrafts: the agent checks drafts itself, and they neither make nor break the pin of their version.
func TestPolicyForDrafts(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "policy.toml")
		if err := os.WriteFile(path, fmt.Appendf(nil, "%s\ndrafts = %v\n", agenttest.AllowCode, allowed), 0o600); err != nil {
			t.Fatal(err)
		}
		p := openPolicy(path, t.TempDir(), refusePlacement, slog.New(slog.DiscardHandler))
		p.capabilities = func(batch.Placement) siteapi.Capabilities { return siteapi.Capabilities{} }
		p.batchProblem = func(batch.Placement) string { return "" }
		for i, c := range []struct {
			version string
			want    bool
		}{{"1-draft1", allowed}, {"1", true}, {"1-draft2", allowed}, {"1", false}} {
			lease := &siteapi.Lease{Definition: siteapi.Definition{Version: c.version, Digest: fmt.Sprintf("%064d", i)}}
			if _, err := p.allowLease(&definition.Definition{Name: "code", Version: "1"}, lease); (err == nil) != c.want {
				t.Errorf("drafts = %v, lease %d: %v", allowed, i, err)
			}
		}
	}
}
