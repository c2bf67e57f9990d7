package state

import (
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/usertext"
)

// Limits of a sweep.
const (
	MaxRows       = 100_000
	MaxSources    = 20  // sweeps from which it takes inputs row by row
	MaxHeldAtOnce = 200 // files of one HoldSweepFiles
	maxDependents = 100 // sweeps that take inputs from it row by row
)

// uploadLife is how long a sweep that only holds files waits for more files, or for its plan.
const uploadLife = 24 * time.Hour

// sweep returns a sweep, nil if there is none.
func (t *tx) sweep(id string) *Sweep {
	s := new(Sweep)
	if !ids.ValidSweep(id) || !t.get(keySweep(id), s) {
		return nil
	}
	return s
}

func refuseNoSweep() *command.Result {
	return refuse(command.Result_NOT_FOUND, "there is no such sweep")
}

// saveSweep stores a changed sweep with its next version, and updates all that follows from its record.
func (t *tx) saveSweep(after *Sweep) {
	before := t.sweep(after.Id)
	after.Version++
	switch {
	case after.HasWork() && !before.HasWork():
		t.resumeSweep(after)
	case before.HasWork() && !after.HasWork():
		t.endSweep(after)
	}
	t.put(keySweep(after.Id), after)
	t.rows = append(t.rows, rowChanges(before, after)...)
	t.replaceIndexKeys(sweepIndexKeys(before), sweepIndexKeys(after))
	if len(scriptKeysOf(after)) < len(scriptKeysOf(before)) || after.Digest != before.GetDigest() {
		t.reviewScript(before.GetDefinition(), before.GetDefinitionVersion())
	}

	recalls := before != nil && after.HasSurplus() && after.queueLimit() < before.queueLimit()
	recalls = recalls || changesArray(before, after)
	t.events = append(t.events, Event{Kind: SweepEvent, Job: after.Id, Owner: after.Owner, Recalls: recalls})
}

func (t *tx) resumeSweep(s *Sweep) {
	s.ResumedUs, s.EndedUs, s.ExpiresUs = t.now, 0, 0
	t.dropSweepNotice(s)
}

func (t *tx) endSweep(s *Sweep) {
	s.EndedUs, s.Problem = t.now, ""
	s.setExpiry()
	if s.Notify != "" && !s.Deleted && !s.Aborting { // whoever aborts it knows
		s.NoticeUs = t.now
		t.putBytes(keyNotice(s.Notify, s.Owner, s.NoticeUs, s.Id), []byte(s.Owner))
	}
}

// dropSweepNotice removes a notice that is not sent yet.
func (t *tx) dropSweepNotice(s *Sweep) {
	if s.NoticeUs != 0 {
		t.delete(keyNotice(s.Notify, s.Owner, s.NoticeUs, s.Id))
		s.NoticeUs = 0
	}
}

// setExpiry keeps the files of an ended sweep for as long as the results of its last job.
func (s *Sweep) setExpiry() {
	switch {
	case s.EndedUs == 0 || s.Expired || s.HasStopped() && s.WithoutJob() > 0:
		s.ExpiresUs = 0
	case s.GetDestructionUs() > 0:
		s.ExpiresUs = min(s.GetDestructionUs(), maxTimeUs)
	case s.RetentionSeconds > 0:
		s.ExpiresUs = addSeconds(s.EndedUs, s.RetentionSeconds)
	}
}

// namedSweep returns the sweep of an owner with a name. If there is none, it returns a new one with the id.
func (t *tx) namedSweep(id, owner, name string) (*Sweep, *command.Result) {
	if !ids.ValidSweep(id) || !ids.ValidSweepName(name) || len(owner) > maxText {
		return nil, refuse(command.Result_INVALID, "the id, name or owner of the sweep is malformed")
	}
	if known, found := t.getBytes(keySweepName(owner, name)); found {
		s := t.sweep(string(known))
		if s == nil || s.Pass.GetRelease() {
			return nil, refuse(command.Result_CHANGED, "the files of the sweep are being deleted; try again")
		}
		return s, nil
	}
	if t.has(keySweep(id)) {
		return nil, refuse(command.Result_CHANGED, "the sweep was deleted")
	}
	t.putBytes(keySweepName(owner, name), []byte(id))
	return &Sweep{Id: id, Owner: owner, Name: name, Counts: new(RowCounts)}, nil
}

func (t *tx) holdSweepFiles(c *command.HoldSweepFiles) *command.Result {
	isMalformed := func(f *command.File) bool { return !ids.ValidSHA256(f.GetSha256()) || f.Size < 0 }
	if len(c.Files) > MaxHeldAtOnce || slices.ContainsFunc(c.Files, isMalformed) {
		return refuse(command.Result_INVALID, "the files of a sweep are malformed")
	}
	s, refusal := t.namedSweep(c.Id, c.Owner, c.Name)
	if refusal != nil {
		return refusal
	}

	var added int64
	for _, f := range c.Files {
		if h := sweepHolder(s.Id, heldInput); !t.has(keyReference(f.Sha256, h)) {
			t.addReference(h, f.Sha256, f.Size)
			added += t.countJobOf(s.Owner, []*command.Input{{Sha256: f.Sha256, Size: t.contentSize(f.Sha256)}}, 1)
		}
	}
	if refusal := t.addLimitedBytes(s.Owner, added); refusal != nil {
		return refusal
	}

	if soonest := t.now + uploadLife.Microseconds(); s.Generation == 0 || s.Expired || s.ExpiresUs > 0 {
		s.ExpiresUs = max(s.ExpiresUs, soonest)
	}
	t.saveSweep(s)
	return &command.Result{Sweep: s.Id}
}

// addLimitedBytes counts bytes for an owner, and refuses more than its limit.
func (t *tx) addLimitedBytes(owner string, added int64) *command.Result {
	t.addBytes(owner, added, 0)
	u := t.usage(owner)
	if _, limit := t.limitsOf(owner); added > 0 && limit > 0 && u.Bytes > limit {
		return refuse(command.Result_OVER_LIMIT, "%s", u.OverLimitText(u.Bytes, limit))
	}
	return nil
}

func (t *tx) contentSize(sha string) int64 {
	c := new(Content)
	t.get(keyContent(sha), c)
	return c.Size
}

// savePlan creates a sweep, or gives it its next plan.
func (t *tx) savePlan(c *command.SaveSweep) *command.Result {
	s, refusal := t.namedSweep(c.Id, c.Owner, c.Name)
	switch {
	case refusal != nil:
		return refusal
	case s.Id == c.Id && s.Generation == c.Generation && proto.Equal(s.Plan, c.Plan):
		return &command.Result{Sweep: s.Id}
	case s.Id != c.Id || s.Generation+1 != c.Generation || s.Aborting && s.HasWork(),
		c.Revision != nil && *c.Revision != s.Revision:
		return refuse(command.Result_CHANGED, "the sweep has changed")
	}
	if refusal := t.checkPlan(s, c); refusal != nil {
		return refusal
	}

	if refusal := t.addLimitedBytes(s.Owner, c.Plan.Size-s.Plan.GetSize()); refusal != nil {
		return refusal
	}
	t.purgeReferences(sweepHolder(s.Id, heldPlan), nil, maxKeys)
	t.purgeReferences(sweepHolder(s.Id, heldSecret), nil, maxKeys)
	t.addReference(sweepHolder(s.Id, heldPlan), c.Plan.Sha256, c.Plan.Size)
	for _, p := range c.Secrets {
		t.addReference(sweepHolder(s.Id, heldSecret), p.Sha256, p.Size)
	}

	if s.Generation == 0 {
		s.CreatedUs = t.now
	}
	t.dropSweepNotice(s)
	if s.Digest != c.Digest { // another version of the code has other needs and limits
		s.RaisedMemory = nil
	}
	if c.Rows != s.Rows {
		t.countRowChange(s)
	}
	s.NewFailures, s.OtherVersions = 0, c.OtherVersions
	s.outdateArray()
	s.SlurmArray = s.SlurmArray || c.SlurmArray
	s.limit(c.Limits)
	s.Generation, s.Plan, s.Rows, s.Varies = c.Generation, c.Plan, c.Rows, c.Varies
	s.Definition, s.DefinitionVersion, s.Digest = c.Definition, c.Version, c.Digest
	s.Sources, s.Notify, s.RetentionSeconds = uniqueNames(slices.Clone(c.Sources)), c.Notify, c.RetentionSeconds
	s.Aborting, s.Expired, s.Problem = false, false, ""
	if s.GetDestructionUs() > 0 && s.GetDestructionUs() <= t.now {
		s.DestructionUs = nil
	}
	if c.DestructionUs != nil {
		s.keepUntil(*c.DestructionUs)
	}
	s.unsettle()
	t.saveSweep(s)
	return &command.Result{Sweep: s.Id}
}

func (t *tx) checkPlan(s *Sweep, c *command.SaveSweep) *command.Result {
	if !ids.ValidSHA256(c.Plan.GetSha256()) || c.Plan.Size < 0 || c.Rows < max(1, s.Rows) || c.Rows > MaxRows ||
		len(c.Sources) > MaxSources || len(c.Varies) > maxText || c.RetentionSeconds < 0 || c.GetDestructionUs() < 0 ||
		!ids.ValidStoredName(c.Definition) || !ids.ValidStoredVersion(c.Version) ||
		slices.ContainsFunc(c.Secrets, func(p *command.Parameter) bool { return !p.Secret }) {
		return refuse(command.Result_INVALID, "the sweep is malformed")
	}
	for _, refusal := range []*command.Result{
		t.checkVersion(c.Definition, c.Version, c.Digest), t.checkOpen(c.Definition), checkSecrets(c.Secrets),
		checkNotify(c.Notify, c.Owner),
	} {
		if refusal != nil {
			return refusal
		}
	}

	for _, id := range c.Sources {
		source := t.sweep(id)
		switch {
		case slices.Contains(s.Sources, id):
		case !source.IsVisible() || source.Owner != s.Owner:
			return refuse(command.Result_NOT_FOUND, "a sweep from which this sweep takes inputs was deleted")
		case t.dependsOn(id, s.Id, map[string]bool{}):
			return refuse(command.Result_INVALID, "%s needs results of %s, so they would wait for each other",
				source.Name, s.Name)
		case len(t.storedKeys(prefixDependents(id), maxDependents)) == maxDependents:
			return refuse(command.Result_TOO_LARGE, "at most %d sweeps can take inputs from %s", maxDependents, source.Name)
		}
	}
	return nil
}

// dependsOn reports whether a sweep is another one, or takes inputs from it through any number of sweeps.
func (t *tx) dependsOn(id, other string, seen map[string]bool) bool {
	if id == other || seen[id] {
		return id == other
	}
	seen[id] = true
	return slices.ContainsFunc(t.sweep(id).GetSources(), func(source string) bool {
		return t.dependsOn(source, other, seen)
	})
}

// unsettle marks that rows may be outdated, and refuses what the leader has decided before.
func (s *Sweep) unsettle() {
	s.Unsettled = true
	s.Revision++
}

// restartPass returns the pass of a sweep, which begins with the first job again.
func (s *Sweep) restartPass() *SweepPass {
	if s.Pass == nil {
		s.Pass = new(SweepPass)
	}
	s.Pass.Next = ""
	return s.Pass
}

func (s *Sweep) keepUntil(us int64) {
	s.DestructionUs, s.restartPass().Keep = &us, true
}

func (t *tx) changeSweep(c *command.ChangeSweep) *command.Result {
	s := t.sweep(c.Id)
	switch {
	case s == nil || s.Deleted:
		return refuseNoSweep()
	case c.GetDestructionUs() < 0:
		return refuse(command.Result_INVALID, "a time is negative")
	}
	if c.Delete {
		if result := t.publicResultOfSweep(s.Id); result != nil {
			return refuse(command.Result_ILLEGAL_PHASE, "%s", result.WhyKept("a row of sweep "+s.Name))
		}
	}

	if c.Share != nil {
		if refusal := t.shareSweep(s, c.Share); refusal != nil {
			return refusal
		}
	}
	if c.DestructionUs != nil {
		s.keepUntil(*c.DestructionUs)
		s.ExpiresUs = 0
		if *c.DestructionUs == 0 {
			s.RetentionSeconds = t.longestRetention(s)
		}
		s.setExpiry()
	}
	if c.Problem != nil && s.HasWork() {
		s.Problem = usertext.Clip(*c.Problem, maxReason)
	}
	if c.Paused != nil {
		if s.Paused = *c.Paused; !s.Paused {
			s.NewFailures = 0
		}
	}
	if c.NoSlurmArray != "" {
		s.leaveSlurm(c.NoSlurmArray)
	}
	s.limit(c.Limits)
	if c.Abort && (c.LeavesChain || !s.HasEnded()) {
		s.Aborting, s.Paused, s.NewFailures = true, false, 0
		s.restartPass()
		s.unsettle()
	}

	isDue := s.ExpiresUs > 0 && s.ExpiresUs <= c.ExpireUs
	if isDue {
		s.Expired, s.ExpiresUs, s.restartPass().Release = true, 0, true
	}
	if c.Delete || isDue && s.Generation == 0 {
		t.deleteSweep(s)
	}
	t.saveSweep(s)
	return &command.Result{Sweep: s.Id}
}

// longestRetention returns for how long the definition allows to keep the jobs of a sweep; 0 is for ever.
func (t *tx) longestRetention(s *Sweep) int64 {
	for _, k := range t.storedKeys(prefixSweepJobs(s.Id), 1) {
		return t.job(lastID(k)).GetMaxRetentionSeconds()
	}
	return s.RetentionSeconds
}

func (t *tx) shareSweep(s *Sweep, c *command.ShareJob) *command.Result {
	if s.Sharing == nil {
		s.Sharing = new(Sharing)
	}
	if refusal := s.Sharing.change(c); refusal != nil {
		return refusal
	}
	t.audit(&AuditEntry{Action: actionShare, Kind: "sweep", Name: s.Name, User: s.Owner, Details: s.Sharing.describe()})

	// Jobs get all readers of the sweep, and lose those that an unfinished pass was to remove, too.
	pass := s.restartPass()
	pass.Share = &command.ShareJob{
		AddUsers: s.Sharing.Users, AddGroups: s.Sharing.Groups,
		RemoveUsers:  changedNames(pass.Share.GetRemoveUsers(), c.RemoveUsers, s.Sharing.Users),
		RemoveGroups: changedNames(pass.Share.GetRemoveGroups(), c.RemoveGroups, s.Sharing.Groups),
	}
	return nil
}

// unshareSweeps is unshareWith for sweeps and a group.
func (t *tx) unshareSweeps(group string) bool {
	const sweepsAtOnce = 20
	keys := t.storedKeys(prefixSharedSweeps(Reader{Name: group, IsGroup: true}), sweepsAtOnce)
	for _, k := range keys {
		t.changeSweep(&command.ChangeSweep{Id: lastID(k), Share: &command.ShareJob{RemoveGroups: []string{group}}})
	}
	return len(keys) == 0
}

// deleteSweep hides a sweep and frees its name. Its pass deletes the rest.
func (t *tx) deleteSweep(s *Sweep) {
	if s.IsVisible() {
		t.audit(&AuditEntry{Action: "delete", Kind: "sweep", Name: s.Name, User: s.Owner, Details: "of " + s.Definition})
	}
	t.dropSweepNotice(s)
	t.delete(keySweepName(s.Owner, s.Name))
	t.addBytes(s.Owner, -s.Plan.GetSize(), 0)
	s.Deleted, s.Pass = true, &SweepPass{Release: true}
	s.Revision++
}

// isHalfFull reports whether a command that works through a long list must stop, so that it stays within its limits.
func (t *tx) isHalfFull() bool { return len(t.writeOrder) > maxKeys/4 || t.size > maxBytes/4 }

// passSweep does a part of what a change of a sweep means for its jobs and files.
func (t *tx) passSweep(c *command.PassSweep) *command.Result {
	s := t.sweep(c.Id)
	if s.GetPass() == nil {
		return &command.Result{Done: true}
	}
	next, done := t.passJobs(s)
	done = done && (!s.Pass.Release || t.releaseFiles(s))
	if done && s.Deleted {
		done = t.purgePrefix(prefixRows(s.Id), maxKeys/2) && t.purgePrefix(prefixRowChanges(s.Id), maxKeys/2)
	}
	if done && s.Deleted {
		t.purgeReferences(sweepHolder(s.Id, heldPlan), nil, maxKeys)
		t.replaceIndexKeys(sweepIndexKeys(s), nil)
		t.delete(keySweep(s.Id))
		return &command.Result{Done: true}
	}

	s = t.sweep(c.Id) // its jobs have changed its counts
	if s.Pass.Next = next; done {
		s.Pass = nil
	}
	t.saveSweep(s)
	return &command.Result{Done: done}
}

// passJobs changes the next jobs of a sweep. It returns where to continue, and whether all are done.
func (t *tx) passJobs(s *Sweep) (next string, done bool) {
	const jobsAtOnce, afterAll = 200, "~"
	prefix := prefixSweepJobs(s.Id)
	keys := t.storedKeysFrom(prefix, slices.Clone(prefix).raw(s.Pass.Next), jobsAtOnce+1)
	for i, k := range keys {
		if i == jobsAtOnce || t.isHalfFull() {
			return lastID(k), false
		}
		if j := t.job(lastID(k)); j != nil {
			t.passJob(s, j)
		}
	}
	return afterAll, !t.isHalfFull()
}

func (t *tx) passJob(s *Sweep, j *Job) {
	if s.Deleted {
		t.deleteJob(j)
		return
	}
	if s.Aborting && !isFinal(j) {
		j = t.abort(j, "its sweep was aborted", false)
	}
	j = t.passMemory(s, t.holdBack(j))
	if s.Pass.Keep && !isArchived(j) && j.DestructionUs != 0 {
		after := proto.CloneOf(j)
		if chooseDestruction(after, s.GetDestructionUs()); after.DestructionUs == 0 || after.DestructionUs > j.DestructionUs {
			t.saveJob(j, after)
		}
	}
	if share := s.Pass.Share; share != nil { // a job with too many readers of its own keeps them
		t.changeSharing(j.Id, func(sharing *Sharing) *command.Result { return sharing.change(share) })
	}
}

// releaseFiles removes some references to the inputs and secrets of a sweep, and reports whether none is left.
func (t *tx) releaseFiles(s *Sweep) bool {
	h := sweepHolder(s.Id, heldInput)
	keys := t.storedKeys(newKey(tagReferenceOf).raw(string(h)), MaxHeldAtOnce/2)
	for _, k := range keys {
		sha := hexSHA(k[len(k)-32:])
		t.addBytes(s.Owner, -t.countJobOf(s.Owner, []*command.Input{{Sha256: sha, Size: t.contentSize(sha)}}, -1), 0)
		t.removeReference(h, sha)
	}
	return len(keys) == 0 && t.purgeReferences(sweepHolder(s.Id, heldSecret), nil, math.MaxInt32)
}
