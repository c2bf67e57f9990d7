package scripttest

import (
	"sync"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
)

// inParts gives each part 6 s of work, and 3 s to end.
const inParts = "consort run --memory 100MiB --duration 9s "

// twoParts waits in its first part for a child that only SIGINT to the whole group ends. It then exits with 0.
const twoParts = `cat >fit.sh <<'END'
echo part >>log
if [ -e state/n ]; then
	test ! -e gone && test -d empty && test -L latest && test -x tool && test state/n -nt fit.sh || exit 9
	echo "found $(cat latest ../above ~/note chain | xargs)"
	exit
fi
mkdir state empty; cat input >state/n; ln -s state/n latest; rm gone
echo 2 >../above; echo 3 >~/note; echo 5 >>chain; echo plot >tool; chmod +x tool
trap 'echo closed; exit 0' INT
sleep 600
END
echo 1 >input; echo 4 >chain; echo unread | tee gone >unread
`

// TestScriptInParts runs its cases at the same time, because they mostly wait for time limits.
func TestScriptInParts(t *testing.T) {
	dev := atDev(t)
	var cases sync.WaitGroup
	for name, check := range map[string]func(*user){
		"continues": continuesInParts, "ends": endsWithoutNextPart, "refusals": refusesParts, "hangs": hangsInPart,
		"again": continuesInNewJob, "background": leavesProcessInPart, "ages": keepsAgesInParts,
		"link": losesLinkAfterParts,
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) { check(newUser(t, dev.env...)) })
		})
	}
	cases.Wait()
}

func continuesInParts(u *user) {
	u.ok(twoParts + "git init -q ..")
	u.ok(inParts+"--checkpoint state/ --checkpoint 'other*' sh fit.sh", "at most 20", "closed", "part 2 starts", "found 1 2 3 4 5")
	u.ok("cat log tool state/n ../above chain .consort-replaced/*/chain | xargs", "part part plot 1 2 4 5 4")
	u.ok("echo 9 >input; consort status || true", "input has changed") // only the first part has read it
}

func endsWithoutNextPart(u *user) {
	u.want(125, inParts+"--checkpoint n sh -c 'echo 1 >n; echo part >>log; sleep 600'",
		`in part 2, and that part did not change any file that matches --checkpoint "n"`)
	u.ok("cat n log | xargs", "1 part part")
	u.want(125, inParts+"--checkpoint n --max-parts 1 sh -c 'echo 2 >n; sleep 600'", "--max-parts allows no further part")
	u.ok("cat n", "2")
}

func hangsInPart(u *user) {
	u.want(7, inParts+`--checkpoint n sh -c 'test ! -e n || exit 7; trap "" INT; echo saved >n; sleep 600'`,
		"Warning: part 1: check the results", "part 2 starts")
	u.ok("cat n", "saved")
}

func continuesInNewJob(u *user) {
	const run = inParts + "--max-parts 1 --checkpoint '.n*' --checkpoint '../out/s?' " +
		"sh -c 'cat .n ../out/st && exit; echo hidden >.n; echo outside >../out/st; sleep 600'"
	u.want(125, "mkdir -p a/out a/work; cd a/work; "+run, "run the same command again", "higher --max-parts", "!PATTERN")
	u.ok("cd a/work; "+run, "hidden\noutside")
}

func keepsAgesInParts(u *user) {
	u.ok(`cat >fit.sh <<'END'
test -e ck && { echo $(ls -t ck) by change $(ls -tc ck/*/state); exit; }
for step in m z a; do mkdir -p ck/$step; echo 1 >ck/$step/state; done
touch -d '-3 sec' ck/m ck/m/state; touch -d '-2 sec' ck/z ck/a/state; touch -d '-1 sec' ck/a ck/z/state
touch -d '-1 hour' ck/z
sleep 600
END`)
	u.ok(inParts+"--checkpoint ck sh fit.sh", "a m z by change ck/z/state ck/a/state ck/m/state")
}

func losesLinkAfterParts(u *user) {
	u.want(125, inParts+"--max-parts 1 --checkpoint ck sh -c 'mkdir -p ck/s1; echo 1 >ck/s1/n; ln -s s1 ck/latest; sleep 600'",
		"may start from the beginning, because this was not delivered: ck/latest", "!run the same command again")
}

func leavesProcessInPart(u *user) {
	u.ok(inParts+"--checkpoint n sh -c 'test -e n && exit; echo 1 >n; sleep 600 & wait'", "part 1: check the results")
}

func refusesParts(u *user) {
	u.ok(`printf '#!/bin/sh\n#SBATCH -t 5\n' >job.sh; echo trial >st_1`)
	for words, message := range map[string]string{
		"--max-parts 3 true":                                       "needs --checkpoint",
		"--checkpoint n --max-parts 0 true":                        "from 1 to 1000",
		"--checkpoint n --duration 1s true":                        "at least 3s",
		"--checkpoint /scratch/n true":                             "relative to the working directory",
		"--checkpoint '[' true":                                    "not a valid pattern",
		"--checkpoint 'st_{k}' --name s --each k=1,2 cat 'st_{k}'": "would resume from",
		"--checkpoint n job.sh":                                    "replace the #SBATCH lines",
	} {
		u.want(125, "consort run "+words, message)
	}
}

// TestBetweenParts checks that a script waits for its site, and keeps its files if no further part runs.
func TestBetweenParts(t *testing.T) {
	f := newFederation(t)
	u := f.alice
	f.allow("--scripts --key " + u.ok("consort key"))
	u.until("consort run --dry-run true")

	u.ok("echo 1 >gone")
	firstPart := func(file string) (job string) {
		job = u.ok("consort run --duration 100s -q --detach --checkpoint " + file +
			" sh -c 'rm gone; echo 1 >~/note; echo saved | tee -a " + file + "; sleep 600'")
		u.until("consort job logs " + job + " | grep -q saved")
		f.operator.ok("consort site drain rome; echo downtime >$(find ~/site -path '*" + job + "*/meta/stop')")
		u.until("consort job get " + job + " | grep -q 'can continue only at rome'")
		return job
	}

	job := firstPart("aborted")
	u.want(125, "consort job abort "+job+"; consort run --attach "+job, "ABORTED")
	u.ok("cat aborted; consort prov verify "+job, "saved")
	f.operator.ok("consort site resume rome")

	u.ok("test ! -e gone; echo 1 >gone")
	job = firstPart("refused")
	f.operator.ok("rm -r ~/site/state/parts/" + job + "; consort site resume rome")
	u.want(125, "consort run --attach "+job, "saved", "has not recorded that checkpoint for this job", "/gone\n")
	u.ok("cat refused", "saved")
	u.ok("consort job home " + job + " -d home && test -s home/note")
	u.ok("consort job get "+job+"; consort job logs "+job, "per part", "this is the log of part 2")
}

// TestPreemptedScriptContinues has no grace time, and Slurm sends TERM to all processes.
func TestPreemptedScriptContinues(t *testing.T) {
	t.Parallel()
	c := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Lines: []string{
		"PreemptType=preempt/partition_prio", "PreemptMode=CANCEL", "KillWait=100", "ProctrackType=proctrack/linuxproc",
		"PartitionName=strong Nodes=ALL PriorityTier=100 PreemptMode=OFF",
	}})
	u := newSiteOwner(t, "SLURM_CONF="+c.ConfFile)
	u.enrolOwnSite("--batch slurm --work ~/jobs")
	u.startOwnSite(runOwnAgent)

	job := u.ok("consort -q run --detach --memory 100MiB --duration 9m --checkpoint n " +
		`sh -c 'test ! -e n || exec cp n found; trap "" INT; echo saved | tee n; sleep 500'`)
	u.until("consort job logs " + job + " | grep -q saved")
	c.Run("sbatch", "-p", "strong", "-c", "4", "--mem=100", "-o", "/dev/null", "--wrap", "true")
	u.ok("consort run --attach "+job+"; grep saved found; consort job get "+job, "a file may be incomplete")
}

// TestSlowSaving pauses for longer than nbclient waits for a kernel, and than an idle process may usually stay.
func TestSlowSaving(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "/usr/bin/python3")
	f := newFederation(t)
	u := f.alice
	f.allow("--scripts --key " + u.ok("consort key"))
	u.until("consort run --dry-run true")

	const code = `import time\ntry: print('begun', flush=True); time.sleep(600)\nfinally: time.sleep(6); print('has', 'saved')`
	u.ok(`printf "` + code + `" >slow.py; cat >slow.ipynb <<'END'
{"nbformat": 4, "nbformat_minor": 4, "metadata": {}, "cells": [
{"cell_type": "code", "metadata": {}, "outputs": [], "execution_count": null, "source": "` + code + `"}]}
END`)
	for _, command := range []string{"slow.ipynb", "sh -c 'echo 1 | xargs python3 slow.py; echo x'"} {
		job := u.ok("consort run -q --detach --checkpoint n " + command)
		u.until("consort job logs " + job + " | grep -q begun")
		f.operator.ok("echo wall-time >$(find ~/site -path '*" + job + "*/meta/stop')")
		u.want(125, "consort run --attach "+job, "has saved", "!were killed")
	}
}
