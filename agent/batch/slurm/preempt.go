package slurm

import "consort/agent/batch"

// preemptFields are a record of squeue.
var preemptFields = []string{"JobArrayID", "State", "PreemptTime"}

// markPreempted corrects the cause of the failed jobs in a list, by the output of squeue. In a partition with a grace
// time, Slurm first sends TERM only to the steps of a job. If the job ends because of that, its state is FAILED, not
// PREEMPTED.
func markPreempted(list []batch.Status, out string) {
	isPreempted := map[string]bool{}
	for _, f := range records(out, len(preemptFields)) {
		isPreempted[f[0]] = f[1] == "FAILED" && !parseTime(f[2]).IsZero()
	}

	for i, job := range list {
		hasFailed := job.Cause == batch.Exited && job.Reason != "" // a job that has succeeded has no reason
		if hasFailed && isPreempted[job.ID] {
			list[i].Cause, list[i].Reason = batch.Preempted, "it ended during the grace period of a preemption"
		}
	}
}
