package receive_test

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// This file is the model of TestNoContentIsLost: what a delivery may leave in the project.

// ledger is what the model remembers about contents.
type ledger struct {
	owed           map[string]string // where each content was seen
	replacedByUser map[string]bool
	replacedByJob  map[string]bool // a completed job has received and replaced it
	produced       map[string]bool // a job has written it
	returned       map[string]bool // a job has written it or passed it on
	edits          disk            // what the user has last written to each path
	databases      map[[2]string]bool
}

func newLedger() ledger {
	return ledger{
		owed: map[string]string{}, replacedByUser: map[string]bool{}, replacedByJob: map[string]bool{},
		produced: map[string]bool{}, returned: map[string]bool{}, edits: disk{}, databases: map[[2]string]bool{},
	}
}

func (l *ledger) mayBeLost(content string) bool {
	return l.replacedByUser[content] || l.replacedByJob[content] && l.produced[content]
}

func (h *scenario) checkContents() {
	exists := map[string]bool{}
	for p, f := range h.look() {
		exists[f.content] = true
		h.owed[f.content] = p
	}
	for content, p := range h.owed {
		if !exists[content] && !h.mayBeLost(content) {
			h.Errorf("the only copy of %q is lost; it was in %s", content, p)
		}
	}
}

// begin notes what a delivery may do, even if it is killed.
func (h *scenario) begin(r *playedRun, dir string) {
	h.logf("%s is delivered to %q", r.newest.name, dir)
	for _, j := range r.jobs {
		for p, content := range j.results {
			h.returned[content] = true
			h.produced[content] = h.produced[content] || j.isWritten[p]
		}
		for p, content := range j.version.received {
			isReplaced := j.left[p] != content && (j.left[p] != "" || j.left.unitOf(p) != p)
			if isReplaced && !j.hasFailed() && dir == "" {
				h.replacedByJob[content] = true
			}
		}
	}
}

func (h *scenario) end(r *playedRun, dir string, err error) {
	if err != nil {
		h.Errorf("the delivery of %s fails: %v", r.newest.name, err)
	}
	if dir != r.dir {
		return
	}
	for _, j := range r.jobs {
		for p := range j.isWritten {
			h.owed[j.results[p]] = "the output " + p + " of " + j.ID
		}
	}
	if r.last == nil {
		h.delivered = append(h.delivered, r)
	}
	r.last = h.look().tree()
	r.isFinished = true
	r.wasKilled = false
}

// noteChanges adds to disturbed what has changed since the last delivery or submission.
func (r *playedRun) noteChanges(now tree) {
	for _, p := range pathsOf(r.last, now) {
		if r.last != nil && r.last[p] != now[p] {
			r.disturbed[p] = true
		}
	}
}

// noteResubmission accepts the changes that the new version has received.
func (r *playedRun) noteResubmission() {
	now := r.newest.atStart.tree()
	r.noteChanges(now)
	r.last = now
	if r.dir == "" {
		clear(r.disturbed)
	}
}

// comparison checks one delivery.
type comparison struct {
	*scenario
	run          *playedRun
	into         string
	isSupplement bool // the directory of a row has got this job before
	before       disk

	editedMeanwhile map[string]bool // during the download

	old, now tree                // the directory into, before and after the delivery
	allowed  map[string][]string // by the paths in into; all other paths must stay as they are
	isFree   map[string]bool     // directories about which the model says nothing
}

func (h *scenario) newComparison(r *playedRun, dir string) *comparison {
	job, _ := jobOfRow(filepath.Join(h.dir, dir))
	return &comparison{
		scenario: h, run: r, into: dir, isSupplement: job == r.jobs[0].ID, before: h.look(),
		allowed: map[string][]string{}, isFree: map[string]bool{}, editedMeanwhile: map[string]bool{},
	}
}

func (c *comparison) allow(p string, contents ...string) {
	c.allowed[p] = append(c.allowed[p], contents...)
}

func (c *comparison) check(said told) {
	before, after := c.before.tree(), c.look().tree()
	c.old, c.now = before.below(c.into), after.below(c.into)
	isRepetition := c.run.isFinished && c.into == c.run.dir && maps.Equal(before, c.run.last)
	if c.into == c.run.dir {
		c.run.noteChanges(before)
	}
	if isRepetition {
		c.happened["repetition"]++
	} else {
		c.expect(said)
	}

	for _, p := range pathsOf(before, after) {
		isInside := c.into == "" || strings.HasPrefix(p, c.into+"/")
		if !isBackup(p) && before[p] != after[p] && (isRepetition || !isInside) {
			c.Errorf("%s has changed from %q to %q, want no change (repetition: %v)", p, before[p], after[p], isRepetition)
		}
	}
	if !isRepetition {
		c.compare()
	}
	c.checkDatabases(before, after)
}

func (c *comparison) compare() {
	paths := slices.AppendSeq(pathsOf(c.old, c.now), maps.Keys(c.allowed))
	slices.Sort(paths)
	for _, p := range slices.Compact(paths) {
		want, isDecided := c.allowed[p]
		if !isDecided {
			want = []string{c.old[p]}
		}
		isBeside := !isDecided && c.old[p] == "" && c.isDisplaced(c.now[p])
		if !isBackup(p) && !c.isFree[path.Dir(p)] && !isBeside && !slices.Contains(want, c.now[p]) {
			c.Errorf("%s with %q passes for a result of %s, want one of %q", path.Join(c.into, p), c.now[p], c.run.newest.name, want)
		}
	}
}

// isDisplaced reports whether a content belongs to a unit of which some output does not have its own path, or has lost
// a contest. The loser can have the content of a protected file, which then keeps the path.
func (c *comparison) isDisplaced(content string) bool {
	for _, j := range c.run.jobs {
		for p, result := range j.results {
			isElsewhere := func(other string) bool {
				return j.results.unitOf(other) == j.results.unitOf(p) && c.now[other] != j.results[other]
			}
			hasWon := func(rival *playedJob) bool {
				return rival.Created.After(j.Created) && rival.isWritten[p] && rival.results[p] != result
			}
			hasLost := j.isWritten[p] && slices.ContainsFunc(c.run.jobs, hasWon)
			if result == content && (hasLost || slices.ContainsFunc(append(j.results.paths(), journalFile), isElsewhere)) {
				return true
			}
		}
	}
	return false
}

// expect fills allowed.
func (c *comparison) expect(said told) {
	writers := map[string][]*playedJob{} // by unit
	for _, j := range c.run.jobs {
		for _, p := range j.results.paths() {
			if unit := j.results.unitOf(p); !slices.Contains(writers[unit], j) {
				writers[unit] = append(writers[unit], j)
			}
		}
	}
	for unit, jobs := range writers {
		switch {
		case unit == database:
			c.expectDatabase(jobs[0])
		case !jobs[0].results.isDataset(unit):
			c.expectFile(unit, jobs)
		case len(c.old.below(unit)) > 0 && !c.old.isDataset(unit):
			c.isFree[unit] = true
			for _, p := range pathsOf(c.old.below(unit), c.now.below(unit), jobs[0].version.received.below(unit)) {
				c.run.disturbed[path.Join(c.into, unit, p)] = true
			}
		case c.run.isArray && (c.keepsChangedStore(said) || c.lacksWholeStore(jobs, said)):
		case c.run.isArray:
			c.expectStore(jobs, said)
		default:
			c.expectDataset(unit, jobs[0])
		}
	}

	for p, content := range c.old {
		_, isDecided := c.allowed[p]
		hasRemoved := func(j *playedJob) bool { return j.hasRemoved(p) && j.version.received[p] == content }
		switch {
		case isDecided, isBackup(p):
		case c.run.isRow && !c.isSupplement:
			c.allow(p, "")
			if c.editedMeanwhile[path.Join(c.into, p)] {
				c.allow(p, content)
			}
		case c.into == "" && slices.ContainsFunc(c.run.jobs, hasRemoved):
			c.allow(p, content, "")
			if c.now[p] == "" {
				c.happened["removal"]++
			}
		}
	}
	c.checkReport(said, writers)
}

// checkReport wants the contested paths, and the files of earlier jobs in an ordinary directory with outputs.
func (c *comparison) checkReport(said told, writers map[string][]*playedJob) {
	written := tree{}
	for _, j := range c.run.jobs {
		for p := range j.isWritten {
			if written[p] != "" && written[p] != j.results[p] && c.run.last == nil {
				c.happened["contest"]++
				if !slices.Contains(said.contested, p) {
					c.Errorf("the contested paths are %v, want %s among them", said.contested, p)
				}
			}
			written[p] = j.results[p]
		}
	}

	for p := range c.old.below("out") {
		p = "out/" + p
		isUnseen := writers[p] == nil && (c.into != "" || c.run.newest.received[p] == "")
		isNamed := slices.Contains(said.named, filepath.Join(c.dir, c.into, p))
		isOfJob := c.produced[c.old[p]] && slices.Contains(allPaths, p) // neither the user's file, nor a renamed output
		if isUnseen && isOfJob && !isNamed && c.now[p] != "" && len(written.below("out")) > 0 && !c.run.isFinished {
			c.Errorf("%s passes for a result of %s, want a warning", p, c.run.newest.name)
		}
	}
}

// isUntouched reports whether a path is free, or is as it was at the start of a job or as the task's failed job left it.
func (c *comparison) isUntouched(p string, j *playedJob) bool {
	full := path.Join(c.into, p)
	f, exists := c.before[full]
	isOfFailed := j.previous != nil && j.previous.results[p] == f.content && !c.run.isFinished && p == "log"+j.Row
	isRepeated := j.version != c.run.newest && c.run.last != nil && c.into == c.run.dir // a change since then stays
	return !exists || isOfFailed || f == j.version.atStart[full] && !c.run.disturbed[full] && !isRepeated
}

func (c *comparison) expectFile(p string, jobs []*playedJob) {
	full := path.Join(c.into, p)
	f, exists := c.before[full]
	info, err := os.Stat(filepath.Join(c.dir, full))
	isBlocked := c.old.blocks(p) && c.now.blocks(p) // the job may have removed what was in the way
	isProtected := f.isReadOnly || isBlocked || err == nil && info.IsDir()
	isEdited := exists && f == c.edits[full] && f != c.run.newest.atStart[full]

	// The first delivery of a row may replace anything. Another job's file may count as an edit.
	mustStay := (isProtected || isEdited) && (!c.run.isRow || c.isSupplement)
	for _, j := range jobs {
		if !mustStay {
			c.allow(p, j.results[p])
		}
		if isProtected || !c.isUntouched(p, j) || c.isSupplement && exists {
			c.allow(p, f.content)
		}
	}
	if mustStay {
		c.allow(p, f.content)
	}
}

// isChangedInRow reports whether a row has got these files before, and one of them is not the job's version now.
func (c *comparison) isChangedInRow(paths []string, j *playedJob) bool {
	return c.isSupplement && slices.ContainsFunc(paths, func(p string) bool { return c.old[p] != "" && c.old[p] != j.results[p] })
}

// expectWhole wants one of two versions for all paths: the old one if that may stay and has stayed, or the new one.
func (c *comparison) expectWhole(paths []string, version tree, mayStay bool) {
	if mayStay && !slices.ContainsFunc(paths, func(p string) bool { return c.old[p] != c.now[p] }) {
		version = c.old
	}
	for _, p := range paths {
		c.allow(p, version[p])
	}
}

func (c *comparison) expectDatabase(j *playedJob) {
	paths := []string{database, journalFile}
	isKept := func(p string) bool { return !c.isUntouched(p, j) || c.before[path.Join(c.into, p)].isReadOnly }
	c.expectWhole(paths, j.results, slices.ContainsFunc(paths, isKept) || c.isChangedInRow(paths, j))
}

func (c *comparison) expectDataset(dir string, j *playedJob) {
	version, v := maps.Clone(j.results), j.version
	paths := slices.DeleteFunc(pathsOf(c.old, c.now, version), func(p string) bool { return path.Dir(p) != dir })
	for _, p := range paths {
		isLeftOut := c.into == "" && v.received.isDataset(dir) && v.atStart[p].content != v.received[p]
		if isLeftOut && version[p] == "" {
			version[p] = c.old[p]
		}
	}
	c.expectWhole(paths, version, c.isChangedInRow(paths, j))
}

// keepsChangedStore reports whether a repetition has said that it leaves a store alone, which has changed since.
func (c *comparison) keepsChangedStore(said told) bool {
	isChanged := slices.ContainsFunc(storePaths, func(p string) bool { return c.run.disturbed[path.Join(c.into, p)] })
	return isChanged && c.into == c.run.dir && slices.Contains(said.kept, filepath.Join(c.dir, c.into, zarrStore))
}

// lacksWholeStore reports whether the delivery has rightly said that no task has returned any file of the merged store.
func (c *comparison) lacksWholeStore(jobs []*playedJob, said told) bool {
	for _, j := range jobs {
		for p, content := range j.results {
			if path.Dir(p) == zarrStore && (j.isWritten[p] || content == c.run.newest.received[p]) {
				return false
			}
		}
	}
	return len(said.lacking) > 0
}

// expectStore merges the store of an array. jobs are the tasks that have returned it.
func (c *comparison) expectStore(jobs []*playedJob, said told) {
	submitted := c.run.newest.received
	for _, p := range slices.Concat(storePaths, pathsOf(c.old, c.now, submitted)) {
		if _, isDecided := c.allowed[p]; isDecided || path.Dir(p) != zarrStore {
			continue
		}
		var isWritten, isRemoved, isChangedLater bool
		isAvailable := submitted[p] == ""
		for _, j := range jobs {
			isRestored := !submitted.isDataset(zarrStore) && j.results[p] != "" // the user has removed the whole store
			if j.isWritten[p] || isRestored {
				c.allow(p, j.results[p])
			}
			isWritten = isWritten || j.isWritten[p]
			if j.isWritten[p] || j.hasRemoved(p) {
				isChangedLater = isChangedLater || j.version != c.run.newest && submitted[p] != j.left[p]
			}
			isRemoved = isRemoved || j.hasRemoved(p)
			isAvailable = isAvailable || j.results[p] == submitted[p]
		}

		if isRemoved && !isWritten {
			c.allow(p, "")
		}
		if !isWritten && !isRemoved || isChangedLater && path.Base(p) == ".zarray" {
			c.allow(p, submitted[p])
		}
		isEdited := c.into == c.run.dir && c.run.disturbed[path.Join(c.into, p)] && (c.old[p] != "" || !isWritten)
		isLacking := !isAvailable && slices.Contains(said.lacking, p)
		if isEdited || isLacking || !isAvailable && c.old[p] == submitted[p] || c.run.isFinished && c.into == c.run.dir && !isAvailable { // a file that no task has returned cannot be downloaded
			c.allow(p, c.old[p])
		}
	}
}

// checkDatabases wants each journal in a backup next to its own database.
func (c *comparison) checkDatabases(before, after tree) {
	for p := range before {
		if path.Base(p) == journalFile && !isBackup(p) {
			c.databases[before.databaseAt(strings.TrimSuffix(p, "-wal"))] = true
		}
	}
	for p := range after {
		if path.Base(p) != journalFile || !isBackup(p) || c.run.wasKilled {
			continue
		}
		owner := strings.TrimSuffix(p, "-wal")
		pair := after.databaseAt(owner)
		isNeedless := pair[0] == "" && c.mayBeLost(pair[1])
		if pair != before.databaseAt(owner) && !c.databases[pair] && !isNeedless {
			c.Errorf("the backup %s has the database and journal %q, want two that belong together", owner, pair)
		}
	}
}
