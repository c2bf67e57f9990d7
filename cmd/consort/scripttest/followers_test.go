package scripttest

// This file has the cases of TestSlurmKeepsQueue in which a retry, an abort or a late submit meets dependent jobs.

// failsOnce is the script of an array 1-2, whose first task needs the file fixed, and whose second waits for the file go.
const failsOnce = ` --array=1-2 --wrap 'if [ $SLURM_ARRAY_TASK_ID = 1 ]; then [ -e fixed ]
	else until [ -e go ]; do sleep 0.1; done; fi'`

func (u *user) untilQueued(name string) { u.until("squeue -h -n " + name + " | grep -q .") }

func abortsAwaitedTask(u *user) {
	in := inDir("awaited")
	array := u.ok(in + "consort sbatch --slurm-id --parsable --name awaited --array=1-6%1 --wrap 'sleep 500' 2>said")
	ofConsort := u.ok(in + "consort sbatch --parsable -J ofconsort -d 'afterok:awaited_[3-4]' --wrap 'touch ran' 2>said")
	plain := u.ok(in + "$REAL --parsable -d afterok:" + array + "_6 --wrap 'touch ran'")
	u.untilQueued("ofconsort")

	u.ok("consort sweep abort awaited")
	u.want(3, "consort job wait "+ofConsort)
	u.until("squeue -h -t all -j " + plain + " -o %T:%r | grep -q -e NeverSatisfied -e COMPLETED")
	u.ok(in + "scancel " + plain + "; test ! -e ran")

	// No hold separates the last waiting task from its array.
	u.ok(in + "consort sbatch -J lone --name lone --array=1-2%1 --wrap 'sleep 500'")
	ofLast := u.ok(in + "consort sbatch --parsable -J oflast -d afterok:lone_2 --wrap 'touch ran' 2>said")
	u.untilQueued("oflast")
	u.until("squeue -h -n lone -t R | grep -q .")
	u.ok("consort sweep abort lone")
	u.want(3, "consort job wait "+ofLast)
	u.ok(in + "test ! -e ran")
}

// keepsHoldAtRetry has followers that a person holds, one of them after a pause. They keep their ids and their holds.
func keepsHoldAtRetry(u *user) {
	in := inDir("hold")
	u.ok(in + "consort sbatch --name hold" + failsOnce)
	u.until("consort sweep get hold -o json | jq -e '.counts.failed == 1'")
	held := u.ok(in + "consort sbatch --parsable -J holdjob -d afterany:hold --wrap 'echo held >>ran' 2>said")
	u.ok(in + "consort sbatch -J holdarray --name holdarray --array=1-2%1 -d afterany:hold --wrap 'echo task >>ran'")
	u.untilQueued("holdjob")
	u.untilQueued("holdarray")
	u.ok("consort sweep pause holdarray")
	u.until("squeue -hr -n holdarray -o %r | grep -c JobHeldUser | grep -x 2")
	u.ok("consort sweep resume holdarray")
	u.until("! squeue -hr -n holdarray -o %r | grep JobHeld")

	const queue = "squeue -hr -n holdjob,holdarray -o '%i %r' | sort"
	before := u.ok(in + "scontrol hold name=holdjob; scontrol hold name=holdarray; touch fixed go; " + queue)
	u.want(3, "consort sweep wait hold")
	u.want(1, "consort sweep retry hold", "nothing was changed", "consort sweep abort holdarray")
	u.ok(queue, before)

	u.ok("consort sweep abort holdarray")
	u.want(1, "consort sweep retry hold", "consort job wait "+held)
	u.ok(in+"test ! -e ran; scontrol release name=holdjob; consort job wait "+held+
		"; consort sweep retry hold --wait; echo ran: $(cat ran).", "ran: held.")
}

// leavesAbortedFollowers ends five followers of a failed array in different ways. Only one runs after the retry.
func leavesAbortedFollowers(u *user) {
	in := inDir("aborted")
	u.ok(in + "consort sbatch -J head --name head --hold --array=1-14 --wrap '[ -e fixed ] || [ $((SLURM_ARRAY_TASK_ID % 2)) = 1 ]'")
	follower := func(name, options string) string {
		id := u.ok(in + "consort sbatch --parsable -d afterok:head -J " + name + options + " --wrap 'echo " + name + " >>ran' 2>said")
		u.untilQueued(name)
		return id
	}
	kept := follower("kept", "")
	cancelled := follower("cancelled", "")
	late := follower("late", "")
	follower("lates", " --name lates --array=1-2")

	follower("paused", " --name paused --array=1-2")

	// The agent first sees the cancelled job when it also has the reason DependencyNeverSatisfied.
	u.ok("kill -STOP " + agentPID + "; scontrol release name=head")
	u.until("squeue -h -n cancelled -o %r | grep -q NeverSatisfied")
	u.ok("scancel -n cancelled; consort sweep pause paused; kill -CONT " + agentPID)
	for _, job := range []string{kept, cancelled, late} {
		u.want(3, "consort job wait "+job)
	}
	u.want(3, "consort sweep wait lates")
	u.ok("consort sweep abort paused")

	u.ok(in+"consort job abort "+late+"; consort sweep abort lates; touch fixed; consort sweep retry head",
		"1 job that had waited")
	u.until("squeue -h -n head -o %K | grep -qx 2-14:2")
	u.ok("scontrol release name=head; consort sweep wait head")
	u.until(in + "grep -q kept ran")
	u.ok(in+"consort job get -o json "+cancelled+"; consort job get -o json "+late, "!replacedBy")
	u.ok(in+"! consort sweep wait lates; echo ran: $(cat ran).", "ran: kept.")
}

// startsNothingAfterSkippedJob has jobs that wait for the end of a job whose dependency fails. sbatch starts none of them.
func startsNothingAfterSkippedJob(u *user) {
	in := inDir("skipped")
	submit := func(name, dependency string) string {
		id := u.ok(in + "consort sbatch --parsable -J " + name + " -d " + dependency + " --wrap 'echo " + name + " >>ran' 2>said")
		u.untilQueued(name)
		return id
	}
	u.ok(in + "consort sbatch -J source --name source --hold --array=1 --wrap 'test -e fixed'")
	step := submit("step", "afterok:source")
	cleanup := submit("cleanup", "afterany:"+step)
	named := submit("named", "afterok:source")
	u.ok(in + "consort sbatch -J single --name single --array=2 -d afterok:source --wrap true")
	ofTask := submit("oftask", "afterok:single_2")
	u.ok(in + "$REAL -J handler -d afternotok:$(squeue -h -n named -o %i) --wrap 'echo handler >>ran'; scontrol release name=source")

	u.want(3, "consort job wait "+cleanup)
	u.ok("consort job get "+cleanup+"; squeue -h -n named,handler -o %j:%r", "has never run",
		"named:DependencyNeverSatisfied", "handler:Dependency")
	u.want(3, "consort job wait "+ofTask)
	u.until("consort sweep retry source 2>&1 | grep -q \"" + named + ".*Slurm's job $(squeue -h -n handler -o %i), which waits\"")
	u.ok(in + "test ! -e ran; scancel -n handler")
	u.until(in + "touch fixed; consort sweep retry source")
	u.untilQueued("source")
	u.ok("scontrol release name=source")
	u.until(in + "[ \"$(grep -v -e named -e oftask ran | xargs)\" = 'step cleanup' ]")
}

// pausesCopies pauses tasks that are jobs of their own. Those that a person holds or waits for keep their ids.
func pausesCopies(u *user) {
	const queue = "squeue -h -n copies --sort=i -o %i | xargs"
	u.ok("mkdir ~/copies; cd ~/copies; consort run --detach --name copies --array 1-3 --sbatch=-Jcopies " +
		"--sbatch=--begin=now+1hour true")
	u.until("[ $(" + queue + " | wc -w) = 3 ]")
	stay := u.ok("cd ~/copies; set -- $(" + queue + `); scontrol hold $1
		sbatch -J onCopy -d afterany:$2 --wrap true >/dev/null; echo $1 $2`)

	u.ok("consort sweep pause copies")
	u.until(`[ "$(` + queue + `)" = '` + stay + `' ]`)
	u.ok("consort sweep resume copies")
	u.until("[ $(" + queue + " | wc -w) = 3 ]")
	u.ok(queue+"; squeue -h -n copies,onCopy -o %r; scancel -n onCopy; consort sweep abort copies", stay, "JobHeldUser", "Dependency")
}

// forgetsJobs makes Slurm forget ended jobs soon, so it must be the last test of its cluster.
func forgetsJobs(c *cluster, u *user) {
	c.Run("sed", "-i", "s/^MinJobAge=.*/MinJobAge=10/", c.ConfFile)
	c.Run("scontrol", "reconfigure")
	in := inDir("forget")
	failed := u.ok(in + "$REAL --parsable --wrap false")
	passed := u.ok(in + "$REAL --parsable --wrap true")
	partly := u.ok(in + "$REAL --parsable --array=1-3 --wrap '[ $SLURM_ARRAY_TASK_ID != 2 ]'")
	cut := u.ok(in + "$REAL --parsable --hold --array=1-3 --wrap true")
	u.ok("scancel " + cut + "_3; scontrol release " + cut)
	for _, id := range []string{failed, passed, partly, cut} {
		u.until("! scontrol show job " + id)
	}

	// The tasks of an array are submitted after the command has returned, so the agent checks their ids.
	submit := func(dependency, word string) string {
		return in + "consort sbatch --wait --array=1 -d " + dependency + " --wrap 'echo " + word + " >>ran'"
	}
	u.want(1, submit("afterok:"+failed, "failed"), "Slurm's job "+failed+" did not complete")
	u.want(1, submit("afterok:"+cut, "cut"), "cannot be satisfied")
	u.want(1, submit("afternotok:47119999", "unknown"), "neither Slurm nor its accounting knows")
	u.ok(submit("afternotok:"+failed+",afterok:"+passed+",afterany:"+cut, "allowed")+"; echo ran: $(cat ran).", "ran: allowed.")

	u.ok(in+"! consort sbatch --wait --array=1-3 -d aftercorr:"+partly+" --wrap 'echo $SLURM_ARRAY_TASK_ID >>tasks'; "+
		"echo tasks: $(sort tasks).", "tasks: 1 3.")
}
