package batch

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/sbatch"
)

// This file remembers the Slurm ids of the job scripts that were withdrawn to run later. A dependency on such an id would
// get the agent's cancel for its answer, also if it is submitted much later.

// withdrawnTime is how long such an id is remembered. Slurm uses its ids again.
const withdrawnTime = 30 * 24 * time.Hour

func (t *Tracker) withdrawnFile() string {
	return filepath.Join(t.cfg.Work, arraysFolder, "withdrawn.json")
}

func (t *Tracker) loadWithdrawn() {
	data, _ := os.ReadFile(t.withdrawnFile()) // most sites have none
	_ = json.Unmarshal(data, &t.handed.withdrawn)
}

// noteWithdrawn stores ids, and the ids of their arrays.
func (t *Tracker) noteWithdrawn(ids []string) {
	t.mu.Lock()
	known := t.handed.withdrawn
	before := len(known)
	for _, id := range ids {
		array, _, _ := strings.Cut(id, "_")
		known[id] = time.Now()
		known[array] = time.Now()
	}
	if len(known) == before {
		t.mu.Unlock()
		return
	}
	maps.DeleteFunc(known, func(_ string, at time.Time) bool { return time.Since(at) > withdrawnTime })
	data, _ := json.Marshal(known) // it has only texts and times
	t.mu.Unlock()

	file := t.withdrawnFile()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), atomicfile.Write(file, data, 0o600)); err != nil {
		t.cfg.Logger.Warn("cannot store the Slurm ids of jobs that were taken out of the queue", "error", err)
	}
}

// namesWithdrawn returns an error if the own dependency of a script has such an id. The caller holds mu.
func (t *Tracker) namesWithdrawn(s *JobScript) *DependencyError {
	if len(t.handed.withdrawn) == 0 {
		return nil
	}
	for _, c := range sbatch.Conditions(s.Dependency) {
		if time.Since(t.handed.withdrawn[c.ID]) < withdrawnTime {
			return &DependencyError{Condition: c.String(), Why: "Consort had to take that job out of Slurm's queue, and " +
				"submits it under a new id; name the job by the id that consort sbatch prints without --slurm-id"}
		}
	}
	return nil
}

// checkOwnDependency is namesWithdrawn before a submit.
func (j *Job) checkOwnDependency() error {
	if j.spec.JobScript == nil {
		return nil
	}
	j.tracker.mu.Lock()
	defer j.tracker.mu.Unlock()
	if failed := j.tracker.namesWithdrawn(j.spec.JobScript); failed != nil {
		return fmt.Errorf("%w: %w", ErrRejected, failed)
	}
	return nil
}
