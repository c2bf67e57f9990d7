package agent

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

var errInvalidAccount = fmt.Errorf("%w: invalid account", batch.ErrRejected)

func testDefinition(t *testing.T) *definition.Definition {
	t.Helper()
	files := map[string][]byte{}
	for name, text := range agenttest.Code(agenttest.Hello) {
		files[name] = []byte(text)
	}
	b, err := definition.FromFiles(files)
	if err != nil {
		t.Fatal(err)
	}
	return b.Definition
}

// refuse lets the batch system refuse jobs with 64 cores.
func refuse(r *refusals, d *definition.Definition, where batch.Placement, jobs int) {
	defaults, _ := d.Resources(nil)
	lease := &siteapi.Lease{RunLimitSeconds: 1 << 30, Resources: siteapi.Resources(defaults)}
	lease.Resources.Cores = 64
	lease.Definition.Name = d.Name
	for range jobs {
		r.allowed(d, where)
		r.submitted(lease, where, errInvalidAccount)
	}
}

func TestOnlyRefusalsInARowStopARule(t *testing.T) {
	var r refusals
	d, where := testDefinition(t), batch.Placement{Account: "a"}
	refuse(&r, d, where, maxRefusals-1)
	r.submitted(&siteapi.Lease{Definition: siteapi.Definition{Name: d.Name}}, where, nil)
	refuse(&r, d, where, maxRefusals-1)
	if got := r.problem(d.Name, where); got != "" {
		t.Errorf("with an accepted job in between: got %q, want no problem", got)
	}

	refuse(&r, d, where, 1)
	if got := r.problem(d.Name, where); !strings.Contains(got, "invalid account") {
		t.Errorf("got %q, want the message of the batch system", got)
	}
	if got := r.problem("other", where) + r.problem(d.Name, batch.Placement{}); got != "" {
		t.Errorf("other rules: got %q, want no problem", got)
	}
}

// TestTrialLikeAcceptedJob: a partition may demand a GPU, so the smallest job is not always the best trial.
func TestTrialLikeAcceptedJob(t *testing.T) {
	var r refusals
	d, accepted := testDefinition(t), &siteapi.Lease{Resources: siteapi.Resources{GPUs: 1}}
	accepted.Definition.Name = d.Name
	r.allowed(d, batch.Placement{})
	r.submitted(accepted, batch.Placement{}, nil)
	refuse(&r, d, batch.Placement{}, maxRefusals)

	trials := r.due(false)[r.rules[keyOf(d.Name, batch.Placement{})]]
	if len(trials) != 2 || trials[0].Resources.GPUs != 1 || trials[1].Resources.GPUs != 0 {
		t.Errorf("got %+v, want a trial job with a GPU, and one without", trials)
	}
}

func TestTrialEndsTheStop(t *testing.T) {
	d, doctor := testDefinition(t), filepath.Join(t.TempDir(), "trial.json")
	synctest.Test(t, func(t *testing.T) {
		var r refusals
		var accepts atomic.Bool
		var trials atomic.Int32
		go r.watch(t.Context(), nil, watchedFile{path: doctor}, func(_ context.Context, job Trial) error {
			if trials.Add(1); !accepts.Load() || job.Resources.Cores > 1 {
				return errInvalidAccount
			}
			return nil
		}, slog.New(slog.DiscardHandler))
		expect := func(what string, wait time.Duration, wantStopped bool, wantTrials int32) {
			t.Helper()
			time.Sleep(wait + policyCheckInterval + time.Millisecond)
			if stopped := r.problem(d.Name, batch.Placement{}) != ""; stopped != wantStopped || trials.Load() != wantTrials {
				t.Fatalf("%s: stopped %v after %d trials, want %v after %d", what, stopped, trials.Load(), wantStopped, wantTrials)
			}
		}

		refuse(&r, d, batch.Placement{}, maxRefusals)
		expect("all jobs are refused", refusalTrialGap/2, true, 1)
		accepts.Store(true)
		expect("the next trial passes", refusalTrialGap/2, false, 2)
		refuse(&r, d, batch.Placement{}, maxRefusals)
		expect("only large jobs are refused", 0, false, 3)

		accepts.Store(false)
		refuse(&r, d, batch.Placement{}, maxRefusals)
		expect("all jobs are refused again", 0, true, 4)
		accepts.Store(true)
		if err := os.WriteFile(doctor, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		expect("the doctor has run a job", 0, false, 5)
	})
}

// TestStoppedRuleOfPolicy: jobs go by the next rule, until the policy changes.
func TestStoppedRuleOfPolicy(t *testing.T) {
	d, path := testDefinition(t), filepath.Join(t.TempDir(), "policy.toml")
	const rule = "[[allow]]\ndefinition = 'code'\nversion = ['*']\naccount = "
	write := func(second string) {
		if err := os.WriteFile(path, []byte("format = 1\n"+rule+"'a'\n"+rule+second), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("'b'")
	p := openPolicy(path, t.TempDir(), func(batch.Placement) error { return nil }, slog.New(slog.DiscardHandler))
	p.capabilities = func(batch.Placement) siteapi.Capabilities { return siteapi.Capabilities{} }
	p.batchProblem = func(batch.Placement) string { return "" }
	expect := func(what, want string) {
		t.Helper()
		got, err := p.allowLease(d, &siteapi.Lease{Definition: siteapi.Definition{Digest: strings.Repeat("0", 64)}})
		if err != nil || got.Placement.Account != want {
			t.Fatalf("%s: the job gets the account %q, %v; want %q", what, got.Placement.Account, err, want)
		}
	}

	expect("at first", "a")
	refuse(&p.refusals, d, batch.Placement{Account: "a"}, maxRefusals)
	expect("after refusals", "b")
	write("'other'")
	expect("after a change of the policy", "a")
}
