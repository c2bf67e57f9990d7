package state

import (
	"consort/coordinator/command"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// A job script that runs in place at its owner's Slurm can run nowhere else, so Slurm keeps the queue:
//
//   - A job with ForSlurm is leased at once, without a slot.
//   - All rows of a sweep with SlurmArray are such jobs. The site submits them as one array, and has Slurm obey the
//     sweep's pause and its limit on parallel rows.
//   - Job.LeftToSlurm has the dependencies for which Slurm waits in place of the coordinators.
//
// If Slurm refuses one of these things, the site returns the lease, and the job waits here like any other. The site also
// returns a job that Slurm has given up because of a dependency, so that a retry can continue its chain.

// leaveSlurm makes the rows of a sweep wait here from now on. The caller saves the sweep.
func (s *Sweep) leaveSlurm(why string) {
	if s.SlurmArray {
		s.outdateArray()
		s.SlurmArray = false
		s.NoSlurmArray = usertext.Clip(why, maxReason)
	}
}

// outdateArray is called when the array in Slurm ceases to stand for all rows, for example because rows get new jobs.
func (s *Sweep) outdateArray() {
	if s.SlurmArray {
		s.ArrayChanges++
	}
}

// isMissingInArray reports whether a task has left the queue without Slurm's knowledge. Slurm would then take the other
// tasks for the whole array.
func (t *tx) isMissingInArray(before, after *Job) bool {
	if before == nil || before.Epoch == 0 || phase(before) != uws.Queued {
		return false
	}
	if !isFinal(after) || HasCompleted(after) {
		return phase(after) == uws.Held
	}
	a := new(Attempt)
	return t.get(keyAttempt(after.Id, after.Epoch), a) && a.Facts.GetBatchId() == ""
}

// followSweep gives a row that joins the queue the present ForSlurm of its sweep. A row whose dependencies are left to
// Slurm keeps ForSlurm, because nothing else would make it wait.
func (t *tx) followSweep(j *Job) {
	if j.Sweep == "" || !j.ForSlurm || j.LeftToSlurm != nil {
		return
	}
	s := t.sweep(j.Sweep)
	j.ForSlurm = s.GetSlurmArray()
	if j.ForSlurm && j.Epoch > 0 && !j.Waiting && phase(j) == uws.Queued { // the task will be in another array
		s.outdateArray()
		t.saveSweep(s)
	}
}

// takeFromSlurm is called for a job whose lease is returned. The caller saves the job.
func (t *tx) takeFromSlurm(j *Job, c *command.ReturnLease) {
	t.keepHold(j, c.WasHeld)
	if s := t.sweep(j.Sweep); c.ArrayRefused && s.GetSlurmArray() {
		s.leaveSlurm(c.Reason)
		s.limit(nil)
		t.saveSweep(s)
	}

	if j.LeftToSlurm != nil && phase(j) == uws.Queued {
		spec := t.spec(j.Id)
		j.LeftToSlurm = nil
		j.Waiting = true
		j.Awaits = awaitedSources(spec.Inputs, spec.After)
	}
	t.followSweep(j)
}

// keepHold keeps a job that a person has held in Slurm from running after its return. A held task pauses its sweep,
// because a hold of its own would split the array, and would take a place under the sweep's limit. Other rows
// are returned only for the sweep's own pause or limit, and must not undo a resume.
func (t *tx) keepHold(j *Job, wasHeld bool) {
	if j.Sweep == "" {
		j.HeldInSlurm = wasHeld
		return
	}
	if s := t.sweep(j.Sweep); wasHeld && j.ForSlurm && s.IsVisible() && !s.Aborting && phase(j) == uws.Queued {
		s.Paused = true
		s.limit(nil)
		t.saveSweep(s)
	}
}

// restoreOrderOfRows takes the saved job of a refused array out of its row, if the sweep has a limit. The tasks come back
// in any order, but under a limit they must start in the order of their rows.
func (t *tx) restoreOrderOfRows(j *Job) {
	s, r := t.sweep(j.Sweep), t.row(j.Sweep, j.RowIndex)
	if s.IsVisible() && s.Parallel > 0 && r.Job == j.Id && j.AwaitsStart() {
		t.resetRow(s, r)
		t.saveSweep(s)
	}
}

// changesArray reports whether the site of a Slurm array must hear of a change of its sweep.
func changesArray(before, after *Sweep) bool {
	if !before.GetSlurmArray() && !after.SlurmArray {
		return before != nil && before.NoSlurmArray != "" && !hasSameLimits(before, after)
	}
	unfinished := func(s *Sweep) uint32 { return s.WithoutJob() + s.Counts.GetQueued() + s.Counts.GetRunning() }
	mayCompleteArray := before != nil && unfinished(after) < unfinished(before) &&
		after.Counts.GetRunning() == before.Counts.GetRunning()
	return mayCompleteArray || !hasSameLimits(before, after) || before.GetArrayChanges() != after.ArrayChanges
}

func hasSameLimits(a, b *Sweep) bool {
	return a.GetPaused() == b.GetPaused() && a.GetParallel() == b.GetParallel()
}

// RowsAtSites returns how many queued rows of a sweep have a lease, and whether no other row waits.
func (v *View) RowsAtSites(s *Sweep) (leased int, isWhole bool) {
	leased = len(v.store.queuedAtSites(s.Id))
	return leased, s.WithoutJob() == 0 && leased == int(s.Counts.GetQueued())
}
