package worldtest

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

// agentUpgrade is a part of the command that upgrades the agent of a shared site.
const agentUpgrade = "/agent/install.sh"

// upgradeAgentBelowFloor leaves an old agent with today's coordinator. The agent ends its jobs, and gets no new ones.
func upgradeAgentBelowFloor(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release)
	o.addUsers()
	o.publish()
	site := o.addSite("local", "local")
	running := []string{o.startGate("local"), o.startGate("local")} // the second one finds its logs in the store already
	aborted := o.startGate("local")

	o.coordinator.stop()
	o.programs = o.today
	o.client = o.today.Consort
	o.startCoordinator(t, "")

	waiting := o.submitAt("local", "gate")
	o.wantShown(agentUpgrade, o.adaToken, "job", "get", waiting)
	o.wantShown(agentUpgrade, operatorToken, "site", "ls")
	o.wantShown(agentUpgrade, operatorToken, "cluster", "attention")
	testenv.WaitFor(t, "the agent logs the command that upgrades it", func() bool {
		return strings.Contains(site.agent.log.String(), agentUpgrade)
	})

	for _, job := range running {
		o.finish(job)
		o.wantLogs(job, "started\n", "")
		o.asAda("prov", "verify", job)
	}
	o.abortGate(aborted)
	o.wantLogs(aborted, "started\n", "")

	// The agent has polled for the abort, with free slots.
	if job := o.job(waiting); job.Phase != string(uws.Queued) || len(job.Attempts) > 0 {
		t.Errorf("the new job is %s with the attempts %+v, want it to wait for the agent's upgrade", job.Phase, job.Attempts)
	}

	o.upgradeAgentsAndClient()
	o.finish(waiting)
	if sites := o.get("/api/v1/sites"); strings.Contains(sites, agentUpgrade) {
		t.Errorf("after the upgrade the sites are %s, want no request to upgrade", sites)
	}
}

// abortGate aborts a running job, and waits until its site has stopped the code.
func (o *observatory) abortGate(job string) {
	o.Helper()
	o.asAda("job", "abort", job)
	eventually(o, "the site has stopped the aborted job, and has reported that", func() error {
		if left := jobProcesses(o, job); len(left) > 0 {
			return fmt.Errorf("the job has the processes %q", left)
		}
		return o.checkJob(job, `"state":"cancelled"`)
	})
}

// wantLogs checks the stored logs of an ended job of gate.
func (o *observatory) wantLogs(job, stdout, stderr string) {
	o.Helper()
	for stream, want := range map[string]string{"stdout": stdout, "stderr": stderr} {
		if got := o.get("/rest/gate/" + job + "/" + stream); got != want {
			o.Errorf("the %s of job %s is %q, want %q", stream, job, got, want)
		}
	}
}
