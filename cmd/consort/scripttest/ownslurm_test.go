package scripttest

// jobIn returns commands that enter a new directory, and write job.slurm there.
func jobIn(dir, lines string) string {
	return "mkdir " + dir + "; cd " + dir + "; cat >job.slurm <<'END'\n#!/bin/bash\n#SBATCH --mem=100\n" + lines + "\nEND\n"
}

// slurmOpensLogs checks what the agent adds to a job script, and takes from it. Package slurm compares it with sbatch.
func slurmOpensLogs(u, ada *user) {
	u.ok(jobIn("extras", `#SBATCH --export=NONE -N2 -n1 -o logs/%x.out -e ../extras.err
		echo "$SEED ${#KEY} $PYTHONPATH ${TZ-}${PYTHONHASHSEED-}${PYTHONUNBUFFERED-}$(squeue -hj $SLURM_JOB_ID -o %l)"`)+
		"KEY=abc consort run --env SEED=42 --secret KEY --module quadrature --duration 7m job.slurm; test -s logs/job.slurm.out",
		"42 3 /", "/lib 7:00", "1 processes on 2 nodes")

	u.ok(jobIn("no-log", "#SBATCH -o /missing/log")+"! consort run job.slurm", "Slurm could not open the log /missing/log")

	ada.ok("mkfifo ~/seen; echo earlier >~/all.log")
	u.ok(jobIn("append", "#SBATCH --open-mode=append -o "+ada.home+"/all.log\necho live; cat ~/seen >&2; mv ~/all.log .; exit 3") +
		`(consort run job.slurm || echo status $?) >~/append.log 2>&1 &`)
	u.until("grep -q ^live ~/append.log")
	ada.ok("echo Error: late >~/seen")
	u.until("grep -q '^status 3' ~/append.log")
	u.ok("cat ~/append.log", "live\nError: late", "!earlier")

	u.ok(jobIn("again", `[ ! -e first ] || while :; do echo more | tee -a first; sleep 0.01; done
		echo 1 >first; sbatch -J successor job.slurm; until grep -q more first; do sleep 0.1; done`)+
		"consort run job.slurm; cat slurm-*.out", "does not track the Slurm jobs", "use --chdir", "Submitted batch job",
		`after the script ended: "first"`)
	ada.ok(`test -e "$(squeue -hn successor -o %Z)/first"; scancel -n successor`)
}

// requeueWithoutJournal kills the agent, and deletes its journal, while a requeued job waits.
func requeueWithoutJournal(u, ada *user) {
	job := u.ok(jobIn("requeue", `#SBATCH --requeue -J twice
		echo run ${SLURM_RESTART_COUNT-0} | tee -a runs; trap '' TERM; [ "$SLURM_RESTART_COUNT" ] || scontrol requeue $SLURM_JOB_ID`) +
		"consort run -q --detach job.slurm 2>/dev/null")
	u.until("consort job get " + job + " | grep -q 'Slurm has requeued'")
	ada.ok("kill -KILL " + agentPID + "; rm -r ~/.consort/*/*/state/journal")
	u.ok(connect + "login1.tycho.example")
	ada.until("grep -q 'missing in the journal' ~/.consort/*/*/agent.log")
	ada.ok("scontrol update JobId=$(squeue -hn twice -o %i) StartTime=now")
	u.ok("cd requeue; consort run --attach "+job+"; wc -l runs", "2 runs", "started the script again")
	u.ok("consort job logs "+job, "run 0\n", "run 1") // Slurm has emptied its file in between
}

func requeueAfterEnd(u, ada *user) {
	ada.ok("mkdir ~/late")
	u.ok(jobIn("late", "#SBATCH --requeue -J late -o log\necho run ${SLURM_RESTART_COUNT-0}") +
		"consort sbatch --wait --chdir tycho:" + ada.home + "/late <job.slurm")
	ada.until(`! test -e "$(squeue -t all -hn late -o %o | cut -d' ' -f1)"`)
	ada.ok("id=$(squeue -t all -hn late -o %i); scontrol requeue $id; scontrol update JobId=$id StartTime=now+2")
	ada.until("grep -q 'run 1' ~/late/log")
}
