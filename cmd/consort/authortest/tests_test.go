package authortest

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// tested writes a definition with two tests. Its code returns the sum of a parameter, its input and $OFFSET.
func tested(t *testing.T, expected string) string {
	dir := folder(t, fmt.Sprintf(`format = 2
name = "mine"
version = "1"
title = "Mine"
files = ["bin/run.sh", "number.txt"]
resources = { memory = "64 MiB", scratch = "1 MiB" }
run.command = ["sh", "bin/run.sh", "{param.n}"]
parameter = [{ name = "n", type = "int", default = 0, min = 0 }]
input = [{ name = "number", file = "given.txt" }]
output = [{ name = "answer", main = true, file = "answer.txt", values = true }]

[[test]]
name = "runs"
inputs.number = "number.txt"

[[test]]
name = "adds"
values.n = 2
inputs.number = "number.txt"
expect.sum = %s
`, expected), `[ "$OFFSET" = broken ] && { echo "no module adder" >&2; exit 1; }
echo "{\"sum\": $(($1 + $(cat given.txt) + ${OFFSET:-0}))}" >answer.txt`)
	write(t, filepath.Join(dir, "number.txt"), "40\n")
	return dir
}

func TestTryTests(t *testing.T) {
	u := user{t: t}
	try := func(status int, text, code string, more ...string) {
		t.Helper()
		u.want(status, text, "definition try --test", append(more, code, "-d", filepath.Join(t.TempDir(), "try"))...)
	}
	try(0, "adds  passed", tested(t, "{ value = 42.5, tolerance = 0.5 }"))
	try(3, "differs  sum is 42, but the author expects 43", tested(t, "43"))
	broken := write(t, filepath.Join(t.TempDir(), "policy.toml"), "format = 1\nenvironment.OFFSET = 'broken'\n")
	try(3, "2 of 2 tests did not pass", tested(t, "42"), "--policy", broken)
	try(2, "--test cannot be used with", tested(t, "42"), "-p", "n=1")
	try(1, "has no [[test]]", folder(t, source("mine", "1", ""), ""))
}

// TestSiteRunsTests has a real agent, whose policy changes.
func TestSiteRunsTests(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.alice.ok(publish, tested(t, "42"))
	var invitation userapi.Invitation
	if err := json.Unmarshal([]byte(w.operator.ok("site add rome -o json")), &invitation); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	enrolled, err := agent.Enrol(t.Context(), agent.EnrolConfig{
		Server: w.URL, Token: invitation.Token, Dir: dir, Batch: agent.Batch{Slots: 2, Cores: 2},
	})
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := agent.LoadConfig(filepath.Join(dir, "agent.toml"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- agent.Run(ctx, cfg) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()

	for _, step := range []struct{ offset, outcome, message string }{
		{"0", "passed", ""}, {"10", "differs", "adds: sum is 52"}, {"broken", "failed", "no module adder"},
	} {
		write(t, enrolled.PolicyFile, fmt.Sprintf("format = 1\ntests = true\nenvironment.OFFSET = %q\n"+
			"allow = [{ definition = 'mine', version = ['*'], owners = ['bob'] }]\n", step.offset))
		testenv.WaitFor(t, "the outcome "+step.outcome, func() bool {
			return strings.Contains(w.bob.ok("site status rome"), step.outcome+" ")
		})
		w.bob.want(0, step.message, "site status rome")
	}
	w.bob.want(6, "", "site test rome")
	w.operator.ok("site test rome")
}

func TestDowntimeAndAnnouncement(t *testing.T) {
	w := newWorld(t)
	const plan = "site downtime paris --start 2100-01-05T07:00+01:00 --end 12h --reason"
	const planned = "from 2100-01-05 06:00:00 to 2100-01-05 18:00:00 UTC: New disks"
	w.bob.want(6, "", plan, "New disks")
	w.operator.want(2, "--end tomorrow: expected a time", "site downtime paris --end tomorrow --reason x")
	w.operator.want(0, planned, plan, "New disks")
	w.bob.want(0, planned, "site ls")
	w.bob.want(0, planned, "site status")
	w.operator.want(0, "plan downtime", "audit")
	w.operator.ok("site downtime paris --cancel")
	w.operator.want(1, "no such planned downtime", "site downtime paris --cancel")

	w.bob.want(6, "", "announcement", "Mine")
	w.operator.want(1, "has passed", "announcement --until 2001-01-01", "Late")
	w.operator.ok("announcement --until 2d", "Slow today")
	w.bob.want(0, "Slow today", "announcement")
	w.operator.want(0, "There is no announcement", "announcement --remove")
}
