package worldtest

import (
	"fmt"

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
	for task, want := range c.completed {
		if got := w.wantRow("tasks", task, uws.Completed); got != want {
			w.Errorf("task %s has the job %s, want the job of the release, %s", task, got, want)
		}
	}
}

// queuedScripts are a job script in Slurm's queue, and a job in place that waits for it in Consort.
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
	if attempts := w.job(c.second).Attempts; len(attempts) > 0 {
		w.Errorf("the second job has the attempts %+v, want none before the first job has run", attempts)
	}

	w.slurm.SetPartition("low", "UP")
	w.sh("consort run --attach " + c.first)
	w.wantPrinted(fmt.Sprintf("cat first.out first-%s.log", c.batchID), "input\n"+c.batchID+" in low")
	w.wantStarts(c.first, 1)

	w.asAda("job", "wait", c.second)
	w.wantPrinted("cat ~/order", "first\nsecond")
}
