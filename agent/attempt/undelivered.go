package attempt

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/upload"
	"consort/agent/environment"
	"consort/agent/journal"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// This file decides whether the folder of an ended attempt has the only copy of a file; see package kept.

// finalFacts returns the facts for the last message, which has a manifest. The next save writes them to the journal.
func (a *Attempt) finalFacts(sent upload.Manifest) siteapi.Facts {
	facts := a.facts()
	if facts.Files == nil && sent.Home == nil && !ids.IsPersonal(a.rt.Site) {
		return facts
	}

	a.mu.Lock()
	files := &siteapi.AttemptFiles{
		AllSent: sent.IsWhole && !a.data.LeftBehind, Home: sent.Home, Removed: a.data.Removed,
		Reads: a.data.Reads, Unobserved: a.data.Unobserved,
	}
	a.mu.Unlock()
	hasNothingToLose := files.AllSent && (sent.Parts == 0 || sent.IsCheckpoint)
	if ids.IsPersonal(a.rt.Site) && !hasNothingToLose && a.Dir.HasStarted() {
		files.KeptIn = a.work()
	}
	if files.KeptIn != "" && !files.AllSent && !a.Lease.TakesFiles { // otherwise the coordinators say it, with a date
		a.Notes.Add("files that were not delivered are kept at the site, in %s", files.KeptIn)
	}

	a.mu.Lock()
	a.data.Facts.Files = files
	a.mu.Unlock()
	return a.facts()
}

// releaseFolder deletes the attempt's folder, unless a personal site must keep it.
func (a *Attempt) releaseFolder() error {
	if a.rt.Kept == nil || a.rt.Keep || !a.Dir.HasStarted() {
		return a.removeFolder()
	}

	files := a.facts().Files
	allSent := files != nil && files.AllSent
	if allSent && files.KeptIn == "" {
		return a.removeFolder()
	}
	if files == nil && a.stage() == journal.Committed { // an older agent has sent the results
		allSent = true
	}

	// Even after a commit, only the coordinators know that they have the files: they may come from a backup by now.
	environment.Release(string(a.Dir))
	return a.rt.Kept.Keep(string(a.Dir), a.Ref(), allSent)
}

// Rescue moves the folders of all attempts that may have undelivered files out of a work folder that is about to be
// removed. It returns their number.
func Rescue(work, to string) (count int, _ error) {
	entries, err := os.ReadDir(work)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	for _, e := range entries {
		dir := jobdir.Dir(filepath.Join(work, e.Name()))
		if _, isAttempt := jobdir.ParseName(e.Name()); !isAttempt || !dir.HasStarted() {
			continue
		}
		if err := os.MkdirAll(to, 0o700); err != nil {
			return count, err
		}
		if err := os.Rename(string(dir), filepath.Join(to, e.Name())); err != nil {
			return count, err
		}
		count++
	}
	return count, nil
}
