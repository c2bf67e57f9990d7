package jobs

import (
	"strings"
	"sync"
	"time"

	"consort/coordinator/state"
	"consort/shared/uws"
)

// This file finds out whether one id of Slurm stands for all that a sweep still has to do.

// slurmArray is what Slurm has of a sweep. The zero value means that one array has all its unfinished tasks.
type slurmArray struct {
	isEarly  bool       // Slurm has not accepted them all yet
	lastTask *state.Job // then one that it lacks, or nil if a row has no job
	isSplit  bool       // tasks of the same time are in another array, or have ended before their submit
}

// slurmArrays remembers the last answer, because each task of a dependent array asks the same question.
type slurmArrays struct {
	mu      sync.Mutex
	sweep   string
	changes uint64 // as in the sweep's record
	readAt  time.Time
	answer  slurmArray
}

func (a *slurmArrays) of(v *state.View, sweep *state.Sweep) (slurmArray, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sweep == sweep.Id && a.changes == sweep.ArrayChanges && time.Since(a.readAt) < lookSoon {
		return a.answer, nil
	}

	answer, err := readSlurmArray(v, sweep)
	if err != nil {
		return answer, err
	}
	a.sweep = sweep.Id
	a.changes = sweep.ArrayChanges
	a.readAt = time.Now()
	a.answer = answer
	return answer, nil
}

func readSlurmArray(v *state.View, sweep *state.Sweep) (slurmArray, error) {
	if sweep.WithoutJob() > 0 || sweep.Unsettled {
		return slurmArray{isEarly: true}, nil
	}
	rows, err := v.SweepRows(sweep.Id)
	if err != nil {
		return slurmArray{}, err
	}

	var oldestUs int64 // of the unfinished tasks
	var tasks []*state.Job
	for _, row := range rows {
		j, err := v.JobOrDeleted(row.Job)
		if err != nil { // an expired task is older than the others
			if err = ignoreNotFound(err); err != nil {
				return slurmArray{}, err
			}
			continue
		}
		tasks = append(tasks, j)
		if !uws.Phase(j.Phase).Final() && (oldestUs == 0 || j.CreatedUs < oldestUs) {
			oldestUs = j.CreatedUs
		}
	}

	// A retry of a task has a newer job. Slurm would count the failure of the older one.
	arrays := map[string]bool{}
	for _, j := range tasks {
		if j.CreatedUs < oldestUs {
			continue
		}
		id, err := slurmID(v, j)
		if err != nil {
			return slurmArray{}, err
		}
		if id == "" && !uws.Phase(j.Phase).Final() {
			return slurmArray{isEarly: true, lastTask: j}, nil
		}
		array, _, _ := strings.Cut(id, "_")
		arrays[array] = true
	}
	return slurmArray{isSplit: len(arrays) != 1}, nil
}

// slurmID returns the id under which Slurm has accepted a job, or "".
func slurmID(v *state.View, j *state.Job) (string, error) {
	if j.Epoch == 0 || !j.AttemptOpen && !uws.Phase(j.Phase).Final() {
		return "", nil
	}
	a, err := v.Attempt(j.Id, j.Epoch)
	return a.GetFacts().GetBatchId(), ignoreNotFound(err)
}
