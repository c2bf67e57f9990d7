package scripttest

import (
	"context"
	"os"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// newHabitCluster returns a cluster with room for many jobs. Both users have connected it as the site tycho. The home
// directory is on a local disk if nfs is nil.
func newHabitCluster(t *testing.T, nfs *sitetest.SharedFS) *cluster {
	return newHabitClusterOf(t, "", nfs)
}

// onEachSlurm runs a test at the installed Slurm, and in the soak also at Slurm 24.11.
func onEachSlurm(t *testing.T, test func(*testing.T, *cluster)) {
	for _, s := range []struct{ name, suite string }{{"installed", ""}, {"24.11", "trixie"}} {
		t.Run(s.name, func(t *testing.T) {
			testenv.SoakExcept(t, s.name, "installed")
			test(t, newHabitClusterOf(t, s.suite, nil))
		})
	}
}

func newHabitClusterOf(t *testing.T, suite string, nfs *sitetest.SharedFS) *cluster {
	programs := publicPrograms(t)
	options := slurmtest.Options{Suite: suite, Cores: 64, Lines: []string{
		"FirstJobId=" + firstJobID, "PropagateResourceLimits=ALL", "SelectTypeParameters=CR_Core", "DefMemPerCPU=200",
		"MinJobAge=600", "KillWait=20", "SlurmdTimeout=300", "MessageTimeout=60", "JobAcctGatherFrequency=task=30",
		"TaskProlog=" + programs + "/task-prolog", "MailProg=" + programs + "/mail", "MaxArraySize=5001",
	}}
	if nfs != nil {
		options.Daemons = nfs.Enter(sitetest.Node)
		options.NoAccounting = true
	}
	c := &cluster{Cluster: slurmtest.Start(t, options)}
	home := c.Dir + "/home"
	if nfs != nil {
		home = nfs.Folder("home", sitetest.Account)
	}

	// With one node in a partition, two runs of a script get the same node.
	c.Run("scontrol", "create", "partitionname=first", "default=yes", "defaulttime=20", "nodes="+c.NodePrefix()+"1")
	c.Run("scontrol", "create", "partitionname=second", "defaulttime=20", "nodes="+c.NodePrefix()+"2")
	c.Run("sh", "-ec", `cd "$0"; mkdir -p laptop/study/work; install -d -m 1777 jobfs
		cp -r "$1/cmd/consort/scripttest/testdata/habits" .; cp habits/home/bin/record etc
		LOGIN_SHELL=/bin/bash "$1/scripts/sites/login-up" . $(($(sed -n s/SlurmctldPort=//p etc/slurm.conf) + 5))
		accounts=$(sed "s|$0/home|$2|" etc/passwd); echo "$accounts" >etc/passwd
		runuser -u `+sitetest.Account+` -- mkdir -p "$2/study/work"`,
		c.Dir, testenv.RepositoryPath("."), home)

	own := testenv.Build{Failpoints: true}.Programs(t).CopyTo(t, c.Dir+"/programs")
	node := coordtest.New(t, func(cfg *coordinator.Config) { cfg.AgentProgram = own.Agent })
	server := []string{"CONSORT_SERVER=" + node.URL, "CONSORT_TOKEN=" + coordtest.Alice}
	c.laptop = c.account(t, "nobody", "nogroup", c.Dir+"/laptop", server...)
	c.ada = c.account(t, sitetest.Account, sitetest.Account, home, server...)
	c.ada.env = append(c.ada.env, "SLURM_CONF="+c.ConfFile, "SHELL=/bin/bash")
	if suite != "" {
		c.ada.env = append(c.ada.env, "PATH="+c.Dir+"/bin:"+c.ada.ok("echo $PATH"))
	}
	t.Cleanup(func() { _ = c.ada.command(context.Background(), stopAgents).Run() })

	c.ada.ok(`cp -r ` + c.Dir + `/habits/home/* ~
		echo "export SLURM_CONF=$SLURM_CONF PATH=$PATH LC_ALL=$LC_ALL" >~/.profile`)
	c.laptop.ok(connect+"login1.tycho.example --restart none", "tycho.alice has started")
	c.ada.ok("cat ~/login >>~/.profile; consort site connect") // the agent has started without these settings
	return c
}

// publicPrograms returns a directory with copies of TaskProlog and MailProg that every account can run.
func publicPrograms(t *testing.T) string {
	dir, err := os.MkdirTemp("", "prolog")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS("testdata/habits/home/bin")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// in returns the user for a subtest.
func (u *user) in(t *testing.T) *user {
	other := *u
	other.T = t
	return &other
}
