package scripttest

import (
	"os"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// cluster is Slurm with two login nodes, and a server. Its users are ordinary accounts.
type cluster struct {
	*slurmtest.Cluster
	laptop, ada *user // ada is at the cluster
}

const connect = "consort site connect --ssh=-F$HOME/ssh_config "

func newCluster(t *testing.T) *cluster {
	testenv.Soak(t)
	testenv.NeedRoot(t, "for sshd and two accounts")
	testenv.Need(t, "sshd", "tcsh", "mpirun", "patchelf", "/opt/consort-tests/scrontab/bin/scrontab")
	testenv.NeedChannel(t)
	if os.Getenv("CONSORT_CONDA_PREFIX") == "" {
		testenv.Skip(t, "needs the environment of .ci/run in CONSORT_CONDA_PREFIX")
	}
	t.Parallel()
	c := &cluster{Cluster: slurmtest.Start(t, slurmtest.Options{Lines: []string{
		"ScronParameters=enable", "AccountingStorageEnforce=associations,qos",
	}})}
	programs := testenv.Build{Failpoints: true}.Programs(t).CopyTo(t, c.Dir+"/programs")
	c.Run("sh", "-ec", `cd "$0"; sacctmgr -i add account radio,optical; sacctmgr -i add qos long
		sacctmgr -i add user `+sitetest.Account+` account=radio,optical qos=normal,long
		scontrol update nodename=`+c.NodePrefix()+`2 availablefeatures=fast activefeatures=fast
		mkdir -p laptop/study home/.conda/envs home/study/work home/bin home/scratch
		cp -r "$1/cmd/consort/scripttest/testdata" laptop/study/work; cp -r laptop/study/work/cluster/home .
		cp -r "$CONSORT_CONDA_PREFIX" home/.conda/envs/astro
		cp /opt/consort-tests/scrontab/bin/scrontab home/bin; patchelf --set-rpath /usr/lib/*/slurm-wlm home/bin/scrontab
		"$1/scripts/sites/login-up" . $(($(sed -n s/SlurmctldPort=//p etc/slurm.conf) + 5))
		echo 'setenv MODULEPATH ~/modules; setenv SCRATCH ~/scratch; set path = (~/bin $path)' >home/.login`,
		c.Dir, testenv.RepositoryPath("."))

	node := coordtest.New(t, func(cfg *coordinator.Config) { cfg.AgentProgram = programs.Agent })
	c.laptop = c.account(t, "nobody", "nogroup", c.Dir+"/laptop", append(testenv.ChannelVariables(c.Dir+"/laptop/.cache"),
		"CONSORT_SERVER="+node.URL, "CONSORT_TOKEN="+coordtest.Alice)...)
	c.ada = c.account(t, sitetest.Account, sitetest.Account, c.Dir+"/home", "SLURM_CONF="+c.ConfFile)
	t.Cleanup(func() { t.Log(c.Run("sh", "-c", `HOME=$0; `+stopAgents, c.ada.home)) })
	return c
}

func (c *cluster) account(t *testing.T, account, group, home string, env ...string) *user {
	env = append(env, "HOME="+home, "USER="+account, "LC_ALL=C.UTF-8", "PATH="+c.Dir+"/programs:/usr/local/bin:/usr/bin:/bin")
	return &user{t, home, env, []string{"setpriv", "--reuid=" + account, "--regid=" + group, "--clear-groups"}}
}

const (
	stopAgents = `for f in ~/.consort/*/*.*; do [ ! -e $f/agent.log ] || { tail -20 $f/agent.log; $f/consort-agent personal stop; }; done`
	agentPID   = `$(sed -n 's/.*"pid": \([0-9]*\).*/\1/p' ~/.consort/*/*/state/status.json)`
)

// TestOwnCluster is a day with a personal site, from its start to its removal.
func TestOwnCluster(t *testing.T) {
	c := newCluster(t)
	u := c.laptop
	u.want(1, connect+"login1.tycho.example", "Authorised use only", "trusts the server", "optical, radio", "--account NAME")
	u.ok("echo radio | "+connect+"tycho", "!trusts the server", "trial job", "note: your jobs can read",
		"tycho.alice has started on login1", "It will not be restarted", "!problem")
	u.ok(connect+"login2.tycho.example", "is already running on login1", "!trial job")
	if logins := c.Run("sh", "-c", `cat "$0"/log/sshd.* | grep -c Accepted`, c.Dir); logins != "3" {
		t.Errorf("three commands have logged in %s times, want once each", logins)
	}

	// None of these harms the site.
	u.want(1, connect+"tycho --partition none", "The site was not changed")
	u.want(1, connect+"tycho --upgrade --agent $(which consort)", "no consort-agent")
	u.want(1, connect+"login1.tycho.example --name other", "use --upgrade", "!Copying")

	t.Run("scripts", func(t *testing.T) {
		for name, step := range map[string]func(u, ada *user){
			"fit": fitWithPackages, "sbatch": c.jobScripts, "sweep": sweepInPlace, "logs": slurmOpensLogs, "late": requeueAfterEnd,
		} {
			t.Run(name, func(t *testing.T) {
				u, ada := *c.laptop, *c.ada
				u.T, ada.T = t, t
				step(&u, &ada)
			})
		}
	})

	c.survivesNodeFailure(u, c.ada)
	requeueWithoutJournal(u, c.ada)

	// The laptop goes offline, and the agent is killed, while a job runs.
	c.ada.ok("mkfifo ~/go")
	u.ok(`mkdir wait; cd wait; consort run --memory 200MiB sh -c 'echo begun | tee -a ~/runs; cat ~/go >got' >~/log 2>&1 &
		echo $! >~/pid`)
	u.until("grep -q ^begun ~/log")
	u.ok("kill -KILL $(cat ~/pid)")
	u.want(1, "consort site disconnect tycho", "still has jobs")
	c.ada.ok("kill -KILL " + agentPID + "; echo late >~/go")
	u.ok(connect+"login1.tycho.example --restart scrontab", "has started on login1", "Your scrontab")
	u.ok(`cd wait; consort run --attach $(grep -om1 'j0[0-9a-z]*' ~/log); cat got`, "late")
	c.ada.ok(`[ "$(cat ~/runs)" = begun ]; ~/bin/scrontab -l; squeue -ho %j`, "personal run", "--account=radio", "\nagent-of-tycho")

	u.ok("echo yes | consort site allow tycho probe --wait 0", "account = 'radio'", "Added")
	u.ok(connect+"login2.tycho.example --upgrade --restart none --agent $(which consort-agent)",
		"has started on login2", "!trusts the server")
	u.ok("consort job submit probe --site tycho --wait")
	pid := c.ada.ok("echo " + agentPID)
	u.ok("consort site disconnect tycho; consort site ls", "is removed", "!online", "!revoked", "were not delivered")
	c.ada.ok("find ~/scratch/undelivered-* -name snapshot | xargs cat; rm -r ~/scratch/undelivered-*", "first")
	c.ada.ok("ls -A ~ ~/scratch; squeue", "!consort-", "!.consort", "!agent-of")
	c.ada.until("! grep -q personal /proc/" + pid + "/cmdline")

	if _, err := c.ada.serve("consort dev --batch slurm --account optical --http 127.0.0.1:0").ReadString('\n'); err != nil {
		t.Fatalf("consort dev has not started: %v", err)
	}
	c.ada.ok(`consort run --memory 200MiB sh -c 'echo "paid by $SLURM_JOB_ACCOUNT"'`, "paid by optical")
}

func fitWithPackages(u, ada *user) {
	u.ok("cd fit; cp ../environment.yml .; consort run --memory 1GiB fit.py config.yaml; ls", "runs at tycho.alice", "chain.h5")
	ada.ok("ls ~/scratch/*/packages/*/*/env/bin/python")
}

func (c *cluster) jobScripts(u, _ *user) {
	u.ok("cd cluster; consort run pi.slurm", "time limit of 5")
	u.ok("cd cluster; cat pi.txt logs/pi-[0-9]*.out", "3.141593 by 3 ranks", "pi in low for radio, 200 MB a core")
	u.ok(`cd model; consort run --memory 200MiB --module quadrature --partition low --account optical --qos long \
		--constraint fast sh -c 'echo $SLURM_JOB_PARTITION $SLURM_JOB_ACCOUNT $SLURM_JOB_QOS $SLURMD_NODENAME $PYTHONPATH'`,
		"low optical long "+c.NodePrefix()+"2 "+c.ada.home+"/lib")
	// Slurm chooses the nodes and the memory, and an option of the command comes before a line.
	u.ok(`cd model; printf '#!/bin/sh\n#SBATCH -n 2 -t 2\nsrun printenv SLURM_NNODES | xargs\n' >six; consort run --tasks 6 six`,
		"2 2 2 2 2 2")
	for flags, words := range map[string]string{"--partition none": "nvalid partition", "--module none": "module none"} {
		u.want(125, "cd model; consort run --memory 200MiB "+flags+" true", words)
	}
}

func sweepInPlace(u, ada *user) {
	ada.ok("mkdir ~/nights; echo 2000-01-01 >~/nights/a.txt; echo 1858-11-18 >~/nights/b.txt")
	u.ok(`cd cluster; consort run --memory 200MiB --conda astro --name dates -d tycho:~/dates \
		--each f='tycho:~/nights/*.txt' dates.py {f}; consort sweep table dates; ls dates/*`, "51544", "!mjd.txt")
	ada.ok("cat ~/dates/{a,b}/mjd.txt", "51544.0\n1.0")
}
