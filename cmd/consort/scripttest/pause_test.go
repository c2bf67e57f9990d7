package scripttest

import (
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator/coordtest"
)

// publishCounter publishes a code that appends its parameter to ~/starts.
const publishCounter = `mkdir counter; cat >counter/definition.toml <<END
format = 2
name = "counter"
version = "1"
title = "Counter"
files = ["count.sh"]
run.script = "count.sh"
run.command = ["/bin/sh", "{script}", "{param.n}"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
parameter = [{ name = "n", type = "int", default = 0 }]
END
echo "echo \$1 | tee answer.txt >>$HOME/starts" >counter/count.sh
consort definition publish counter`

// TestPausedRowsRunOnce pauses a sweep twice: while its rows wait in Slurm, and after they have run without an agent.
func TestPausedRowsRunOnce(t *testing.T) {
	t.Parallel()
	slurm := slurmtest.Start(t, slurmtest.Options{Nodes: 3, NoAccounting: true})
	u := newUser(t, "CONSORT_SERVER="+coordtest.New(t).URL, "CONSORT_TOKEN="+coordtest.Operator,
		"SLURM_CONF="+slurm.ConfFile, "CONSORT_SPEED=10")
	const agent = `sh -c 'echo $$ >~/pid; exec consort-agent run --config ~/site/agent.toml'`
	const allWaitInSlurm = `[ $(consort sweep table s --columns job --to - | grep -o 'j0[0-9a-z]*' |
		xargs -n 1 consort job get -o json | grep -c '"state": "submitted"') = 3 ] && squeue -ho %j | grep -q consort`

	u.ok(publishCounter)
	u.ok(`consort -q site add -o json rome | sed -n 's/.*"token": "\([^"]*\)".*/\1/p' |
		consort-agent enroll --server $CONSORT_SERVER --token-file - --batch slurm --dir ~/site
		consort-agent --config ~/site/agent.toml allow --yes --no-sandbox counter`)
	u.serve(agent)
	u.ok("sbatch -J other -N 3 -c 4 --wrap 'sleep 600'")
	u.until("squeue -ht running | grep -q other")

	u.ok("consort sweep submit counter --name s --each n=1..3")
	u.until(allWaitInSlurm)
	u.ok("consort sweep pause s")
	u.until("! consort sweep get s | grep -q 'site rome' && ! squeue -ho %j | grep -q consort")

	u.ok("consort sweep resume s")
	u.until(allWaitInSlurm)
	u.ok("kill -KILL $(cat ~/pid); scancel -n other")
	u.until("[ $(wc -l <~/starts) = 3 ]")
	u.ok("consort sweep pause s", "3 rows", "site rome", "paused; 3 waiting")

	u.serve(agent)
	u.until("consort sweep get s | grep -q '3 completed'")
	u.ok("consort sweep resume s; consort sweep wait s")
	if starts := u.ok("sort ~/starts | xargs"); starts != "1 2 3" {
		t.Errorf("the rows %s have started, want each of 1 2 3 once", starts)
	}
}

// TestEditWarnsOfRowsAtSites changes a script while a site has a row, and cannot say whether the row has started.
func TestEditWarnsOfRowsAtSites(t *testing.T) {
	f := newFederation(t)
	f.operator.env = append(f.operator.env, "CONSORT_FAILPOINT=agent-after-journal-before-submit")
	f.addSite("oslo", "~/oslo")
	f.operator.ok("consort-agent --config ~/oslo/agent.toml allow --yes --scripts --key " + f.alice.ok("consort key"))

	f.alice.ok("consort run --detach --name s --each n=1 echo {n}")
	f.alice.until("consort job ls -o json | grep -q '\"site\": \"oslo\"'")
	f.alice.ok("consort run --detach --only-failed --name s --each n=1 echo new {n}", "even if their code has already begun")
}
