package oar_test

import (
	"os"
	"sync"
	"testing"
	"time"

	"consort/agent"
	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/oar"
	"consort/agent/batch/sitetest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// slow is a fixture with time for a hundred jobs.
type slow struct{ batchtest.Stateless }

func (slow) Timeout() time.Duration { return 8 * time.Minute }

// TestOAR has all tests with a real OAR, because a machine can have only one. Each step of OAR takes seconds.
func TestOAR(t *testing.T) {
	options := sitetest.Options{Settings: []string{"CPUS=16"}}
	sitetest.AsAccount(t, sitetest.OAR, options, func(t *testing.T, site *sitetest.Site) {
		system := &oar.System{}
		for _, f := range system.Check(t.Context()) {
			if f.Problem != "" {
				t.Errorf("%+v", f)
			}
		}
		fixture := func(t *testing.T) batchtest.Fixture {
			return slow{batchtest.Stateless{Adapter: system, Folder: t.TempDir()}}
		}

		var withAgent sync.WaitGroup
		withAgent.Go(func() { t.Run("Agent", testAgent) })
		defer withAgent.Wait()
		if !testenv.SoakTier() {
			batchtest.RunShort(t, fixture)
			return
		}
		batchtest.Run(t, fixture)
		withAgent.Wait()
		t.Run("Warned", func(t *testing.T) { testWarned(t, system) })
		t.Run("Faults", func(t *testing.T) { testFaults(t, system, site.For(t)) })
	})
}

// testAgent runs jobs through an agent. The codes report what they got.
func testAgent(t *testing.T) {
	c := agenttest.New(t)
	var jobs []siteapi.AttemptRef
	for range 2 {
		code := agenttest.Code(`echo "$OAR_JOB_ID $OAR_PROJECT_NAME $(wc -l <"$OAR_NODEFILE")" >>answer.txt`)
		lease := c.Lease(code)
		lease.RunLimitSeconds, lease.Resources.MemoryBytes = 600, 501<<20 // the memory of two cores
		jobs = append(jobs, c.Queue(lease))
	}
	startAgent(t, c, "account = 'survey'\noptions = ['--queue=default']\n")

	for _, ref := range jobs {
		testenv.Poll(5*time.Minute, func() bool { return c.Job(ref).EndReported })
		job := c.Job(ref)
		if job.Phase != "COMPLETED" {
			t.Fatalf("%s: %s %s", job.Phase, job.Message, job.Facts.Reason)
		}
		if got, want := string(c.Output(ref, "answer.txt")), job.Facts.BatchID+" survey 2\n"; got != want {
			t.Errorf("the code got %q, want %q", got, want)
		}
	}
}

func startAgent(t *testing.T, c *agenttest.Coordinator, rule string) {
	site, err := agent.Enrol(t.Context(), agent.EnrolConfig{
		Server: c.URL, Token: agenttest.Token, Dir: t.TempDir(), Work: t.TempDir(), Batch: agent.Batch{System: "oar"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(site.PolicyFile, []byte(agenttest.AllowCode+rule), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := agent.LoadConfig(site.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	running.Go(func() {
		if err := agent.Run(t.Context(), cfg); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
}

// testWarned: a best-effort job with checkpoints saves before it yields its node.
func testWarned(t *testing.T, system batch.System) {
	run := func(spec batch.Spec, options ...string) batchtest.Tracked {
		spec.Resources.Cores, spec.Placement.Options = 2, append(options, "--property=network_address='127.0.0.2'")
		return batchtest.Track(t, system, spec)
	}
	part := run(batchtest.NewPart(t, t.TempDir(), batchtest.EndsChild+batchtest.Saves(5), batch.Program{}),
		"--type=besteffort")
	part.Output("up")
	other := run(batchtest.NewSpec(t, t.TempDir(), "true"))
	part.WaitSaved()
	other.WaitEnd(batch.Exited)
}

// testFaults ends jobs on the second node from outside, and submits one while the server is down.
func testFaults(t *testing.T, system batch.System, site *sitetest.Site) {
	const waits = "echo up; exec sleep 600"
	run := func(script string, options ...string) batchtest.Tracked {
		spec := batchtest.NewSpec(t, t.TempDir(), script)
		spec.Resources.Cores, spec.Placement.Options = 2, append(options, "--property=network_address='127.0.0.2'")
		return batchtest.Track(t, system, spec)
	}

	preempted := run(waits, "--type=besteffort")
	preempted.Output("up")
	deleted := run(waits)
	preempted.WaitEnd(batch.Preempted)
	deleted.Output("up")
	site.Run("oardel", deleted.Ref().ID)
	deleted.WaitEnd(batch.Cancelled)

	site.Run("sh", "-c", `read -r pid _ <"$0/run/almighty.pid"; kill -s KILL -- "-$pid"`, site.Dir)
	lost := run(waits)
	site.Repair()
	lost.Output("up")
	site.Run("/usr/sbin/oarnodesetting", "--no-wait", "-h", "127.0.0.2", "-s", "Dead")
	lost.WaitEnd(batch.NodeFailed)
}
