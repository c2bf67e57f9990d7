package slurm

import (
	"cmp"
	"strconv"
	"strings"

	"consort/agent/batch"
	"consort/shared/sbatch"
	"consort/shared/setting"
)

// This file reads who waits for whom. Under sbatch, a job whose dependency has failed stays in the queue, and so the jobs
// behind it never start. The agent may cancel such a job only when its cancel would start none of them.

// waitFields are a record of squeue. The spare fields make six.
var waitFields = []string{"JobArrayID", "State", "Name", "PriorityLong", "Dependency", "State"}

// waiter is a line of squeue for a job that waits.
type waiter struct {
	ids        []string
	name       string
	isHeld     bool // Slurm replaces the reason of a held job when one of its dependencies fails
	hasChoice  bool // one of its conditions is enough
	conditions []sbatch.Condition
}

func readWaiters(out string) (all []waiter) {
	for _, f := range records(out, len(waitFields)) {
		leader, _ := leaderID(f[0])
		if ids := idsOfLine(leader); ids != nil && f[1] == "PENDING" {
			all = append(all, waiter{
				ids: ids, name: f[2], isHeld: f[3] == "0", hasChoice: strings.Contains(f[4], "?"),
				conditions: sbatch.Conditions(f[4]),
			})
		}
	}
	return all
}

// needsSuccess reports whether the cancel of its target certainly fails a condition. The cancel of a waiting task can leave
// no record, and then satisfies even afterok.
func needsSuccess(c sbatch.Condition) bool {
	return (c.Kind == setting.AfterOK || c.Kind == setting.AfterSameRow) && !strings.Contains(c.ID, "_")
}

func arrayOf(id string) string {
	array, _, _ := strings.Cut(id, "_")
	return array
}

// markWaits corrects WaitsInVain in a list, and sets IsAwaited, by the output of squeue.
func markWaits(list []batch.Status, out string) {
	byID := map[string]waiter{}
	isNamed := map[string]bool{}         // by the ids of jobs, tasks and arrays
	wouldStart := map[string]string{}    // likewise: a job whose condition its cancel would satisfy
	lastSingleton := map[string]string{} // by name
	for _, w := range readWaiters(out) {
		for _, id := range w.ids {
			byID[id] = w
		}
		own := w.ids[0]
		for _, c := range w.conditions {
			isNamed[c.ID] = true
			if !needsSuccess(c) {
				wouldStart[c.ID] = own
			}
			if c.Kind == "singleton" && numberOf(own) > numberOf(lastSingleton[w.name]) {
				lastSingleton[w.name] = own
			}
		}
	}

	isVain := findVainWaits(list, byID)
	for i, job := range list {
		w, isWaiting := byID[job.ID]
		if !isWaiting {
			continue
		}
		singleton := lastSingleton[w.name]
		if numberOf(singleton) <= numberOf(job.ID) {
			singleton = ""
		}
		other := cmp.Or(wouldStart[job.ID], wouldStart[arrayOf(job.ID)], singleton)

		list[i].IsAwaited = singleton != "" || isNamed[job.ID]
		list[i].WaitsInVain = isVain[job.ID] && other == ""
		switch {
		case job.WaitsInVain && w.isHeld:
			list[i].State = batch.Held
		case isVain[job.ID] && other != "":
			list[i].Reason = "it can never start, and ends when Slurm's job " + arrayOf(other) + ", which waits for it, " +
				"is cancelled (" + neverSatisfied + ")"
		}
	}
}

func numberOf(id string) int {
	number, _ := strconv.Atoi(arrayOf(id)) // 0 for no id
	return number
}

// findVainWaits returns the ids of the jobs that can never start, unless they are held: those with a failed dependency, and
// those that wait for the end of such a job of the agent.
func findVainWaits(list []batch.Status, waiters map[string]waiter) map[string]bool {
	isVain := map[string]bool{}
	neverEnds := map[string]bool{} // also has the arrays of these jobs
	awaitsInVain := func(w waiter) bool {
		for _, c := range w.conditions {
			if neverEnds[c.ID] && !needsSuccess(c) {
				return !w.hasChoice
			}
		}
		return false
	}

	for hasGrown := true; hasGrown; {
		hasGrown = false
		for _, job := range list {
			w := waiters[job.ID]
			if isVain[job.ID] || w.isHeld || !job.WaitsInVain && !awaitsInVain(w) {
				continue
			}
			isVain[job.ID] = true
			hasGrown = true
			if strings.HasPrefix(job.Name, "consort-") {
				neverEnds[job.ID] = true
				neverEnds[arrayOf(job.ID)] = true
			}
		}
	}
	return isVain
}
