package attempt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// unclaimed is the stage of an attempt that has a folder but no journal entry. It is only in memory and in polls.
const unclaimed journal.Stage = "unclaimed"

// maxEntryFile is how many bytes of jobdir.AttemptFile are read, because the code may have replaced the file.
const maxEntryFile = 8 << 20

// findLostAttempt looks for an attempt that the coordinators have confirmed for this site and that is not in the
// journal. The job's name in the batch system and the attempt's folder show whether the code was started. If so, the
// attempt continues; it is never submitted again. While the batch system does not answer, the step is repeated.
func (a *Attempt) findLostAttempt(ctx context.Context) error {
	entry, begun := readEntry(a.job.Dir, a.Ref())
	before, err := recordOf(entry)
	hasData := err == nil && len(entry.Data) > 0
	a.amend(func(r *record) { // the search needs these
		r.Plan = before.Plan
		r.setBatchID(entry.BatchID)
	})
	found, err := a.batchJob().Find(ctx)
	if err != nil {
		return err
	}
	waited := entry.Job != "" && entry.BatchID == "" // for its submit
	if !found && (!begun || waited) {
		return a.returnLease(ctx)
	}

	id := cmp.Or(a.batchJob().Ref().ID, entry.BatchID)
	a.job.Logger.Info("found an attempt that was missing in the journal (the agent's record of its jobs)", "batch", id)
	a.job.Notes.Restore(before.Facts.CodedNotes())
	a.steps.Resume(before.Prepared, before.Plan)
	isHeld := batch.IsHeld(a.job.Dir.Meta())
	return a.save(journal.Submitted, a.rt.Journal.Put, func(r *record) {
		if hasData {
			*r = *before
		}
		r.setBatchID(id)
		r.MayRun, r.Adopted = true, true
		if isHeld { // by a recall or a preparation that was interrupted; the code cannot start any more
			r.Recall = recallBegun
		}
	})
}

// returnLease ends an attempt without any trace here. If its files would have to be in this work folder, the code
// never started, and the lease is returned. Otherwise the attempt fails as lost.
func (a *Attempt) returnLease(ctx context.Context) error {
	if a.job.Lease.WorkFolderID != a.rt.WorkFolderID {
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
	entry, err := a.entryOf(a.record())
	if err != nil {
		return err
	}
	if a.rt.IsLocal { // the submit follows at once, so one copy is enough
		entry.BatchID = ids.BatchName(a.job.Lease.Job, a.job.Lease.Epoch)
	}
	if err := a.job.Dir.WriteOwn(jobdir.AttemptFile, entry); err != nil {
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
		lease := fmt.Appendf(nil, `{"job":%q,"epoch":%d}`, ref.Job, ref.Epoch)
		a, err = FromEntry(rt, journal.Entry{Job: ref.Job, Epoch: ref.Epoch, Stage: stage, Lease: lease})
	}
	if err != nil {
		return nil, err
	}
	a.amend(func(r *record) { r.MayRun = true })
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
		a.job.Slot.Remove()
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
