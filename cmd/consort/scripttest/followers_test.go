package scripttest

// This file has the cases of TestSlurmKeepsQueue in which the agent's own cancel or late submit could mislead Slurm.

// failsOnce is the script of an array 1-2, whose first task needs the file fixed, and whose second waits for the file go.
const failsOnce = ` --array=1-2 --wrap 'if [ $SLURM_ARRAY_TASK_ID = 1 ]; then [ -e fixed ]
	else until [ -e go ]; do sleep 0.1; done; fi'`

func (u *user) untilQueued(name string) { u.until("squeue -h -n " + name + " | grep -q .") }

func abortsAwaitedTask(u *user) {
	in := inDir("awaited")
	array := u.ok(in + "consort sbatch --slurm-id --parsable --name awaited --array=1-6%1 --wrap 'sleep 500' 2>said")
	ofConsort := u.ok(in + "consort sbatch --parsable -J ofconsort -d afterok:awaited_3 --wrap 'touch ran' 2>said")
	plain := u.ok(in + "$REAL --parsable -d afterok:" + array + "_6 --wrap 'touch ran'")
	u.untilQueued("ofconsort")

	u.ok("consort sweep abort awaited")
	u.want(3, "consort job wait "+ofConsort)
	u.until("squeue -h -t all -j " + plain + " -o %T:%r | grep -q -e NeverSatisfied -e COMPLETED")
	u.ok(in + "scancel " + plain + "; test ! -e ran")
}

func protectsFollowerBySlurmID(u *user) {
	in := inDir("byid")
	u.ok(in + "consort sbatch -J byid --name byid --hold" + failsOnce)
	second := u.ok(in + "consort sbatch --slurm-id --parsable -d afterok:byid --wrap 'echo second >>ran' 2>said")
	third := u.ok(in + "consort sbatch --parsable -J byid3 -d afterany:" + second + " --wrap 'echo third >>ran' 2>said")
	late := u.ok(in + "touch par; consort sbatch --parsable --with par -d afterany:" + second + ",afterany:byid " +
		"--wrap 'echo late >>ran' 2>said")
	u.untilQueued("byid3")
	u.ok("scontrol release name=byid")
	u.until("consort sweep get byid -o json | jq -e '.counts.failed == 1'")

	u.ok(in + "touch fixed; consort sweep retry byid")
	u.want(3, "consort job wait "+third)
	u.ok("consort job get "+third, "afterany:"+second+" cannot be satisfied", "without --slurm-id")
	u.until("squeue -h -t PD -n byid | grep -q .")
	u.ok(in + "scontrol release $(squeue -h -t PD -n byid -o %F); touch go")
	u.want(3, "consort job wait "+late)
	u.until(in + "[ \"$(cat ran)\" = second ]")
}

func keepsHoldAfterRetry(u *user) {
	in := inDir("hold")
	u.ok(in + "consort sbatch --name hold" + failsOnce)
	u.until("consort sweep get hold -o json | jq -e '.counts.failed == 1'")
	held := u.ok(in + "consort sbatch --parsable -J holdjob -d afterany:hold --wrap 'echo held >>ran' 2>said")
	u.ok(in + "consort sbatch -J ownhold --name ownhold --hold --array=1-2 -d afterany:hold --wrap true")
	u.ok(in + "consort sbatch -J holdarray --name holdarray --array=1-2%1 -d afterany:hold --wrap 'echo $SLURM_ARRAY_TASK_ID >>ran'")
	u.untilQueued("holdjob")
	u.untilQueued("holdarray")

	u.ok(in + "scontrol hold name=holdjob; scontrol hold $(squeue -h -n holdarray -o %F)_2; touch fixed; consort sweep retry hold")
	u.until("[ -z \"$(squeue -h -n holdjob,holdarray)\" ]")
	u.ok(in + "touch go")
	u.until("squeue -hr -n holdjob,holdarray -o %r | grep -c JobHeldUser | grep -x 3")
	u.ok(in+"test ! -e ran; consort sweep get holdarray", "paused")
	u.ok("consort sweep get ownhold; consort sweep abort ownhold", "!paused")
	u.ok(in+"scontrol release $(squeue -h -n holdjob -o %i); consort job wait "+held+"; "+
		"consort sweep resume holdarray; consort sweep wait holdarray; xargs <ran", "held 1 2")
}

// endsOwnPause has a hold that the agent cannot release, because Slurm gives it to the administrator when a task fails.
func endsOwnPause(u *user) {
	in := inDir("ownpause")
	u.ok(in + "consort sbatch -J ahead --name ahead --hold" + failsOnce)
	u.ok(in + "consort sbatch -J behind --name behind --array=1-2 -d aftercorr:ahead --wrap 'touch ran$SLURM_ARRAY_TASK_ID'")
	u.untilQueued("behind")
	u.ok("consort sweep pause behind")
	u.until("squeue -hr -n behind -o %r | grep -c JobHeld | grep -x 2")
	u.ok("scontrol release name=ahead")
	u.until("consort sweep get ahead -o json | jq -e '.counts.failed == 1'")

	u.ok(in + "consort sweep resume behind; touch fixed; consort sweep retry ahead")
	u.until("squeue -h -t PD -n ahead | grep -q .")
	u.ok(in + "scontrol release $(squeue -h -t PD -n ahead -o %F); touch go")
	u.until(in + "test -e ran1 -a -e ran2")
}

// forgetsJobs makes Slurm forget ended jobs soon, so it must be the last test of its cluster.
func forgetsJobs(c *cluster, u *user) {
	c.Run("sed", "-i", "s/^MinJobAge=.*/MinJobAge=10/", c.ConfFile)
	c.Run("scontrol", "reconfigure")
	in := inDir("forget")
	const gate = "until [ -e go ]; do sleep 0.1; done"
	failed := u.ok(in + "$REAL --parsable --hold --wrap false")
	passed := u.ok(in + "$REAL --parsable --hold --wrap true")
	first := u.ok(in + "touch par; consort sbatch --parsable --wrap '" + gate + "' 2>said")
	submit := func(options, word string) string {
		return u.ok(in + "consort sbatch --parsable " + options + ",afterok:" + first + " --wrap 'echo " + word + " >>ran' 2>said")
	}
	returned := submit("-d afterok:"+failed, "returned")
	late := submit("--with par -d afterok:"+failed, "late")
	allowed := submit("--with par -d afternotok:"+failed+",afterok:"+passed, "allowed")
	partly := u.ok(in + "$REAL --parsable --hold --array=1-3 --wrap '[ $SLURM_ARRAY_TASK_ID != 2 ]'")
	u.ok(in + "consort sbatch --name partly --array=1-3 --with par -d aftercorr:" + partly + ",afterok:" + first +
		" --wrap 'echo $SLURM_ARRAY_TASK_ID >>tasks'; scontrol release " + partly)
	source := u.ok(in + "consort sbatch --slurm-id --parsable --name source --array=1-2 2>said " +
		"--wrap '[ $SLURM_ARRAY_TASK_ID = 1 ] || { " + gate + "; false; }'")
	u.ok("scontrol release " + failed + " " + passed)
	u.until("! scontrol show job " + partly)
	u.until("! scontrol show job " + failed + " && ! scontrol show job " + passed + " && ! squeue -hr -t all -o %i | grep -x " + source + "_1")

	// Task 1 gets the condition of its array, so Slurm fails it together with task 2, and Consort submits it again.
	u.ok(in + "consort sbatch --name same --array=1-2 -d aftercorr:source --wrap 'sleep 2; echo task$SLURM_ARRAY_TASK_ID >>order'")
	last := u.ok(in + "consort sbatch --parsable -J last -d afterany:same --wrap 'echo last >>order' 2>said")
	u.untilQueued("last")

	u.ok(in + "touch go")
	for _, job := range []string{returned, late} {
		u.want(3, "consort job wait "+job)
		u.ok("consort job get "+job, "Slurm's job "+failed+" did not complete", "!site-config")
	}
	u.ok(in+"consort job wait "+allowed+"; echo ran: $(cat ran).", "ran: allowed.")
	u.ok(in+"consort job wait "+last+"; echo order: $(cat order).", "order: task1 last.")
	u.ok(in+"! consort sweep wait partly; echo tasks: $(sort tasks).", "tasks: 1 3.")
}
