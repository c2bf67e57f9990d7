package selection

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
)

// This file decides which outputs of earlier jobs are inputs of this one.

// judge gives an ignored file a reason if one of the user's jobs has produced it as it is.
func (w *walk) judge(resolved string, info fs.FileInfo) File {
	if database := delivery.DatabaseOf(resolved); delivery.IsLocalDatabase(database) { // a journal can have its newest rows
		its, err := os.Stat(database)
		if err == nil && !w.isKeptBack(database) && w.judge(database, its).Reason.IsSent() {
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

// isEarlierResult reports whether an absolute path without links is an output in the directory of a job's -d.
func (w *walk) isEarlierResult(resolved string) bool {
	_, isOutput := w.Produced.Files[resolved]
	return isOutput && w.Sweep == "" && w.isInResults(w.Shown(resolved))
}

// isKeptBack reports whether an ignored output would make a variation resume from a trial run, or would keep a repeated
// command from finding its job.
func (w *walk) isKeptBack(resolved string) bool {
	made, isOutput := w.Produced.Files[resolved]
	if !isOutput {
		return false
	}
	if w.isEarlierResult(resolved) || w.IsVariation() && made.Main != "" && made.Main == w.Main {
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

// isUnwantedRow reports whether a directory is the row of an earlier sweep that the job gets only on request.
//
// A row that is named after a URL can have a key in its name, which would enter this job's record. And a sweep that does
// not mention the earlier one would copy all its rows for each own row, and would count their removal as an edit.
func (w *walk) isUnwantedRow(p string) bool {
	const schemeEnd = "___" // "://" in the name of a row
	if delivery.ReadRowFolder(w.Local(p)).Sweep == "" {
		return false
	}
	if strings.Contains(path.Base(p), schemeEnd) {
		return true
	}
	return w.Sweep != "" && !project.HasWord(w.Code, path.Base(path.Dir(p)))
}
