package selection

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/delivery"
)

// This file decides which local checkpoint files a job gets.

// addCheckpoints lets a single job continue from files that are hidden, ignored by git or outside the project.
func (w *walk) addCheckpoints() error {
	if w.IsVariation() || w.IsRepeatable {
		return nil
	}
	for _, pattern := range w.Checkpoints {
		if !project.IsSpecific(pattern) {
			continue
		}
		w.addParents(pattern, Parent)
		for _, p := range w.findCheckpoints(pattern) {
			if err := w.addNamed(p, Named); err != nil {
				return err
			}
		}
	}
	return nil
}

// findCheckpoints lets a wildcard match only what jobs have delivered, because *.json also matches secrets.json.
func (w *walk) findCheckpoints(pattern string) []string {
	found := []string{pattern}
	if !w.Exists(pattern) {
		for local := range w.Produced.Files {
			found = append(found, w.Shown(local))
		}
		found = slices.DeleteFunc(found, func(p string) bool { return !project.Covers(pattern, p) || !w.IsFile(p) })
		slices.Sort(found)
	}
	return slices.DeleteFunc(found, func(p string) bool {
		return !w.Checkpoints.Name(p) || w.exclude(p) || w.isForeign(p)
	})
}

// isForeign reports whether a path is code, or belongs to an environment or to another job.
func (w *walk) isForeign(p string) bool {
	for dir := range project.WithFolders(p) {
		isCopy := w.Exists(dir+"/"+HomeMarker) || w.Exists(dir+"/"+SnapshotMarker)
		if isCopy || project.IsEnvironment(w.Local(dir)) || delivery.ReadRowFolder(w.Local(dir)).Sweep != "" {
			return true
		}
	}
	return project.IsCode(p, false)
}

// settleCheckpoints keeps the rows of a sweep from resuming a trial run, and names the checkpoint files that remain.
func (w *walk) settleCheckpoints() error {
	if w.Checkpoints == nil {
		return nil
	}

	given := news.Topic{Text: "The job starts with these files, which match --checkpoint"}
	if w.IsVariation() {
		given = news.Urgent("Each job starts with these files, which match --checkpoint; to start from the beginning " +
			"instead, leave them out with --without")
	}

	var leftOut, unclear []string
	for _, p := range w.Paths(w.isSavedState) {
		switch {
		case w.Sweep == "" || w.isNamedByWith(p):
			w.remarks.Add(given, p)
		case w.sent[p].Reason.IsNamed():
			unclear = append(unclear, p)
		default:
			leftOut = append(leftOut, p)
		}
	}

	if unclear != nil {
		return fmt.Errorf("the rows would resume from these files, which match --checkpoint: %s. Leave the files "+
			"out with --without to start from the beginning, or add them with --with if the rows need them", project.Some(unclear))
	}
	w.leaveOutState(leftOut)
	return nil
}

func (w *walk) isNamedByWith(p string) bool {
	for !w.names[Name{p, With}] && p != path.Dir(p) {
		p = path.Dir(p)
	}
	return w.names[Name{p, With}]
}

// leadsToCheckpoint also follows symbolic links, because a job gets a copy of their target.
func (w *walk) leadsToCheckpoint(p string) bool {
	if w.Checkpoints.Cover(p) {
		return true
	}
	target, err := filepath.EvalSymlinks(w.Local(p))
	return err == nil && w.Checkpoints.Cover(w.Shown(target))
}

func (w *walk) isSavedState(p string, f File) bool {
	if f.Info.IsDir() || p == w.Script || !w.leadsToCheckpoint(p) {
		return false
	}
	start, _ := project.ReadStart(w.Local(p), 4) // hashFiles reports an unreadable file
	return !project.IsCode(p, definition.IsProgram(start)) && lists.FoundFrom(strings.ToLower(p)) == nil
}

// leaveOutState also removes the emptied directories that would look like a checkpoint, such as state/step_100. The
// outermost directory stays unless it is a dataset, because the script may write into it.
func (w *walk) leaveOutState(paths []string) {
	emptied := map[string]bool{}
	for _, p := range paths {
		delete(w.sent, p)
		w.leave(p, SavedState)
		for _, suffix := range delivery.JournalSuffixes {
			delete(w.sent, p+suffix)
		}
		for dir := range project.WithFolders(path.Dir(p)) {
			emptied[dir] = true
		}
	}
	for p := range w.sent {
		if emptied[p] {
			continue
		}
		for dir := range project.WithFolders(path.Dir(p)) {
			delete(emptied, dir)
		}
	}

	for dir := range emptied {
		if w.Checkpoints.Cover(path.Dir(dir)) || w.isInDataset(dir) {
			delete(w.sent, dir)
		}
	}
}
