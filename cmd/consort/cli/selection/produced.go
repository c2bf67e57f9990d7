package selection

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// This file decides which outputs of earlier jobs are inputs of this one.

// judge gives an ignored file a reason if one of the user's jobs has produced it as it is.
func (w *walk) judge(resolved string, info fs.FileInfo) File {
	if database := delivery.DatabaseOf(resolved); delivery.IsLocalDatabase(database) { // a journal can have its newest rows
		its, err := os.Stat(database)
		if err == nil && w.whyKeptBack(database) == 0 && w.judge(database, its).Reason.IsSent() {
			return File{Info: info, Reason: Companion}
		}
	}

	made, isKnown := w.Produced.Files[resolved]
	switch {
	case !isKnown:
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

// whyKeptBack judges an ignored file, or one in the directory of -d, by its absolute path without links. An output must
// not make a variation resume from a trial run, or keep a repeated command from finding its job.
func (w *walk) whyKeptBack(resolved string) Reason {
	made, isOutput := w.Produced.Files[resolved]
	if !isOutput {
		return 0
	}
	isOfCommand := made.Command == w.CommandID
	isOfTrial := w.IsVariation() && w.isOfScript(made)
	first := w.Produced.FirstRuns[w.CommandID]
	isOfLaterStep := w.IsRepeatable && !first.IsZero() && made.Since.After(first) && !w.suppliers[made.Main]

	switch {
	case w.IsRepeatable && isOfCommand, w.isInResults(w.Shown(resolved)) && (isOfCommand || isOfTrial):
		return OwnOutput
	case isOfTrial, isOfLaterStep:
		return KeptBack
	}
	return 0
}

func (r *Request) isOfScript(made history.ProducedFile) bool {
	return made.Main != "" && made.Main == r.Main
}

// findSuppliers returns the other scripts that had outputs before a repeatable command first ran. They are earlier steps.
func (r *Request) findSuppliers() map[string]bool {
	suppliers := map[string]bool{}
	for _, made := range r.Produced.Files {
		isOther := made.Main != "" && made.Main != r.Main
		if isOther && made.Since.Before(r.Produced.FirstRuns[r.CommandID]) {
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
		isOwn := l.isOfScript(made) && made.SHA256 == f.SHA256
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

// isUnwantedRow reports whether a directory is a row that is named after a URL. That name can have a key, which would
// enter this job's record.
func (w *walk) isUnwantedRow(p string) bool {
	const schemeEnd = "___" // "://" in the name of a row
	return strings.Contains(path.Base(p), schemeEnd) && w.isRow(p)
}

func (w *walk) isRow(p string) bool { return delivery.ReadRowFolder(w.Local(p)).Sweep != "" }
