package attempt

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// unclaimed is the stage of an attempt that has a folder but no journal entry. It is only in memory and in polls.
const unclaimed journal.Stage = "unclaimed"

// workIDFile has the id of the work folder.
const workIDFile = "ID"

// maxEntryFile is how many bytes of jobdir.AttemptFile are read, because the code may have replaced the file.
const maxEntryFile = 8 << 20

// workIDPattern matches the ids that rand.Text returns.
var workIDPattern = lazyregexp.New(`^[A-Z2-7]{26}\n$`)

// EnsureWorkFolderID returns the id of the work folder dir. It gives a new folder a new id, even if there was another
// folder at the same path, for example because a file system is not mounted. before is the id of the last start, or
// empty, and entries are the attempts in the journal.
//
// Some sites delete old files, and a code can write anything to the file with the id. So the id from before is restored
// if the folder of an attempt in the journal is there, or if there is no valid id, but any attempt.
func EnsureWorkFolderID(dir, before string, entries []journal.Entry) (string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", fmt.Errorf("open the work directory: %w", err)
	}
	defer root.Close()
	found, err := readWorkFolderID(root)
	if err != nil {
		return "", fmt.Errorf("read the id of the work directory: %w", err)
	}

	id := found
	switch {
	case before != "" && (hasAttemptOf(root, entries) || found == "" && hasAttempts(dir)):
		id = before
	case found == "":
		id = rand.Text()
	}
	if id == found {
		return id, nil
	}

	err = root.RemoveAll(workIDFile) // it may be a folder
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, workIDFile), []byte(id+"\n"), 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("write the id of the work directory: %w", err)
	}
	return id, nil
}

// readWorkFolderID returns the id in the work folder. It is empty if there is no valid one.
func readWorkFolderID(root *os.Root) (string, error) {
	f, _, err := jobfile.OpenIn(root, workIDFile)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, jobfile.ErrIrregular) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 100))
	if err != nil || !workIDPattern.Match(data) {
		return "", err
	}
	return strings.TrimSpace(string(data)), nil
}

// hasAttemptOf reports whether the work folder has the folder of any of the entries.
func hasAttemptOf(root *os.Root, entries []journal.Entry) bool {
	return slices.ContainsFunc(entries, func(e journal.Entry) bool {
		_, err := root.Lstat(jobdir.Name(siteapi.AttemptRef{Job: e.Job, Epoch: e.Epoch}))
		return err == nil
	})
}

func hasAttempts(dir string) bool {
	folders, _ := os.ReadDir(dir)
	return slices.ContainsFunc(folders, func(f fs.DirEntry) bool {
		_, ok := jobdir.ParseName(f.Name())
		return ok
	})
}

// findLostAttempt looks for an attempt that the coordinators have confirmed for this site and that is not in the
// journal. The job's name in the batch system and the attempt's folder show whether the code was started. If so, the
// attempt continues; it is never submitted again. While the batch system does not answer, the step is repeated.
func (a *Attempt) findLostAttempt(ctx context.Context) error {
	entry, begun := readEntry(a.Dir, a.Ref())
	var before entryData
	hasData := json.Unmarshal(entry.Data, &before) == nil
	a.mu.Lock()
	a.data.Plan = before.Plan // the search needs it
	a.mu.Unlock()
	a.setBatchID(entry.BatchID)
	found, err := a.batchJob().Find(ctx)
	if err != nil {
		return err
	}
	waited := entry.Job != "" && entry.BatchID == "" // for its submit
	if !found && (!begun || waited) {
		return a.returnLease(ctx)
	}

	id := cmp.Or(a.batchJob().Ref().ID, entry.BatchID)
	a.Logger.Info("found an attempt that was missing in the journal (the agent's record of its jobs)", "batch", id)
	a.setBatchID(id)
	a.Notes.Restore(before.Facts.CodedNotes())
	a.steps.Resume(before.Prepared, before.Plan)
	isHeld := batch.IsHeld(a.Dir.Meta())
	return a.save(journal.Submitted, a.rt.Journal.Put, func(d *entryData) {
		if hasData {
			*d = before
		}
		d.Facts.BatchID = id
		d.MayRun, d.Adopted = true, true
		if isHeld { // by a recall or a preparation that was interrupted; the code cannot start any more
			d.Recall = recallBegun
		}
	})
}

// returnLease ends an attempt without any trace here. If its files would have to be in this work folder, the code
// never started, and the lease is returned. Otherwise the attempt fails as lost.
func (a *Attempt) returnLease(ctx context.Context) error {
	if a.Lease.WorkFolderID != a.rt.WorkFolderID {
		lost := job.Failf(definition.ClassLost,
			"site %s has lost the job: the directory with the job's files is gone", a.rt.Site)
		lost.Elsewhere = true
		return lost
	}
	if ids.IsPersonal(a.rt.Site) && a.rt.Numbers.HasClaim(a.Ref()) {
		return job.Failf(definition.ClassLost, "site %s has lost track of the job, which may have run; check the "+
			"job's directory for results before you run it again", a.rt.Site)
	}
	answer, err := a.rt.Client.Return(ctx, a.Ref(),
		siteapi.ReturnRequest{Reason: "the code never started at site " + a.rt.Site})
	if err != nil {
		return err
	}
	if answer.Cancel {
		a.Cancel()
		return errEndRequested
	}
	return a.forget(ctx)
}

// copyEntry copies the journal entry to the attempt's folder. An agent without its journal finds it there.
func (a *Attempt) copyEntry() error {
	a.mu.Lock()
	entry := a.entry
	a.mu.Unlock()
	if a.rt.IsLocal { // the submit follows at once, so one copy is enough
		entry.BatchID = ids.BatchName(a.Lease.Job, a.Lease.Epoch)
	}
	data, err := json.Marshal(entry)
	if err != nil {
		return fmt.Errorf("encode the copy of the journal entry: %w", err)
	}
	if err := a.Dir.Write(a.Dir.OwnFile(jobdir.AttemptFile), data); err != nil {
		return fmt.Errorf("write the copy of the journal entry: %w", err)
	}
	return nil
}

// readEntry returns the journal entry that copyEntry wrote, or an empty one. submitted reports whether the folder
// shows that the job may have been submitted.
func readEntry(dir jobdir.Dir, ref siteapi.AttemptRef) (entry journal.Entry, submitted bool) {
	files := []string{dir.OwnFile(jobdir.AttemptFile), dir.MetaFile(batch.StartedFile), dir.MetaFile(batch.ExitFile)}
	for _, path := range files {
		_, err := os.Lstat(path)
		submitted = submitted || !errors.Is(err, fs.ErrNotExist)
	}
	f, _, err := dir.Open(dir.OwnFile(jobdir.AttemptFile))
	if err != nil {
		return entry, submitted
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxEntryFile))
	if err != nil || json.Unmarshal(data, &entry) != nil || entry.Job != ref.Job || entry.Epoch != ref.Epoch {
		return journal.Entry{}, submitted
	}
	return entry, submitted
}

// HasOtherRun reports whether the folder of a lease belongs to another run with the same epoch. A lease that is to be
// adopted should find a folder, but only one with its own values and inputs.
func HasOtherRun(rt *Runtime, lease siteapi.Lease) bool {
	ref := siteapi.AttemptRef{Job: lease.Job, Epoch: lease.Epoch}
	entry, _ := readEntry(jobdir.Of(rt.WorkFolder, ref), ref)
	var found siteapi.Lease
	if json.Unmarshal(entry.Lease, &found) != nil {
		return false
	}

	sameValues := func(a, b siteapi.Parameter) bool { return a.Name == b.Name && slices.Equal(a.Values, b.Values) }
	sameFile := func(a, b siteapi.Input) bool { return a.Name == b.Name && a.SHA256 == b.SHA256 }
	isSame := slices.EqualFunc(found.Parameters, lease.Parameters, sameValues) &&
		slices.EqualFunc(found.Inputs, lease.Inputs, sameFile)
	return !lease.Adopt || !isSame
}

// fromFolder returns an attempt that has no journal entry, with the data in its folder. The batch system may have its
// job.
func fromFolder(rt *Runtime, ref siteapi.AttemptRef, stage journal.Stage) (*Attempt, error) {
	entry, _ := readEntry(jobdir.Of(rt.WorkFolder, ref), ref)
	entry.Stage = stage
	entry.BatchID = "" // the job is looked for by its name
	a, err := FromEntry(rt, entry)
	if err != nil {
		data, err := json.Marshal(siteapi.Lease{Job: ref.Job, Epoch: ref.Epoch})
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrLease, err)
		}
		if a, err = FromEntry(rt, journal.Entry{Job: ref.Job, Epoch: ref.Epoch, Stage: stage, Lease: data}); err != nil {
			return nil, err
		}
	}

	a.data.MayRun = true
	return a, nil
}

// AcceptCancelled returns an attempt that the user ended and that is not in the journal. Its lease never arrived, or
// the journal was lost. The attempt cancels its job, if there is one, and reports its end.
func AcceptCancelled(rt *Runtime, ref siteapi.AttemptRef) (*Attempt, error) {
	a, err := fromFolder(rt, ref, journal.Cancelling)
	if err != nil {
		return nil, err
	}
	a.order = orderCancel
	if err := a.save(journal.Cancelling, rt.Journal.Put, nil); err != nil {
		a.Slot.Remove()
		return nil, err
	}
	return a, nil
}

// maxUnclaimed is how many attempts FindUnclaimed returns, because a code can create any number of folders.
const maxUnclaimed = 1000

// FindUnclaimed returns an attempt for each folder without a journal entry, up to maxUnclaimed. The journal was lost,
// or a power cut destroyed its last entries. The coordinators decide about these attempts. For running jobs in further
// folders, they send the leases again. What else is there is found at the next starts.
func FindUnclaimed(rt *Runtime, entries []journal.Entry) ([]*Attempt, error) {
	known := map[siteapi.AttemptRef]bool{}
	for _, e := range entries {
		known[siteapi.AttemptRef{Job: e.Job, Epoch: e.Epoch}] = true
	}
	folders, err := os.ReadDir(rt.WorkFolder)
	if err != nil {
		return nil, fmt.Errorf("list the folders of attempts: %w", err)
	}
	var all []*Attempt
	for _, f := range folders {
		ref, ok := jobdir.ParseName(f.Name())
		if !ok || known[ref] {
			continue
		}
		if rt.Kept != nil && rt.Kept.Find(filepath.Join(rt.WorkFolder, f.Name()), ref) {
			continue
		}
		if len(all) == maxUnclaimed {
			rt.Logger.Warn("the work directory has too many directories of unknown attempts; the agent will "+
				"examine the remaining directories at its next start",
				"folder", rt.WorkFolder, "limit", maxUnclaimed)
			break
		}
		a, err := fromFolder(rt, ref, unclaimed)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

// awaitClaim waits for the coordinators' decision about a folder without a journal entry. After Forget, the job is
// cancelled and the folder removed. After Repeat, the attempt is left out of the polls, so that the coordinators send
// its lease again, to be adopted.
func (a *Attempt) awaitClaim(ctx context.Context) error {
	if err := a.awaitRepeat(ctx); err != nil {
		return err
	}
	return errForgotten
}

// awaitRepeat waits for the coordinators' answer to an attempt that is reported as done. It returns nil after Repeat,
// and an error after an order such as Forget.
func (a *Attempt) awaitRepeat(ctx context.Context) error {
	for {
		a.mu.Lock()
		again := a.repeat
		a.repeat = false
		a.mu.Unlock()
		if again {
			return nil
		}
		select {
		case <-a.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
