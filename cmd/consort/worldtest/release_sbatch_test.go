package worldtest

import (
	"fmt"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file has the cases of "consort sbatch" at the personal site.

// failedArray has run in place, and one of its tasks has failed. A retry needs the client's notes of what it has signed,
// and the agent's store of one-time numbers.
type failedArray struct {
	completed map[string]string // the jobs, by task
}

const submitArray = "consort sbatch --wait --name tasks --chdir desk:~/survey --with band.par tasks.sh"

func (c *failedArray) store(w *scriptWork) []string {
	w.sh("mkdir ~/survey; echo r >band.par; ! " + submitArray)
	c.completed = map[string]string{
		"1": w.wantRow("tasks", "1", uws.Completed),
		"3": w.wantRow("tasks", "3", uws.Completed),
	}
	return []string{w.wantRow("tasks", "2", uws.Error)}
}

func (c *failedArray) resume(w *scriptWork) {
	const runs = "sort ~/survey/runs | xargs"

	w.Log(w.sh("! consort sweep retry tasks --wait 2>&1")) // the task fails again
	w.wantPrinted(runs, "1r 2r 2r 3r")

	w.sh("touch ~/survey/mended; " + submitArray)
	w.wantPrinted(runs, "1r 2r 2r 2r 3r")
	w.wantRow("tasks", "2", uws.Completed)
	w.wantKeptRows("tasks", c.completed)
}

// queuedScripts are a job script in Slurm's queue, and a job in place that waits for it.
type queuedScripts struct {
	first, second string
	batchID       string // of the first one
}

func (c *queuedScripts) store(w *scriptWork) []string {
	w.slurm.SetPartition("low", "DOWN")
	c.first = w.sh("echo input >input.dat; consort sbatch --parsable --site desk first.sh")
	eventually(w, "the job script is in Slurm's queue", func() error { return w.checkJob(c.first, `"batchId":`) })
	c.batchID = w.batchID(c.first)

	c.second = w.sh("consort run -q --detach --after " + c.first + " --chdir desk:~ second.sh")
	w.wantPhase(c.second, uws.Queued)
	return nil
}

func (c *queuedScripts) resume(w *scriptWork) {
	if phase := w.job(c.second).Phase; phase != string(uws.Queued) {
		w.Errorf("the second job is %s, want it to wait until the first job has run", phase)
	}

	w.slurm.SetPartition("low", "UP")
	w.sh("consort run --attach " + c.first)
	w.wantPrinted(fmt.Sprintf("cat first.out first-%s.log", c.batchID), "input\n"+c.batchID+" in low")
	w.wantStarts(c.first, 1)

	w.asAda("job", "wait", c.second)
	w.wantPrinted("cat ~/order", "first\nsecond")
}

// shellEnvironment is two failed arrays. The environments of the shells that submitted them wait in private files.
type shellEnvironment struct{}

const countShells = "grep -rlE 'Vega|Mira' ~/.consort/*/*/state/shells | wc -l"

func (shellEnvironment) store(w *scriptWork) []string {
	w.sh("STAR=Vega consort sbatch --name stars --array=1-2 stars.sh")
	w.sh("STAR=Mira consort sbatch --name dropped --array=3 stars.sh")
	w.wantRow("stars", "1", uws.Completed)
	w.wantRow("dropped", "3", uws.Error)
	w.wantPrinted(countShells, "2")
	return []string{w.wantRow("stars", "2", uws.Error)}
}

func (shellEnvironment) resume(w *scriptWork) {
	w.sh("touch mended; STAR=Deneb consort sweep retry stars --wait")
	w.wantPrinted("sort seen | xargs", "1Vega 2Vega 2Vega 3Mira")

	w.sh("consort sweep rm dropped") // only the client's note says which file belongs to this array
	w.waitPrinted(countShells, "0")
}

// slurmChain is a whole array in Slurm with a completed, a running and a waiting task. Another job waits for the array in
// Slurm's queue.
type slurmChain struct {
	array, follower string // Slurm's ids
	tasks           map[string]string
}

func (c *slurmChain) store(w *scriptWork) []string {
	c.array = w.sh("consort sbatch --slurm-id --parsable --name chain --array=1-3%1 task.sh")
	c.follower = w.sh("consort sbatch --slurm-id --parsable --label stack -d afterok:chain stack.sh")
	c.tasks = map[string]string{
		"1": w.wantRow("chain", "1", uws.Completed),
		"2": w.wantRow("chain", "2", uws.Executing),
		"3": w.wantRow("chain", "3", uws.Queued),
	}
	w.wantPrinted("squeue -h -j "+c.follower+" -o %T", "PENDING")
	return []string{c.tasks["1"]}
}

func (c *slurmChain) resume(w *scriptWork) {
	w.open("chain")
	w.wantKeptRows("chain", c.tasks)

	var followers []userapi.Summary
	w.decode("consort job ls --label stack -o json", &followers)
	if len(followers) != 1 {
		w.Fatalf("the jobs that wait for the array are %+v, want one", followers)
	}
	w.asAda("job", "wait", followers[0].ID)

	// Other ids would show that something has left Slurm's queue.
	w.wantPrinted("xargs <order", fmt.Sprintf("%[1]s_1 %[1]s_2 %[1]s_3 %[2]s", c.array, c.follower))
}

// withdrawnJob has left Slurm's queue, because the array for which it waits was retried.
type withdrawnJob struct{}

func (withdrawnJob) store(w *scriptWork) []string {
	w.sh("consort sbatch --name retried --array=1-2 task.sh")
	w.wantRow("retried", "1", uws.Error)
	slurmID := w.sh("consort sbatch --slurm-id --parsable --mem=100M -d afterany:retried --wrap 'echo follower >>ran'")

	w.sh("touch mended; consort sweep retry retried")
	w.waitPrinted("squeue -h -t all -j "+slurmID+" -o %T", "CANCELLED")
	w.wantRow("retried", "1", uws.Completed)
	return nil
}

func (withdrawnJob) resume(w *scriptWork) {
	w.wantPrinted("touch ran; cat ran", "")
	w.open("retried")
	w.waitPrinted("cat ran", "follower")
}
