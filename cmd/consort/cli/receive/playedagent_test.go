package receive_test

import (
	"maps"
	"path"
	"slices"
	"time"

	"consort/shared/script"
	"consort/shared/userapi"
)

// This file plays the scripts and the agent for TestNoContentIsLost.

// playedJob is a job that has ended, and whose files the server has.
type playedJob struct {
	userapi.Job
	version   *playedVersion
	previous  *playedJob      // of the same task
	left      tree            // the working directory at the end
	results   tree            // what the agent has collected
	isWritten map[string]bool // the other results were only passed on
}

// play runs a single job or a row, or the task of an array if task is not empty.
func (h *scenario) play(v *playedVersion, task string) *playedJob {
	j := &playedJob{version: v, left: maps.Clone(v.received), isWritten: map[string]bool{}}
	j.ID = h.unique("j")
	j.Row = task
	j.Created = time.Unix(int64(h.numbers), 0)
	j.DefinitionVersion = v.name
	j.Phase = pick(h, "COMPLETED", "COMPLETED", "ERROR", "ABORTED")
	if task == "" {
		h.playScript(j)
	} else {
		h.playTask(j)
	}

	removed := j.collect()
	var stored []string
	for _, f := range v.folder {
		stored = append(stored, f.Path)
	}
	bitmap := script.NewIndex("", stored).Subset(removed)
	j.Attempts = []userapi.Attempt{{CollectsAll: true, Staged: time.Now(), Removed: bitmap}}
	h.logf("  %s %s is %s, returns %v, wrote %v, removed %v",
		j.ID, task, j.Phase, j.results, slices.Sorted(maps.Keys(j.isWritten)), removed)
	return j
}

func (h *scenario) playScript(j *playedJob) {
	for range h.IntN(6) {
		p := pick(h, pick(h, allPaths...), pick(h, allPaths...), pick(h, allPaths...), journalFile)
		if h.IntN(4) == 0 {
			j.remove(p)
		} else {
			h.write(j, p)
		}
	}
}

func (h *scenario) playTask(j *playedJob) {
	for _, p := range []string{"log" + j.Row, zarrStore + "/" + j.Row} {
		if h.IntN(4) > 0 {
			h.write(j, p)
		}
	}
	switch h.IntN(6) {
	case 0:
		h.write(j, pick(h, "a.txt", zarrStore+"/0", zarrStore+"/3"))
	case 1, 2:
		j.remove(pick(h, "b.txt", zarrStore+"/0", zarrStore+"/3"))
	}
}

// write sometimes writes the content that the file has already.
func (h *scenario) write(j *playedJob, p string) {
	if j.left.blocks(p) {
		return
	}
	if j.left[p] == "" || h.IntN(4) > 0 {
		j.left[p] = h.content("result", p)
	}
	j.isWritten[p] = true

	for _, needed := range neededBy(p) {
		if j.left[needed] == "" {
			j.left[needed] = h.metadata("result", needed)
			j.isWritten[needed] = true
		}
	}
	if p == database && h.IntN(2) == 0 { // the script closes it
		j.remove(journalFile)
	}
}

// remove also removes what makes no sense without a file.
func (j *playedJob) remove(removed string) {
	for p := range j.left {
		if p == removed || slices.Contains(neededBy(p), removed) {
			delete(j.left, p)
			delete(j.isWritten, p)
		}
	}
}

// collect sets the results, in which a changed dataset or database is complete. It returns the removed paths.
func (j *playedJob) collect() (removed []string) {
	isChanged := map[string]bool{}
	for p := range j.isWritten {
		isChanged[j.left.unitOf(p)] = true
	}
	for p := range j.version.received {
		unit := j.left.unitOf(p)
		if j.left[p] == "" {
			isChanged[unit] = unit != p || isChanged[unit]
			removed = append(removed, p)
		}
	}

	j.results = tree{}
	for p, content := range j.left {
		if isChanged[j.left.unitOf(p)] {
			j.results[p] = content
		}
	}
	slices.Sort(removed)
	return removed
}

// modified returns the time of a result at the site.
func (j *playedJob) modified(p string) time.Time {
	if j.isWritten[p] {
		return j.Attempts[0].Staged
	}
	return j.Attempts[0].Staged.Add(-time.Minute)
}

func (j *playedJob) hasFailed() bool { return j.Phase != "COMPLETED" }

func (j *playedJob) hasRemoved(p string) bool { return j.version.received[p] != "" && j.left[p] == "" }

// neededBy returns the files that a program creates together with a file of a dataset or a database.
func neededBy(p string) []string {
	switch {
	case path.Dir(p) == zarrStore:
		return []string{zarrStore + "/.zarray"}
	case path.Dir(p) == casaTable:
		return []string{casaTable + "/table.dat", casaTable + "/table.info"}
	case p == journalFile:
		return []string{database}
	}
	return nil
}
