package scripttest

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"consort/shared/testenv"
)

// inDir begins commands in a directory of their own. There, the sbatch that the agent calls writes its arguments to the
// file calls, and runs the file hook in place of Slurm's sbatch if that exists.
func inDir(name string) string {
	return fmt.Sprintf(`mkdir -p ~/%[1]s/bin; cd ~/%[1]s; export REAL=$(command -v sbatch) PATH=$PWD/bin:$PATH
		[ -e bin/sbatch ] || printf '%%s\n' '#!/bin/sh' 'echo "$*" >>calls' '[ ! -e hook ] || exec sh hook "$@"' 'exec $REAL "$@"' >bin/sbatch
		chmod +x bin/sbatch; `, name)
}

// TestSlurmKeepsQueue has what the scripts of TestHabits cannot show by themselves.
func TestSlurmKeepsQueue(t *testing.T) {
	needHabitCluster(t)
	t.Parallel()
	onEachSlurm(t, keepsQueue)
}

func keepsQueue(t *testing.T, c *cluster) {
	var running sync.WaitGroup
	for name, test := range map[string]func(*user){
		"retry": retriesArray, "pause": pausesArray, "chain": retriesDownChain, "mail": mailsLikeSlurm,
		"ids": printsSlurmIDs, "cancel": cancelsLikeSlurm, "fallback": submitsTasksAlone, "rows": followsSameRows,
		"files": placesFilesInTurn, "requeue": refusesRequeuedTask, "again": replacesRunningArray,
		"turns": keepsTurnsAfterRetry, "awaited": abortsAwaitedTask, "copies": pausesCopies, "skipped": startsNothingAfterSkippedJob,
		"hold": keepsHoldAtRetry, "left": keepsCopyForLeftJob,
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				testenv.SoakExcept(t, name, "retry", "pause", "chain", "mail", "ids", "fallback", "again", "awaited", "hold", "left",
					"copies", "skipped")
				test(c.ada.in(t))
			})
		})
	}
	running.Wait()

	t.Run("aborted followers", func(t *testing.T) { leavesAbortedFollowers(c.ada.in(t)) })
	t.Run("full site", func(t *testing.T) { passesFullSite(c.ada.in(t)) })
	t.Run("without the agent", func(t *testing.T) { runsWithoutAgent(c.ada.in(t)) })
	for name, hook := range map[string]string{
		"before": `kill -9 ` + agentPID + `; exit 1`,
		"during": `setsid $REAL "$@" >/dev/null 2>&1 & kill -9 ` + agentPID,
		"after":  `$REAL "$@" >/dev/null; kill -9 ` + agentPID,
	} {
		t.Run("killed "+name, func(t *testing.T) {
			testenv.SoakExcept(t, name, "after")
			survivesKill(c.ada.in(t), name, hook)
		})
	}
	t.Run("forgotten", func(t *testing.T) {
		testenv.Soak(t)
		forgetsJobs(c, c.ada.in(t))
	})
}

func retriesArray(u *user) {
	in := inDir("retry")
	u.want(3, in+`printf '%s\n' '#!/bin/sh' 'echo $SLURM_ARRAY_JOB_ID $SLURM_ARRAY_TASK_COUNT >>task$SLURM_ARRAY_TASK_ID' \
			'[ -e fixed -o $SLURM_ARRAY_TASK_ID = 2 ] || exit 3' >job
		consort sbatch --slurm-id --parsable --wait --name retry --array=0-6:2%2 job >id`, "!Warning", "!of its own")
	u.ok(in + "touch fixed; consort sweep retry retry --wait")
	id := u.ok(in + "cat id")
	u.ok(in+"cat task0 task2; grep -v test-only calls | grep -o -e '--array=[^ ]*'",
		strings.Repeat(id+" 4\n", 3)+"--array=0-6:2%2\n--array=0,4,6%2")
}

func pausesArray(u *user) {
	in := inDir("pause")
	const states = "squeue -hr -n pause -t PD,R -o %T:%r | sort | uniq -c | xargs"
	u.ok(in + `consort sbatch -J pause --name pause --array=1-4%1 --wrap 'until [ -e go$SLURM_ARRAY_TASK_ID ]; do sleep 0.1; done'`)
	u.until(states + " | grep -q '1 RUNNING'")
	u.ok("consort sweep pause pause")
	u.until(states + " | grep -q '3 PENDING:JobHeldUser'")
	u.ok(in + "touch go1")
	u.until(states + " | grep -qx '3 PENDING:JobHeldUser'")

	u.ok("consort sweep resume pause --parallel 3")
	u.until(states + " | grep -q '^3 RUNNING'")
	u.ok(in+"touch go2 go3 go4; consort sweep wait pause; wc -l calls", "1 calls")
}

func retriesDownChain(u *user) {
	in := inDir("chain")
	ids := strings.Fields(u.ok(in + `exec 2>said
		consort sbatch --parsable -J first --hold --name first --array=1-2 --wrap '[ -e fixed ]'
		second=$(consort sbatch --parsable -J second -d afterok:first --wrap 'echo 2 >>order'); echo $second
		consort sbatch --parsable -J third --name third --array=1-2 -d afterok:$second --wrap 'echo 3 >>order'`))
	u.until("squeue -h -n third | grep -q .") // the commands wait for Slurm only for some seconds
	u.ok(in+"squeue -h -n second,third -o %E; wc -l calls", "afterok:", "3 calls", "!null")

	u.ok("scontrol release name=first")
	u.want(3, "consort sweep wait third")
	u.ok("consort job get "+ids[1]+"; squeue -h -n second,third | wc -l", "ERROR", "cannot be satisfied", "\n0")

	u.ok(in+"touch fixed; consort sweep retry first", "1 job that had waited for this array, such as "+ids[1])
	u.until("squeue -h -n first | grep -q .")
	u.ok("scontrol release name=first")
	u.until(in + "[ \"$(xargs <order)\" = '2 3 3' ]")
	u.ok("! grep adopt=true ~/.consort/*/*/agent.log")
}

func mailsLikeSlurm(u *user) {
	u.ok("mkdir ~/10%sample; cd ~/10%sample; consort sbatch --wait --array=1 --wrap 'echo log'; cat slurm-*_1.out", "\nlog")
	in := inDir("mail")
	const job = ` -J mail --wait --array=1-3 --mail-type=END,FAIL --wrap '[ $SLURM_ARRAY_TASK_ID != 2 ]' --mail-user=$PWD/`
	u.ok(in+"chmod 777 .; ! $REAL"+job+"slurm; ! consort sbatch"+job+"consort", "!Warning")
	u.until(in + "[ -s slurm -a -s consort ]")
	u.ok(in+"cmp slurm consort; cat consort", "Failed")
}

func printsSlurmIDs(u *user) {
	in := inDir("ids")
	const submit = "consort sbatch --slurm-id --parsable 2>said "
	first := u.ok(in + submit + "--hold -J ids --wrap false")
	second := u.ok(in + submit + "-d afterok:" + first + " --label vain --wrap true")
	u.ok("squeue -h -j "+second+" -o %E", "afterok:"+first)

	calls := u.ok(in + "wc -l <calls")
	held := u.ok(in + "consort job ls -o json --label ids | grep -o -m1 'j[0-9a-z]\\{20,\\}' | head -1")
	u.want(1, in+"touch par; consort sbatch --slurm-id --with par -d afterok:"+held+" --wrap true", "nothing was submitted")
	u.want(1, in+"consort sbatch --slurm-id --array=1-2 --max-failures 1 --wrap true", "--max-failures")
	u.want(1, in+"consort sbatch --slurm-id --array=9000-9001 --wrap true", "Invalid job array")
	u.ok(in+"grep -vc test-only calls", calls)

	u.ok("scontrol release " + first)
	u.until("consort job ls --label vain | grep -q ERROR")
	u.ok("consort job get $(consort job ls -o json --label vain | grep -o 'j[0-9a-z]\\{20,\\}' | head -1); squeue -h -j "+second+" | wc -l",
		"DependencyNeverSatisfied", "\n0")
}

func cancelsLikeSlurm(u *user) {
	in := inDir("cancel")
	id := u.ok(in + "consort sbatch --slurm-id --parsable --name cancel --hold --array=0-5 --wrap 'touch ran' 2>said")
	u.ok("scancel " + id + "_0; scancel " + id)
	u.want(3, "consort sweep wait cancel")
	u.ok(in+"consort sweep get cancel; grep -vc test-only calls; ls", "cancelled at the site", "\n1\n", "!ran")

	u.ok(in + "consort sbatch -J aborted --name aborted --hold --array=1-599:2 --wrap 'touch ran'")
	u.ok(in + "consort sbatch --wait --wrap true; consort run --chdir . --memory 100MiB true") // more tasks wait than the site has cores
	u.ok("consort sweep abort aborted")
	u.until("[ -z \"$(squeue -h -n aborted)\" ]")
}

func submitsTasksAlone(u *user) {
	in := inDir("fallback")
	const script = ` --wait --mail-type=END --mail-user=/dev/null --wrap 'echo $SLURM_ARRAY_TASK_ID >>ran'`
	u.ok(in+"consort sbatch --array=9000-9002%1"+script+"; xargs <ran",
		"a Slurm job of its own", "Invalid job array", "only for the last task", "9000 9001 9002")
	u.want(1, in+"consort sbatch --array=9000-9002 --hold"+script, "--hold needs one array in Slurm", "Invalid job array")
	u.ok(in+"consort sbatch --array=1-2 --max-failures 1"+script, "a Slurm job of its own: Slurm cannot obey --max-failures")
}

func followsSameRows(u *user) {
	in := inDir("rows")
	u.ok(in + `consort sbatch -J reduce --hold --name reduce --array=1-3 --wrap '[ $SLURM_ARRAY_TASK_ID != 2 -o -e fixed ]'
		consort sbatch -J stack --name stack --array=1-3 -d aftercorr:reduce --wrap 'echo $SLURM_ARRAY_TASK_ID >>ran'`)
	u.until("squeue -h -n stack | grep -q .")
	u.ok(in+"squeue -h -n stack -o %E; wc -l calls; scontrol release name=reduce", "aftercorr:", "2 calls")
	u.want(3, "consort sweep wait stack")
	u.ok(in+"sort ran | xargs; touch fixed; consort sweep retry reduce", "1 3\n")
	u.until("squeue -h -n reduce | grep -q .")
	u.ok("scontrol release name=reduce")
	u.until(in + "[ \"$(sort ran | xargs)\" = '1 2 3' ]")
}

func refusesRequeuedTask(u *user) {
	in := inDir("requeue")
	u.want(1, in+`consort sbatch --slurm-id --parsable --wait --name requeue --array=1-2 \
		--wrap 'echo $SLURM_ARRAY_TASK_ID >>ran; test -e fixed' >id`)
	u.ok(in+"touch fixed; scontrol requeuehold $(cat id)_1; ! consort sweep retry requeue --wait", "still in Slurm's queue")
	u.ok(in + "sort ran | xargs | grep -x '1 2 2'; scontrol update jobid=$(cat id)_1 starttime=now; scontrol release $(cat id)_1")
	u.until(in + "sort ran | xargs | grep -x '1 1 2 2'")
}

func replacesRunningArray(u *user) {
	in := inDir("again")
	const array = `consort sbatch -J again --name again --array=1-2 --wrap 'echo start >>order
		trap "sleep 3; echo saved >>order; exit 1" TERM
		until [ -e go ]; do sleep 0.1; done; echo end >>order'`
	next := u.ok(in + "exec 2>said; " + array + ` >said; consort sbatch --parsable -J next -d afterany:again --wrap 'echo next >>order'`)
	u.until(in + "grep -c start order | grep -x 2")
	u.untilQueued("next")

	again := in + strings.Replace(array, "--array", "--again --array", 1)
	u.want(1, again, "consort job abort "+next)
	u.ok("consort job abort " + next)
	u.ok(again)
	u.until(in + "grep -c start order | grep -x 4")
	u.ok(in+"touch go; consort sweep wait again; echo $(cat order).", "start start saved saved start start end end.")
}

func keepsTurnsAfterRetry(u *user) {
	in := inDir("turns")
	u.ok(in + `touch go1; consort sbatch --name early --array=1-2 --wrap 'until [ -e go$SLURM_ARRAY_TASK_ID ]; do sleep 0.1; done
			[ $SLURM_ARRAY_TASK_ID = 2 -o -e fixed ]' --hold -J early
		consort sbatch --name late --array=1-2 -d aftercorr:early --wrap 'touch ran$SLURM_ARRAY_TASK_ID'
		scontrol release name=early`)
	u.until("consort sweep get late -o json | jq -e '.counts.failed == 1'")

	u.ok(in + "consort sweep retry early; touch go2") // the retry is held
	u.until(in + "test -e ran2")
	u.ok(in + "test ! -e ran1; touch fixed; scontrol release name=early")
	u.until(in + "test -e ran1")
}

func placesFilesInTurn(u *user) {
	in := inDir("files")
	first := u.ok(in + "echo old >par; consort sbatch --parsable -J files --hold --wrap 'cat par >>seen' 2>said")
	second := u.ok(in + "mkdir new; cd new; echo new >par; consort sbatch --parsable -J files --chdir ~/files --with par " +
		"-d afterok:" + first + " --wrap 'cat par >>seen' 2>said")
	u.ok("squeue -h -n files | wc -l; scontrol release name=files", "1")
	u.ok(in+"consort job wait "+second+"; xargs <seen", "old new")
}

// passesFullSite takes all cores of the site by jobs in copies, which wait in Slurm or in the agent.
func passesFullSite(u *user) {
	u.ok("mkdir ~/full; cd ~/full; consort run --detach --name full --sbatch=--begin=now+1hour --array 1-140 true")
	u.until("consort site ls -o json | jq -e '.[0].running >= 128'")
	u.ok("cd ~/full; consort sbatch --wait --array=1-2 --wrap true; consort sweep abort full")
}

const restartAgent = "consort site connect"

func runsWithoutAgent(u *user) {
	in := inDir("alone")
	last := u.ok(in + `exec 2>said; consort sbatch -J alone --hold --name alone --array=1-4%2 --wrap 'echo task >>ran' >said
		consort sbatch --parsable -d afterok:alone --wrap 'echo last >>ran'`)
	u.ok("kill -9 " + agentPID + "; scontrol release name=alone")
	u.until(in + "grep -q last ran")
	u.ok(in+restartAgent+"; consort job wait "+last+"; consort sweep wait alone; xargs <ran", "task task task task last")
}

func survivesKill(u *user, name, hook string) {
	in := inDir(name)
	u.ok(in + "cat >hook <<'END'\nrm hook; " + hook + "\nEND\n" +
		"consort sbatch --name " + name + " --array=0-4 --wrap 'echo $SLURM_ARRAY_TASK_ID >>ran'")
	u.ok(in+"[ ! -e hook ]; "+restartAgent+"; consort sweep wait "+name+"; sort ran | xargs echo ran:; echo end", "ran: 0 1 2 3 4\nend")
}

func TestLargeArray(t *testing.T) {
	testenv.Soak(t)
	needHabitCluster(t)
	u := newHabitCluster(t, nil).ada
	in := inDir("large")
	u.ok(in+"consort sbatch -J large --name large --hold --array=1-5000 --wrap 'echo $SLURM_ARRAY_TASK_ID >>ran'", "!not accepted")
	u.ok(in+"squeue -hr -n large | wc -l; wc -l calls", "5000\n1 calls")

	u.ok(in + "consort sbatch -J next --array=1-200 -d afterok:large --wrap 'touch next'")
	u.until("squeue -hr -n next | wc -l | grep -x 200")

	u.ok("scontrol release $(squeue -h -n large -o %F)_[1-100]")
	u.until("consort sweep get large -o json | grep -q '\"completed\": 100'")
	u.ok("consort sweep abort large")
	u.until("[ -z \"$(squeue -h -n large,next)\" ]")
	u.ok(in+"test ! -e next; sort -u ran | wc -l; wc -l ran", "100\n100 ran")

	u.ok(in + "consort sbatch -J odd --name odd --hold --array=1-4999:2 --wrap true; consort sweep abort odd")
	u.until("[ -z \"$(squeue -h -n odd)\" ]")
}

// keepsCopyForLeftJob: the script has no #SBATCH line, and no line of it begins with sbatch.
func keepsCopyForLeftJob(u *user) {
	u.ok(`mkdir ~/left; cd ~/left; printf '%s\n' '#!/bin/sh' 'echo ran >ran' >work.slurm
		echo 'env sbatch --hold --mem=100 -J left work.slurm' >go.sh; consort run --memory 100MiB go.sh`,
		"their outputs remain at the site")
	u.ok(`squeue -hn left -o %Z >~/left/dir; scontrol release "$(squeue -hn left -o %i)"`)
	u.until(`test -e "$(cat ~/left/dir)/ran"`)
}
