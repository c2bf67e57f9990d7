package state

import (
	"consort/coordinator/command"
	"consort/shared/uws"
)

// Guests share one quota, and nobody deletes the drafts that they abandon. So such a draft takes no place among the jobs
// that wait or run. Instead it is deleted after an hour, and the drafts have a limit of their own, which keeps nobody
// from running a job at once.

const (
	// GuestOwner is the owner of the jobs of other accounts at consort dev. No user can have this name.
	GuestOwner = "consort:guest"

	guestDraftSeconds = 3600
	maxGuestDrafts    = 1000
)

// hasGuestDrafts reports whether these rules apply to the drafts of an owner. Jobs without an owner are those of guests
// if the group anonymous is stored. Otherwise they belong to the person who has started consort dev.
func (t *tx) hasGuestDrafts(owner string) bool {
	if levelOf(t.batch.meta) < command.LevelNextRelease {
		return false
	}
	return owner == GuestOwner || owner == "" && t.has(keyGroup(GroupAnonymous))
}

// isExpiringDraft reports whether a job is a draft of a guest that was never run. To abort it does not keep it longer.
func isExpiringDraft(j *Job) bool { return j.GetGuestDraft().GetExpiresUs() > 0 && !j.Deleted }

// markGuestDraft lets a new job expire if it is a draft of a guest.
func (t *tx) markGuestDraft(j *Job) *command.Result {
	if phase(j) != uws.Pending || !t.hasGuestDrafts(j.Owner) {
		return nil
	}
	if drafts := t.usage(j.Owner).Drafts; drafts >= maxGuestDrafts {
		return refuse(command.Result_OVER_LIMIT, "guests have %d drafts, which is the limit; run the job at once "+
			"with PHASE=RUN or at /sync, or log in", drafts)
	}

	j.GuestDraft = &GuestDraft{ExpiresUs: addSeconds(t.now, guestDraftSeconds)}
	setDestruction(j, j.DestructionUs)
	return nil
}

// markImportedDraft keeps an imported draft that a guest changes from counting as a waiting job. It does not expire.
func (t *tx) markImportedDraft(j *Job) {
	if j.IsAsImported() && phase(j) == uws.Pending && t.hasGuestDrafts(j.Owner) {
		j.GuestDraft = new(GuestDraft)
	}
}

// unmarkGuestDraft makes a draft that is run a job like others.
func unmarkGuestDraft(j *Job) {
	if isExpiringDraft(j) {
		j.DestructionUs = j.GuestDraft.DestructionUs
	}
	j.GuestDraft = nil
}

// setDestruction sets the destruction time of a job; 0 means never. A guest's draft gets a later time than its expiry
// only when it is run. A job with public files gets the time when they are withdrawn.
func setDestruction(j *Job, us int64) {
	if j.HasPublicFiles() {
		j.PrivateDestructionUs = &us
		return
	}

	j.DestructionUs = us
	if !isExpiringDraft(j) {
		return
	}
	j.GuestDraft.DestructionUs = us
	if us == 0 || us > j.GuestDraft.ExpiresUs {
		j.DestructionUs = j.GuestDraft.ExpiresUs
	}
}
