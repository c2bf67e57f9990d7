package selection

import (
	"io/fs"
	"path/filepath"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// This file decides which outputs of earlier jobs are inputs of this one.

// judgeOutput is judge for a file that git does not track.
func (w *search) judgeOutput(resolved string, info fs.FileInfo) File {
	made, isKnown := w.Produced.Files[resolved]
	switch {
	case !isKnown:
		return File{}
	case w.isKeptBack(made):
		w.leave(w.Shown(resolved), KeptBack)
		return File{}
	case filepath.Base(resolved) == delivery.TableLock:
		return File{Info: info, Reason: Companion}
	}

	if made.Size == info.Size() {
		content, err := w.Hashes.Hash(w.ctx, resolved, info)
		if err == nil && content.SHA256 == made.SHA256 {
			return File{content, info, Produced}
		}
	}
	w.leave(w.Shown(resolved), Edited)
	return File{}
}

// isKeptBack reports whether an output would make a variation resume from a trial run, or would keep a repeated command
// from finding its job.
func (w *search) isKeptBack(made history.ProducedFile) bool {
	if w.IsVariation() && made.Main != "" && made.Main == w.Main {
		return true
	}
	if !w.IsRepeatable {
		return false
	}

	first := w.Produced.FirstRuns[w.CommandID]
	hasRun := !first.IsZero()
	isOfLaterStep := hasRun && made.Since.After(first) && !w.suppliers[made.Main]
	return isOfLaterStep || made.Command == w.CommandID
}

// findSuppliers returns the other scripts that had outputs before a repeatable command first ran. They are earlier steps.
func (w *walk) findSuppliers() map[string]bool {
	suppliers := map[string]bool{}
	for _, made := range w.Produced.Files {
		isOther := made.Main != "" && made.Main != w.Main
		if isOther && made.Since.Before(w.Produced.FirstRuns[w.CommandID]) {
			suppliers[made.Main] = true
		}
	}
	return suppliers
}

// TrialOutputs returns the unchanged files that other jobs of this script have produced, and the directories that have
// no other files. The script mentions them because it writes them, so their arrival is no edit of a sweep.
func (l *List) TrialOutputs() map[string]bool {
	isOutput := map[string]bool{}
	for p, f := range l.sent {
		if f.Info.IsDir() {
			continue
		}
		made := l.Produced.Files[l.Local(p)]
		isOwn := made.Main != "" && made.Main == l.Main && made.SHA256 == f.SHA256
		for part := range project.WithFolders(p) {
			soFar, isSeen := isOutput[part]
			isOutput[part] = isOwn && (soFar || !isSeen)
		}
	}
	for p := range l.sent {
		if _, hasFiles := isOutput[p]; !hasFiles { // settleCheckpoints may have emptied this directory
			isOutput[p] = l.Checkpoints.Cover(p)
		}
	}
	return isOutput
}
