package prov

import (
	"strconv"
	"time"
)

// OutcomeMoved is the outcome of an attempt whose job went to another site before its code started.
const OutcomeMoved = "moved"

// CountAttempts returns how many attempts the job took. Moves do not count.
func (j *Job) CountAttempts() (count int) {
	for i := range j.Attempts {
		if j.Attempts[i].Outcome != OutcomeMoved {
			count++
		}
	}
	return count
}

func (b *builder) addAttempts() {
	var previous QName
	for i := range b.job.Attempts {
		a := &b.job.Attempts[i]
		id := AttemptID(b.job.ID, a.Epoch)
		b.addAttempt(id, a)
		b.addPartOf(id, b.jobID)
		b.addOperators(id, a)
		b.addSoftware(id, a)
		b.addCheckpoints(id, a)
		if !previous.IsZero() && previous != AttemptID(b.job.ID, a.Continues) {
			link := typeRetryOf
			if b.job.Attempts[i-1].Outcome == OutcomeMoved {
				link = typeMovedFrom
			}
			b.add(Statement{Kind: Communication, Refs: []QName{id, previous}, Attrs: ofType(link)})
		}
		previous = id
	}
}

// addCheckpoints links the parts of a job: an attempt uses the checkpoint that an earlier one has generated.
func (b *builder) addCheckpoints(id QName, a *Attempt) {
	if a.Continues > 0 {
		b.addRelation(Usage, id, checkpointID(b.job.ID, a.Continues))
		earlier := AttemptID(b.job.ID, a.Continues)
		b.add(Statement{Kind: Communication, Refs: []QName{id, earlier}, Attrs: ofType(typeContinues)})
	}
	if c := a.Checkpoint; c != nil {
		l := ofType(typeCheckpoint)
		l.addText(nameLabel, "checkpoint of attempt "+strconv.FormatUint(a.Epoch, 10))
		l.addPositive(fedTerm("files"), c.Files)
		b.addFileEntity(checkpointID(b.job.ID, a.Epoch), l, "", c.SHA256, &c.Size)
		b.addRelation(Generation, checkpointID(b.job.ID, a.Epoch), id)
	}
}

// addSoftware adds the programs that the code needed, in the versions that the site had.
func (b *builder) addSoftware(id QName, a *Attempt) {
	for _, s := range a.Software {
		program := SoftwareID(s.Name, s.Version)
		b.add(Statement{Kind: Entity, ID: program, Attrs: softwareAttributes(&s, voprovTerm("version"))})
		b.addInfluence(id, program, typeRelated)
		if len(s.Packages) > 0 && a == &b.job.Attempts[len(b.job.Attempts)-1] { // so that they show without the steps
			b.addInfluence(b.jobID, program, typeRelated)
		}
	}
}

// addPartOf adds that one activity was a part of another.
func (b *builder) addPartOf(inner, outer QName) {
	b.add(Statement{Kind: Communication, Refs: []QName{inner, outer}, Attrs: ofType(typePartOf)})
}

func (b *builder) addAttempt(id QName, a *Attempt) {
	var l attrList
	l.addTypes(typeAttempt)
	l.addText(nameLabel, "attempt "+strconv.FormatUint(a.Epoch, 10))
	l.addText(nameSite, a.Site)
	l.addText(fedTerm("batchSystem"), a.Batch)
	l.addText(fedTerm("batchId"), a.BatchID)
	l.addText(fedTerm("node"), a.Node)
	l.addTime(fedTerm("leasedAt"), a.Leased)
	l.addTime(fedTerm("submittedAt"), a.Submitted)
	l.addTime(fedTerm("startedAt"), a.Started)
	l.addTime(fedTerm("endedAt"), a.Ended)
	l.addText(nameOutcome, a.Outcome)
	l.addExit(a)
	l.addPositive(fedTerm("memory"), a.MemoryBytes)
	l.addText(fedTerm("memoryChange"), a.MemoryChange)
	l.addFailure(a.Error)
	l.addText(fedTerm("imageDigest"), a.Image)
	start, end := b.attemptPeriod(a)
	if b.hasClockSkew(a, start, end) {
		l.add(fedTerm("clockSkew"), Boolean(true))
	}
	b.add(Statement{Kind: Activity, ID: id, Time: start, End: end, Attrs: l})
}

// attemptPeriod returns when an attempt began and ended by the site's clock. It includes the transfers: inputs arrive
// before the code starts, and results leave after it has ended.
func (b *builder) attemptPeriod(a *Attempt) (start, end time.Time) {
	start, end = a.Started, a.Ended
	includeStart := func(t time.Time) {
		if !t.IsZero() && (start.IsZero() || t.Before(start)) {
			start = t
		}
	}

	includeStart(a.Submitted)
	for i := range b.job.Transfers {
		t := &b.job.Transfers[i]
		if t.Epoch != a.Epoch {
			continue
		}
		includeStart(t.Started)
		if !end.IsZero() && t.Ended.After(end) {
			end = t.Ended
		}
	}
	return start, end
}

// clockTolerance is the difference between the clocks of site and coordinators that is not worth a note. An agent
// notices about as much.
const clockTolerance = 3 * time.Second

// hasClockSkew reports whether the site's clock was wrong: the attempt began before its lease, or ended after the
// coordinators had its results.
func (b *builder) hasClockSkew(a *Attempt, start, end time.Time) bool {
	leased := a.Leased
	if leased.IsZero() {
		leased = b.job.Created
	}
	if !start.IsZero() && start.Before(leased.Add(-clockTolerance)) {
		return true
	}
	return a.Outcome == OutcomeCommitted && !b.job.Ended.IsZero() && end.After(b.job.Ended.Add(clockTolerance))
}

// addOperators adds the programs that ran an attempt on behalf of the site.
func (b *builder) addOperators(id QName, a *Attempt) {
	if a.Site == "" {
		return
	}
	b.addSite(a.Site)
	site := SiteID(a.Site)
	b.add(Statement{Kind: Association, Refs: []QName{id, site}, Attrs: withRole("Provider")})

	addOperator := func(agent QName, name, version string) {
		if name == "" {
			return
		}
		b.addSoftwareAgent(agent, name)
		l := withRole("Operator")
		l.addText(fedTerm("softwareVersion"), version)
		b.add(Statement{Kind: Association, Refs: []QName{id, agent, b.planID}, Attrs: l})
		b.addRelation(Delegation, agent, site, id)
	}
	addOperator(SiteAgentID(a.Site), a.Agent.Name, a.Agent.Version)
	addOperator(BatchID(a.Site, a.Batch), a.Batch, "")
}

func (b *builder) addTransfers() {
	copies := map[QName]bool{}
	for i := range b.job.Transfers {
		t := &b.job.Transfers[i]
		var l attrList
		l.addTypes(typeTransfer)
		l.addText(fedTerm("direction"), t.Direction)
		l.addText(fedTerm("protocol"), t.Protocol)
		l.add(nameBytes, Long(t.Bytes))
		l.addPositive(fedTerm("files"), t.Files)
		l.addText(nameSHA256, t.SHA256)
		if t.Failed {
			l.add(nameOutcome, String("failed"))
		}
		id := TransferID(b.job.ID, t.N)
		b.add(Statement{Kind: Activity, ID: id, Time: t.Started, End: t.Ended, Attrs: l})
		b.addPartOf(id, AttemptID(b.job.ID, t.Epoch))

		switch {
		case t.Direction == TransferOut && t.Role != "":
			b.addRelation(Usage, id, ResultID(b.job.ID, t.Role))
		case t.Direction == TransferIn:
			b.addStagedCopy(id, t, copies)
		}
	}
}

// addStagedCopy adds the input that a transfer read, and the copy that it made at the site. A copy is generated once:
// if the same site fetches the input again, only the usage is added.
func (b *builder) addStagedCopy(id QName, t *Transfer, copied map[QName]bool) {
	for _, s := range b.usedInputs {
		if s.role != t.Role || s.number != t.Index && !(s.number == 0 && t.Index <= 1) {
			continue
		}
		b.addRelation(Usage, id, s.entity)
		site := b.siteOf(t.Epoch)
		replica := ReplicaID(b.job.ID, s.role, s.number, site)
		if t.Failed || t.InPlace || site == "" || copied[replica] {
			return
		}
		copied[replica] = true
		l := attrList{{nameType, Name(typeReplica)}, {nameSite, String(site)}}
		b.addFile(replica, l, "", s.sha, nil)
		b.add(Statement{Kind: Generation, Refs: []QName{replica, id}, Time: t.Ended})
		b.addRelation(Alternate, replica, s.entity)
		return
	}
}

// siteOf returns the site of an attempt.
func (b *builder) siteOf(epoch uint64) string {
	for _, a := range b.job.Attempts {
		if a.Epoch == epoch {
			return a.Site
		}
	}
	return ""
}
