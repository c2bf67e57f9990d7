package state

import (
	"cmp"
	"fmt"
	"slices"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// NoLimit as the limit of a user or group means that there is none. 0 means that the limits of other groups count.
const NoLimit = -1

// isActive reports whether a job counts for the limit of jobs: it waits or runs. A draft without an owner counts too,
// unless it has the mark of apply_guestdrafts.go, which those from before level 15 lack.
func isActive(j *Job) bool {
	if j == nil || j.Deleted || j.Waiting || j.IsAsImported() {
		return false
	}
	return slices.Contains([]uws.Phase{uws.Queued, uws.Executing, uws.Suspended}, phase(j)) ||
		j.Owner == "" && phase(j) == uws.Pending && j.GuestDraft == nil
}

// StoredBytes returns the size of a job's inputs, results and checkpoint, and of the logs of its parts. Other jobs can
// have the same inputs. Those of imported jobs do not count.
func StoredBytes(j *Job) int64 {
	if !isListed(j) || j.IsAsImported() {
		return 0
	}
	return j.InputBytes + j.ResultBytes + j.Checkpoint.GetSize() + j.PartLogBytes
}

// ownBytes returns the bytes that count for a job itself. Shared inputs count for its owner; see countInputs.
func ownBytes(j *Job) int64 {
	if isListed(j) && j.InputsShared {
		return j.ResultBytes + j.Checkpoint.GetSize() + j.PartLogBytes
	}
	return StoredBytes(j)
}

// bytesOfInput is 0 for a result that has stayed at a site. To own it as an input would give access by its hash.
func bytesOfInput(in *command.Input) int64 {
	if in.Stayed {
		return 0
	}
	return in.Size + in.GetFolder().GetListSize()
}

func inputBytes(inputs []*command.Input) (sum int64) {
	for _, in := range inputs {
		if in.Sha256 != "" {
			sum += bytesOfInput(in)
		}
	}
	return sum
}

func outputBytes(outputs []*command.Output) (sum int64) {
	for _, out := range outputs {
		if !out.Stay.IsUnsent() {
			sum += out.Size
		}
	}
	return sum
}

// updateUsage counts the change of a job for its owner. The counters are in the database, because the result of a
// command must not depend on how a node puts commands into batches.
func (t *tx) updateUsage(before, after *Job) {
	if isListed(before) && !isListed(after) && before.InputBytes > 0 {
		t.countInputs(before, t.spec(before.Id).Inputs, nil)
	}
	change := Usage{Bytes: ownBytes(after) - ownBytes(before), ReservedCoreMs: reservedMs(after) - reservedMs(before)}
	if isActive(after) {
		change.Jobs++
	}
	if isActive(before) {
		change.Jobs--
	}
	if after.Waiting {
		change.Waiting++
	}
	if before.GetWaiting() {
		change.Waiting--
	}
	if isExpiringDraft(after) {
		change.Drafts++
	}
	if isExpiringDraft(before) {
		change.Drafts--
	}
	if change.Jobs == 0 && change.Bytes == 0 && change.Waiting == 0 && change.Drafts == 0 && change.ReservedCoreMs == 0 {
		return
	}
	owner := after.Owner
	if before != nil {
		owner = before.Owner // a deleted job has no owner any more
	}
	u := t.usage(owner)
	u.Jobs, u.Bytes = max(0, u.Jobs+change.Jobs), max(0, u.Bytes+change.Bytes)
	u.Waiting = max(0, u.Waiting+change.Waiting)
	u.Drafts = max(0, u.Drafts+change.Drafts)
	u.ReservedCoreMs = max(0, u.ReservedCoreMs+change.ReservedCoreMs)
	t.saveUsage(owner, u)
}

func (t *tx) saveUsage(owner string, u *Usage) {
	if u.Jobs == 0 && u.Bytes == 0 && u.Waiting == 0 && u.Uploads == 0 && u.PackageBytes == 0 && u.Drafts == 0 &&
		u.ReservedCoreMs == 0 && u.computingAt(t.now) == (Computing{}) {
		t.delete(keyUsage(owner))
		return
	}
	t.put(keyUsage(owner), u)
}

func (t *tx) usage(owner string) *Usage {
	u := new(Usage)
	t.get(keyUsage(owner), u)
	return u
}

// checkUsage refuses a change of a job that would exceed a limit of its owner. Results are never refused: an owner who
// is over the limit can only not create and run more jobs. added is the result of countInputs for the change.
func (t *tx) checkUsage(before, after *Job, added int64) *command.Result {
	if after.Waiting && !before.GetWaiting() {
		if refusal := t.checkWaiting(after); refusal != nil {
			return refusal
		}
	}
	addsJob, addsBytes := isActive(after) && !isActive(before), added+ownBytes(after) > ownBytes(before)
	if !addsJob && !addsBytes {
		return nil
	}
	maxJobs, maxBytes := t.limitsOf(after.Owner)
	if maxJobs == 0 && maxBytes == 0 {
		return nil
	}
	u := t.usage(after.Owner)
	if addsJob && maxJobs > 0 && u.Jobs >= maxJobs {
		return refuse(command.Result_OVER_LIMIT, "%d jobs wait or run, and the limit is %d for this account; wait "+
			"until one ends, or abort one",
			u.Jobs, maxJobs)
	}
	bytes := u.Bytes + ownBytes(after) - ownBytes(before)
	if maxBytes > 0 && bytes > maxBytes {
		return refuse(command.Result_OVER_LIMIT, "%s", u.OverLimitText(bytes, maxBytes))
	}
	return nil
}

// OverLimitText returns the message for an owner whose files would need more bytes than its limit.
func (u *Usage) OverLimitText(bytes, limit int64) string {
	what, advice := "jobs", "old jobs"
	if u.DefinitionBytes > 0 {
		what, advice = "jobs and codes", "old jobs or drafts"
	}
	if u.PackageBytes > 0 {
		advice += ", or the packages of withdrawn versions with consort definition rm --packages"
	}
	if u.Uploads > 0 {
		advice += ", or the uploads that consort upload ls shows"
	}
	return fmt.Sprintf("the files of your %s would need %s, and the limit is %s; delete %s",
		what, config.Size(bytes).Decimal(), config.Size(limit).Decimal(), advice)
}

// limitsOf returns the limits of an owner for jobs and bytes. 0 is no limit.
func (t *tx) limitsOf(owner string) (jobs, bytes int64) {
	l := t.allLimitsOf(owner)
	return l.jobs, l.bytes
}

func (t *tx) allLimitsOf(owner string) ownerLimits {
	u := new(User)
	if owner != "" {
		t.get(keyUser(owner), u)
	}
	return greatestLimits(owner, u, t.groupOrNil)
}

// ownerLimits are the limits that are in effect. 0 is no limit.
type ownerLimits struct{ jobs, bytes, runSeconds, coreMs int64 }

// greatestLimits returns the limits of an owner: its own ones, else the greatest ones of its groups.
func greatestLimits(owner string, u *User, group func(name string) *Group) ownerLimits {
	if owner == siteapi.TestOwner {
		return ownerLimits{}
	}
	names := []string{GroupAnonymous}
	if owner != "" {
		names = u.AllGroups()
	}
	var groups []*Group
	for _, name := range names {
		groups = append(groups, group(name))
	}
	var fallback *Group
	if u.GetApplication() != "" { // or a new application would have no limits, while all other users have some
		fallback = group(GroupUsers)
	}

	inEffect := func(limitOf func(limited) int64) int64 {
		var ofGroups int64
		for _, g := range groups {
			ofGroups = greaterLimit(ofGroups, limitOf(g))
		}
		own, usual := limitOf(u), limitOf(fallback)
		return max(0, cmp.Or(own, ofGroups, usual))
	}
	return ownerLimits{
		jobs: inEffect(limited.GetMaxJobs), bytes: inEffect(limited.GetMaxBytes),
		runSeconds: inEffect(limited.GetMaxRunSeconds), coreMs: inEffect(limited.GetMaxCoreMs),
	}
}

func greaterLimit(a, b int64) int64 {
	if a == NoLimit || b == NoLimit {
		return NoLimit
	}
	return max(a, b)
}

// Limits returns the limits of an owner of jobs. 0 is no limit.
func (a *Accounts) Limits(owner string) (jobs, bytes int64) {
	l := a.allLimitsOf(owner)
	return l.jobs, l.bytes
}

func (a *Accounts) allLimitsOf(owner string) ownerLimits {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return greatestLimits(owner, a.users[owner], func(name string) *Group { return a.groups[name] })
}

// Usage returns what the jobs of an owner use.
func (v *View) Usage(owner string) (*Usage, error) {
	u := new(Usage)
	_, err := readRecord(v.txn, keyUsage(owner), u)
	return u, err
}
