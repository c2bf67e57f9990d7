package scripttest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// sharedSite is a site with a real batch system and default settings, whose agent runs as an ordinary account.
type sharedSite struct {
	*sitetest.Site
	admin, alice, bob *user
	dir               string // of the agent
}

// newSharedSite enrols the site, and starts its agent. batch has further lines for the table [batch] of agent.toml.
func newSharedSite(t *testing.T, system sitetest.System, batch string, settings ...string) *sharedSite {
	testenv.Need(t, "bwrap")
	testenv.NeedRoot(t, "to run the agent as another account")
	t.Parallel()
	s := &sharedSite{Site: sitetest.Start(t, system, sitetest.Options{Settings: settings})}
	node := coordtest.New(t)
	as := func(token string) *user { return newUser(t, "CONSORT_SERVER="+node.URL, "CONSORT_TOKEN="+token) }
	s.alice, s.bob = as(coordtest.Alice), as(coordtest.Bob)

	home := s.Dir + "/home"
	s.dir = home + "/agent"
	s.Run("sh", "-ec", `id "$1" || useradd "$1"; mkdir -p "$0/study/work"; chown -R "$1": "$0"`, home, sitetest.Account)
	programs := testenv.Build{Failpoints: true}.Programs(t).CopyTo(t, s.Dir+"/programs")
	s.admin = &user{T: t, home: home, as: append(s.EnterAsAccount(), "HOME="+home), env: []string{
		"PATH=" + filepath.Dir(programs.Agent) + ":" + os.Getenv("PATH"), "CONSORT_SERVER=" + node.URL,
	}}

	token := as(coordtest.Operator).ok(`consort -q site add -o json rome | sed -n 's/.*"token": "\([^"]*\)".*/\1/p'`)
	outside := *s.admin // the coordinator is not in the network of a batch system that has its own
	outside.as = s.admin.as[len(s.Enter()):]
	outside.ok(`echo ` + token + ` | consort-agent enroll --server $CONSORT_SERVER --token-file - --batch ` + system.Name +
		` --dir ~/agent --work ~/jobs; sed -i '/^pack/d; /^\[batch\]/a ` + batch + `' ~/agent/agent.toml`)
	outside.ok("mkdir -p ~/big-disk ~/agent/state; ln -s ~/big-disk ~/agent/state/cache") // as the manual says
	outside.ok(`mkdir -p ~/jobs; ln -s ~/jobs ~/agent/work; sed -i "s|^work = .*|work = 'work'|" ~/agent/agent.toml`)
	if !system.OwnNetwork {
		s.admin.serve("consort-agent run --config ~/agent/agent.toml")
	}
	return s
}

func (s *sharedSite) agent(command string) string {
	return "consort-agent --config ~/agent/agent.toml " + command
}

// allowBoth trusts the keys of both users.
func (s *sharedSite) allowBoth(flags string, words ...string) {
	keys := " --key " + s.alice.ok("consort -q key") + " --key " + s.bob.ok("consort -q key")
	s.admin.ok(s.agent("allow --yes --scripts "+flags+keys), words...)
	s.alice.until("consort site ls | grep -qE 'rome +(online|paused)'")
}

// keepsUsersApart runs the scripts of two users side by side. submit is a command that starts a batch job.
func (s *sharedSite) keepsUsersApart(submit string) {
	s.allowBoth("--wait 5m", "sandbox = true")
	s.alice.ok(`echo private >input.txt; cat >ada.sh <<'END'
for dir in . "$TMPDIR" /tmp /var/tmp /dev/shm "$HOME" ${_CONDOR_SCRATCH_DIR:-}; do cp input.txt "$dir/of-ada.txt" || exit; done
echo ready
sh -c 'until [ -e ` + s.Dir + `/go ]; do sleep 0.1; done' of-ada
cat input.txt of-ada.txt >both.txt
END`)
	job := s.alice.ok("consort run -q --detach --memory 100MiB ada.sh")
	s.alice.until("consort job logs " + job + " | grep -q ready")

	s.bob.ok(`cat >bob.sh <<'END'
find /tmp/ /var/tmp /dev/shm -maxdepth 3 -name 'of-ad[a].txt' 2>/dev/null
find ` + s.Dir + ` -name 'of-ad[a].txt' -o -name input.txt -o -name agent.key -o -name policy.toml 2>/dev/null
ls ` + s.admin.home + `/big-disk
grep -ls 'of-ad[a]' /proc/[0-9]*/cmdline
ls ` + s.dir + `/state ` + s.admin.home + `/jobs/* 2>/dev/null | grep -e ` + job + ` -e journal
touch ` + s.admin.home + `/.bashrc 2>/dev/null && echo has written
[ ! -e ` + s.Dir + `/env ] || . ` + s.Dir + `/env
` + submit + ` >/dev/null 2>&1 && echo has submitted
echo end
END`)
	if got := s.bob.ok("consort run -q --memory 100MiB bob.sh"); got != "end" {
		s.bob.Errorf("Bob's script has reached:\n%s\nwant nothing", got)
	}

	s.Run("touch", s.Dir+"/go")
	s.alice.ok("consort run -q --attach "+job+"; xargs <both.txt", "private private")
	s.admin.ok(s.agent("doctor")+" || :", "could reach neither the agent's files nor the batch system",
		"the sandbox keeps jobs from the site's key")
	s.admin.until("[ -z \"$(ls ~/jobs/starters)\" ]")
}

func TestSandboxAtHTCondor(t *testing.T) {
	s := newSharedSite(t, sitetest.HTCondor, "pack = false", "CPUS=4")
	s.keepsUsersApart("condor_submit executable=/bin/true initialdir=/ -queue 1 -file /dev/null")
}

func TestSandboxAtSlurm(t *testing.T) {
	s := newSharedSite(t, sitetest.Slurm, `scratch = "/mnt"`, "NODES=2", "CPUS=4", "GPUS=1", "ACCT=0")
	s.keepsUsersApart("{ sbatch --wrap true || srun true; }")
	u := s.alice

	u.want(125, "consort run --nodes 2 true", "cannot use several nodes", "personal site", "sandbox = false")
	u.ok("consort run -q --gpus 1 --memory 100MiB sh -c 'echo gpu $CUDA_VISIBLE_DEVICES'", "gpu 0")
	u.ok(`consort run -q --memory 100MiB sh -c 'mkdir /mnt/of-a-job && ls /mnt'; [ ! -e /mnt/of-a-job ]`, "of-a-job")
	u.want(1, "consort run --memory 100MiB srun true", "ran in the site's sandbox")
	s.admin.ok(`mkdir ~/agent/bin; printf '[software.own]\npath = ["%s"]\n' ~/agent/bin >>~/agent/policy.toml`)
	u.until("consort run --dry-run --memory 100MiB --software own true")
	u.want(125, "consort run --memory 100MiB --software own true", "its sandbox hides that directory")
	t.Run("mpirun", func(t *testing.T) {
		testenv.Need(t, "mpirun")
		u.in(t).ok("consort run -q --tasks 2 --memory 300MiB sh -c 'mpirun --bind-to none echo task | xargs'", "task task")
	})

	// An abort and a signal of the batch system reach the code, and it has time to answer.
	u.ok(`printf '%s\n' 'trap "echo got USR1" USR1' 'trap "sleep 1; echo saved; exit 1" TERM' 'echo ready' \
		'while :; do sleep 0.1; done' >wait.sh`)
	job := u.ok("consort run -q --detach --memory 100MiB wait.sh")
	u.until("consort job logs " + job + " | grep -q ready")
	s.Run("scancel", "--batch", "--signal=USR1", "--name=consort-"+job+"-1")
	u.until("consort job logs " + job + " | grep -q 'got USR1'")
	s.Run("scancel", "--name=consort-"+job+"-1")
	u.until("consort job get " + job + " | grep -q 'cancelled at the site'")
	u.ok("consort job logs "+job, "saved")
}

func TestSandboxInPacks(t *testing.T) {
	s := newSharedSite(t, sitetest.Slurm, `pack = true\nwhole_nodes = true`, "NODES=1", "CPUS=2", "ACCT=0")
	s.allowBoth("--wait 0", "!sandbox = true") // the agent runs the trial job itself
	s.alice.ok(`echo '! cat `+s.dir+`/agent.key 2>/dev/null && ln -s `+s.dir+`/policy.toml ${CONSORT_PARAMS%/*}/left && echo $1 >out' >a.sh
		consort run -q --memory 100MiB --duration 1m --name rows --each x=1,2,3 a.sh {x}; cat rows/*/out | xargs`, "1 2 3")
	if log := s.admin.ok("ls ~/jobs/packs; cat ~/agent/policy.toml"); !strings.Contains(log, "consort-node-") {
		t.Error("want that the jobs have shared a batch job")
	}
}

func TestSlurmWithoutSandbox(t *testing.T) {
	s := newSharedSite(t, sitetest.Slurm, `bwrap = "/nowhere/bwrap"`, "NODES=1", "ACCT=0")
	s.allowBoth("--wait 5m", "this rule gets no jobs", "/nowhere/bwrap", "micromamba", "--no-sandbox")
	s.alice.until("consort site ls | grep -q 'has none that works'")
	job := s.alice.ok("consort run -q --detach --memory 100MiB echo outside")
	s.alice.ok("consort job why "+job, "bubblewrap", "sandbox = false", "personal site")

	s.allowBoth("--no-sandbox", "sandbox = false")
	s.alice.ok("consort run -q --attach "+job, "outside")
}

// TestOpenBatchSystem: Grid Engine believes every process of a submit host, so hiding files does not help.
func TestOpenBatchSystem(t *testing.T) {
	s := newSharedSite(t, sitetest.GridEngine, "pack = false")
	s.admin.ok(s.agent("allow --yes --scripts --wait 5m --key "+s.alice.ok("consort -q key")),
		"this rule gets no jobs", "can use the batch system", "!sandbox = true")
}

// TestNodeWithoutSandbox: one broken node stops neither the site nor a job.
func TestNodeWithoutSandbox(t *testing.T) {
	s := newSharedSite(t, sitetest.Slurm, `bwrap = "../bwrap"`, "NODES=2", "ACCT=0")
	s.admin.ok(`printf '%s\n' '#!/bin/sh' 'case $SLURMD_NODENAME in *n1) echo no namespaces >&2; exit 1 ;; esac' \
		'exec bwrap "$@"' >~/bwrap; chmod +x ~/bwrap`)
	s.allowBoth("--wait 5m", "sandbox = true")

	job := s.alice.ok("consort run -q --detach --memory 100MiB sh -c 'echo ran on $SLURMD_NODENAME'")
	s.alice.ok("consort run -q --attach "+job+"; consort job get "+job, "n2\n", "sandbox did not start", "no namespaces")
	s.admin.until(s.agent("status") + " | grep -q 'n1 may be broken'")
}
