package state

import (
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/uws"
)

// MaxLeases is the greatest number of leases in one GrantLeases. With the usual records they write half of what a
// command can write.
const MaxLeases = 200

// MaxSkippedEpochs is how many epochs a new lease may skip. After a restore from a backup, attempts that began after
// the backup are missing from the state, but may still run.
const MaxSkippedEpochs = 100

// grantLeases opens attempts of queued jobs at a site. It skips those that cannot be leased.
func (t *tx) grantLeases(c *command.GrantLeases) *command.Result {
	switch {
	case len(c.Leases) > MaxLeases:
		return refuse(command.Result_TOO_LARGE, "a command grants at most %d leases", MaxLeases)
	case len(c.WorkFolderId) > maxText:
		return refuse(command.Result_INVALID, "the id of the work directory has more than %d bytes", maxText)
	}
	s, refusal := t.enrolledSite(c.Site)
	if refusal != nil {
		return refusal
	}
	if !proto.Equal(s.Energy, c.Energy) {
		s.Energy = c.Energy
		t.put(keySite(s.Name), s)
	}
	if c.KeyExposed && !s.IsKeyExposed() {
		s.ExposedKey = s.PublicKey
		t.saveSite(s)
	}

	r, closed := new(command.Result), map[string]bool{}
	isBegun := c.Resume && s.Owner == "" // a personal site could only claim that
	isStopped := s.ClosedUs > 0 || c.Resume && t.batch.meta.PersonalSites == 0
	for _, l := range c.Leases {
		j := t.job(l.Job)
		switch {
		case j != nil && isLeased(j, l, c.Site): // repeated
		case j == nil || !t.canLease(j, l) || !isBegun && (isStopped || t.isClosed(j.Definition, closed)):
			r.RefusedJobs = append(r.RefusedJobs, l.Job)
		case ids.IsSiteOfOther(c.Site, j.Owner), !isBegun && t.isOwnerDisabled(j), !t.openAttempt(j, l, c, s):
			r.RefusedJobs = append(r.RefusedJobs, l.Job)
		}
	}
	return r
}

// isOwnerDisabled reports whether a job must wait until its owner is enabled again.
func (t *tx) isOwnerDisabled(j *Job) bool {
	u := new(User)
	return t.hasSecondRelease() && t.get(keyUser(j.Owner), u) && u.Disabled
}

func (t *tx) enrolledSite(name string) (*Site, *command.Result) {
	s := t.site(name)
	switch {
	case s == nil:
		return nil, refuse(command.Result_NOT_FOUND, "there is no site %.64q", name)
	case s.EnrolledUs == 0 || s.RevokedUs != 0:
		return nil, refuse(command.Result_REFUSED, "site %s is not enrolled", name)
	}
	return s, nil
}

// isLeased reports whether a site has the lease.
func isLeased(j *Job, l *command.Lease, site string) bool {
	return j.AttemptOpen && j.Epoch == l.Epoch && j.Site == site && !isFinal(j)
}

// canLease reports whether a job waits for a site, and the attempt can follow its last one.
func (t *tx) canLease(j *Job, l *command.Lease) bool {
	return !j.Deleted && phase(j) == uws.Queued && !j.AttemptOpen && !j.Waiting && t.now >= j.NotBeforeUs &&
		l.Epoch > j.Epoch && l.Epoch <= j.Epoch+MaxSkippedEpochs
}

// openAttempt opens an attempt of a job. It returns false if the command has no room for it: the records of a few jobs
// are very large.
func (t *tx) openAttempt(j *Job, l *command.Lease, c *command.GrantLeases, s *Site) bool {
	before, after := j, proto.CloneOf(j)
	after.Epoch, after.AttemptOpen, after.Site, after.Reason, after.NotBeforeUs = l.Epoch, true, c.Site, "", 0
	a := &Attempt{Job: j.Id, Epoch: l.Epoch, Site: c.Site, WorkFolderId: c.WorkFolderId, State: AttemptLeased,
		QueuedUs: j.QueuedUs, LeasedUs: t.now, Energy: c.Energy, TestOutcome: s.testWarning(j), RaisedMemory: j.RaisedMemory}
	beginPart(j, a)
	t.reserveCoreTime(after)

	const keys = 200 // bytes
	if t.size+proto.Size(after)+proto.Size(a)+keys > maxBytes {
		return false
	}
	t.put(keyAttempt(j.Id, l.Epoch), a)
	t.saveJob(before, after)
	return true
}
