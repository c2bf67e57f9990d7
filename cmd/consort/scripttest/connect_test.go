package scripttest

import (
	"slices"
	"strings"
	"testing"
)

// TestStrictCentre connects to a centre that demands a constraint and kills the processes of a login.
func TestStrictCentre(t *testing.T) {
	c := newCluster(t)
	u := c.laptop
	c.Run("sh", "-ec", `sacctmgr -i add qos cron maxwall=00:40:00; sacctmgr -i modify user where account=radio set qos+=cron
		scontrol update nodename=`+c.NodePrefix()+`1 availablefeatures=cron,cpu activefeatures=cron,cpu`)
	c.ada.ok(`printf '%s\n' '#!/bin/sh' 'case $* in *--constraint=* | --version) exec /usr/bin/sbatch "$@" ;; esac' \
		'echo "Batch job submission failed: no architecture" >&2; exit 1' >~/bin/sbatch; chmod +x ~/bin/sbatch`)
	u.want(1, connect+"login1.tycho.example --account radio", "--constraint")

	// This ssh kills the agent at the logout.
	u.ok(`mkdir ~/bin; printf '%s\n' '#!/bin/sh' '/usr/bin/ssh "$@"' \
		'/usr/bin/ssh "$1" login1.tycho.example sh <~/logout >/dev/null' >~/bin/ssh; chmod +x ~/bin/ssh
		cat >~/logout <<'END'` + "\nkill -KILL " + agentPID + "\nEND")
	u.ok("PATH=~/bin:$PATH "+connect+"tycho --constraint fast --restart none", "did not survive the logout", "!Run a script")
	u.ok(connect+"tycho --restart scrontab", "Run a script", "!Warning")
	c.ada.ok("~/bin/scrontab -l", "--time=00:40:00", "--qos=cron", "--constraint=cron")

	// At the cluster, ssh has no key.
	ada := *c.ada
	ada.env = append(slices.Clone(ada.env), "SHELL=/usr/bin/tcsh")
	for _, variable := range u.env {
		if strings.HasPrefix(variable, "CONSORT_") {
			ada.env = append(ada.env, variable)
		}
	}
	ada.ok("consort site connect; scancel --me", "tycho.alice", "!trial job")
	const node = "--memory 200MiB printenv SLURMD_NODENAME"
	ada.ok(stopAgents)
	u.ok("consort site ls", "scancel has disabled")
	ada.ok("consort site connect tycho; ~/bin/scrontab -l; squeue -ho %j", "Enabling it again", "!DISABLED", "\nagent-of")
	ada.ok("scancel --me; consort run "+node, c.NodePrefix()+"2", "scancel has disabled")
	ada.ok("consort run --constraint cpu "+node, c.NodePrefix()+"1")
	ada.want(1, "consort site connect --constraint=", "no architecture", "The site was not changed")

	ada.ok(`echo 'trap "echo \$1 >got; exit" USR1; scancel -b -s USR1 $SLURM_JOB_ID; for i in $(seq 30); do sleep 1; done' >own.sh
		consort run --memory 200MiB --name own --each n=a,b own.sh {n}; cat own/*/got`, "a\nb")
	ada.ok("consort site disconnect tycho; ~/bin/scrontab -l || true", "is removed", "!personal run")
}

func TestLoginOfGroup(t *testing.T) {
	u := atOwnDev(t)
	u.ok(`echo '[ -n "$TMUX" ] || exec sh -c "echo no terminal >&2; exit 1"; umask 002' >>~/.bashrc
		mkdir -m 2775 ~/project; mkdir sent; echo >sent/edited
		echo 'mkdir -p new/empty; mkdir -m 700 own; echo >>sent/edited; touch new/a key; chmod 600 key' >make.sh`)
	u.ok(`consort run -d local:~/project/red make.sh; cd ~/project; find red -printf '%p=%m\n'`,
		"interactive login failed", "no terminal",
		"red=2775", "new=2775", "empty=2775", "sent=2775", "own=2700", "a=664", "edited=664", "key=600")
}
