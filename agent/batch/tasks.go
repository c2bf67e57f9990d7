package batch

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/failpoint"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// This file has the arrays of job scripts, whose task numbers are the user's. The folder arrays/NAME of such an array
// has its index file, its script, the file orderFile, and a link to the wrapper of each task, named by its number.

// orderFile has the siteapi.ArrayOrder that Slurm obeys. So a restarted agent does not undo the owner's own scontrol.
const orderFile = "order"

// endedArrayGap is the time between two checks whether Slurm has forgotten an array, so that nobody can requeue a task.
var endedArrayGap = failpoint.Shorten(10 * time.Minute)

// Steerer is a System that can hold an array and change its limit on parallel tasks.
type Steerer interface {
	// Steer changes what differs between two orders. An array that has ended is no error.
	Steer(ctx context.Context, array string, from, to siteapi.ArrayOrder) error
}

// taskArray is such an array. Its exported fields are the content of its index file.
type taskArray struct {
	Sweep   string            `json:"sweep"`
	Members map[string]member `json:"members"` // by task

	// Only watchHandOvers uses these.
	obeyed  siteapi.ArrayOrder
	retryAt time.Time // after an error of Steer

	// The tracker's mu guards these; see removeEndedArrays.
	checkedAt time.Time         // when its tasks were last looked for
	isUnused  bool              // then none was left, and the queue has not listed the array since
	alive     map[string]Status // by task: those that the last answer of the queue had as waiting or running
}

const tasksPrefix = "consort-tasks-"

var (
	tasksPattern = lazyregexp.New(`^` + tasksPrefix + `[a-z2-7]+$`)
	tasksPath    = lazyregexp.New(`/` + arraysFolder + `/(` + tasksPrefix + `[a-z2-7]+)/` + WrapperFile + `(?: [0-9.]*)?$`)
)

func (t *Tracker) arrayFile(name, file string) string {
	return filepath.Join(t.cfg.Work, arraysFolder, name, file)
}

// loadTaskArrays reads the files that earlier runs of the agent have written.
func (t *Tracker) loadTaskArrays() {
	entries, _ := os.ReadDir(filepath.Join(t.cfg.Work, arraysFolder)) // without them, tasks are found by their ids
	for _, entry := range entries {
		if !tasksPattern.MatchString(entry.Name()) {
			continue
		}
		a := &taskArray{checkedAt: time.Now()}
		index, _ := os.ReadFile(t.arrayFile(entry.Name(), indexFile))
		order, _ := os.ReadFile(t.arrayFile(entry.Name(), orderFile))
		_ = json.Unmarshal(index, a) // after a kill while they were written, the array was never submitted
		_ = json.Unmarshal(order, &a.obeyed)
		t.handed.arrays[entry.Name()] = a
	}
}

// submitTasks writes the files of an array, and submits it. spec is that of its first task.
func (t *Tracker) submitTasks(ctx context.Context, spec Spec, h *handing) Result {
	name := tasksPrefix + strings.ToLower(rand.Text())
	a := &taskArray{Sweep: spec.JobScript.Sweep, Members: map[string]member{}, checkedAt: time.Now()}
	var tasks []int
	for _, s := range h.members {
		own := s.job.spec
		dir, _ := filepath.Rel(t.cfg.Work, own.Dir) // both are absolute
		a.Members[own.JobScript.Task] = member{own.Name, dir}
		task, _ := strconv.Atoi(own.JobScript.Task)
		tasks = append(tasks, task)
	}
	if len(a.Members) < len(tasks) {
		return Result{Err: fmt.Errorf("%w: two jobs have the same task number", ErrNoArray)}
	}
	if err := t.writeTasks(name, a, h); err != nil {
		t.forgetTasks(name)
		return Result{Err: fmt.Errorf("%w: cannot write the files of the array: %w", ErrBusy, err)}
	}
	t.mu.Lock()
	t.handed.arrays[name] = a
	t.mu.Unlock()

	slices.Sort(tasks)
	spec.Wrapper = t.arrayFile(name, WrapperFile)
	spec.JobScript.Tasks = sbatch.TaskList(tasks)
	spec.JobScript.Order = h.order
	r := t.submitAvoiding(ctx, spec, t.claim(h.members...))
	if r.Err != nil && !errors.Is(r.Err, ErrAmbiguous) {
		t.forgetTasks(name)
	}
	return r
}

func (t *Tracker) writeTasks(name string, a *taskArray, h *handing) error {
	index, _ := json.Marshal(a) // it has only texts
	script := slices.Concat([]string{"#!/bin/bash -p"}, h.members[0].job.spec.JobScript.Header, []string{
		". " + quote(t.arrayFile(name, "")) + `/"$SLURM_ARRAY_TASK_ID"`,
		`echo "consort: the files of this task are missing" >&2`,
		"exit 74\n",
	})
	if err := writeArrayFiles(t.cfg.Work, name, index, []byte(strings.Join(script, "\n")+wrapperEnd)); err != nil {
		return err
	}

	for _, s := range h.members {
		own := s.job.spec
		if err := linkOrCopy(own.Wrapper, t.arrayFile(name, own.JobScript.Task)); err != nil {
			return err
		}
	}
	return t.noteObeyed(name, a, h.order)
}

func linkOrCopy(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o600)
}

func (t *Tracker) noteObeyed(name string, a *taskArray, order siteapi.ArrayOrder) error {
	order.IsWhole = false
	a.obeyed = order
	data, _ := json.Marshal(order) // it has only numbers
	return os.WriteFile(t.arrayFile(name, orderFile), data, 0o600)
}

func (t *Tracker) forgetTasks(name string) {
	t.forgetArray(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.handed.arrays, name)
}

// nameTasks gives the tasks in the queue's answer the names of their Specs, and returns the other jobs.
func (t *Tracker) nameTasks(list []Status, byName map[string][]Status) (others []Status) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.handed.arrays {
		a.alive = map[string]Status{}
	}
	for _, s := range list {
		a := t.handed.arrays[s.Name]
		if a == nil {
			others = append(others, s)
			continue
		}
		_, task, _ := strings.Cut(s.ID, "_")
		name := cmp.Or(a.Members[task].Name, s.Name)
		byName[name] = append(byName[name], s)
		a.isUnused = false
		if s.State != Ended && s.State != Ending {
			a.alive[task] = s
		}
	}
	return others
}

// checkEarlierArrays keeps two runs of a task out of one directory. It reports whether the tasks can be submitted now,
// and refuses each one that its owner has requeued in an earlier array. The caller holds mu.
func (t *Tracker) checkEarlierArrays(ready []*submission) (maySubmit bool) {
	sweep, arrived := ready[0].job.spec.JobScript.Sweep, ready[0].arrived
	maySubmit = true
	for _, a := range t.handed.arrays {
		if a.Sweep != sweep {
			continue
		}
		if t.lastQuery.Before(arrived) {
			if t.handed.listWanted.Before(arrived) {
				t.handed.listWanted = arrived
				wake.Up(t.queryWanted)
			}
			return false
		}
		for _, s := range slices.Clone(ready) {
			task := s.job.spec.JobScript.Task
			if a.Members[task].Name == s.job.spec.Name {
				continue
			}
			if earlier := t.jobs[a.Members[task].Name]; earlier != nil && earlier.submitted && !earlier.verdict.Record.Ended {
				return false // it is being cancelled, and may still write its files
			}
			if other, isAlive := a.alive[task]; isAlive {
				err := fmt.Errorf("%w: this task is still in Slurm's queue as %s, for example after scontrol requeue; "+
					"wait for its end, or cancel it", ErrRejected, other.ID)
				t.deliverAll([]*submission{s}, Result{Err: err})
				maySubmit = false
			}
		}
		if !maySubmit {
			wake.Up(t.handOverWanted)
			return false
		}
	}
	return true
}

// cancelGather is the time in which the aborts of all tasks of a small array arrive.
const cancelGather = 300 * time.Millisecond

// gatherCancels postpones the cancel of a task, so that an aborted array is cancelled as a whole. The caller holds mu.
func (j *Job) gatherCancels() {
	t := j.tracker
	isTask := j.spec.JobScript != nil && j.spec.JobScript.Task != ""
	if isTask && time.Since(t.handed.cancelsFrom) > cancelGap {
		t.handed.cancelsFrom = time.Now().Add(cancelGather)
		time.AfterFunc(cancelGather, func() { wake.Up(t.queryWanted) })
	}
}

// steering is a change of an array in Slurm.
type steering struct {
	name, id string
	array    *taskArray
	order    siteapi.ArrayOrder
}

// steerArrays has Slurm obey the pauses and limits of sweeps. It returns when it is due again without an event.
func (t *Tracker) steerArrays(ctx context.Context) time.Duration {
	system, canSteer := t.system.(Steerer)
	if !canSteer {
		return never
	}
	pause := never
	for _, s := range t.steerings() {
		if wait := time.Until(s.array.retryAt); wait > 0 {
			pause = min(pause, wait)
			continue
		}
		err := system.Steer(ctx, s.id, s.array.obeyed, s.order)
		if err == nil {
			err = t.noteObeyed(s.name, s.array, s.order)
		}
		if err != nil && ctx.Err() == nil {
			t.cfg.Logger.Warn("cannot pause, resume or limit an array; trying again", "batch", s.id, "error", err)
			s.array.retryAt = time.Now().Add(t.cfg.QueryGap)
			pause = min(pause, t.cfg.QueryGap)
		}
	}
	return pause
}

func (t *Tracker) steerings() (all []steering) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, a := range t.handed.arrays {
		order, exists := t.handed.orders[a.Sweep]
		order.IsWhole = false
		if !exists || order == a.obeyed {
			continue
		}
		if id := t.idOfArray(a); id != "" {
			all = append(all, steering{name, id, a, order})
		}
	}
	return all
}

// idOfArray returns the id of an array that has not ended, or "" if none is certain. The caller holds mu.
func (t *Tracker) idOfArray(a *taskArray) string {
	for _, m := range a.Members {
		j := t.jobs[m.Name]
		if j == nil || j.ref.ID == "" || j.verdict.Record.Ended || j.evidence.cancelled {
			continue
		}
		if j.evidence.status.State != "" || !j.acceptedAt.IsZero() && j.isNew() {
			id, _, _ := strings.Cut(j.ref.ID, "_")
			return id
		}
	}
	return ""
}

// removeEndedArrays removes the folders that no task can need any more. It returns when it is due again.
func (t *Tracker) removeEndedArrays() time.Duration {
	t.mu.Lock()
	arrays := maps.Clone(t.handed.arrays)
	t.mu.Unlock()

	pause := never
	for name, a := range arrays {
		t.mu.Lock()
		isForgotten := a.isUnused && t.lastQuery.After(a.checkedAt)
		left := endedArrayGap - time.Since(a.checkedAt)
		t.mu.Unlock()
		if isForgotten {
			t.forgetTasks(name)
			continue
		}
		if left <= 0 {
			t.checkUse(a)
			left = endedArrayGap
		}
		pause = min(pause, left)
	}
	return pause
}

// checkUse asks for a query of the queue if no task of an array is left.
func (t *Tracker) checkUse(a *taskArray) {
	isUnused := !slices.ContainsFunc(slices.Collect(maps.Values(a.Members)), t.exists)
	t.mu.Lock()
	defer t.mu.Unlock()
	a.checkedAt = time.Now()
	a.isUnused = isUnused
	if isUnused {
		t.handed.listWanted = a.checkedAt
		wake.Up(t.queryWanted)
	}
}
