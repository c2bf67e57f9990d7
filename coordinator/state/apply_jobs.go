package state

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// Limits of a job. They also apply to a draft that grows by updates.
const (
	MaxParameters = 1_000
	MaxInputs     = 100
	maxSecrets    = 100
	maxSpecBytes  = 128 << 10
	maxReason     = 1 << 10 // bytes
)

// createJob creates a job: as a draft, queued, or completed with the results of another job. A repeated command with
// the same id returns the existing job. sweep is that of c.Row.
func (t *tx) createJob(c *command.CreateJob, sweep *Sweep) *command.Result {
	if refusal := checkCreate(c); refusal != nil {
		return refusal
	}
	if j := t.job(c.Id); j != nil {
		if j.Owner != c.Owner || j.Digest != c.Digest {
			return refuse(command.Result_EXISTS, "job id %s is already used", c.Id)
		}
		return jobResult(j)
	}

	if refusal := t.checkVersion(c.Definition, c.Version, c.Digest); refusal != nil && c.Failure == "" {
		return refusal
	}
	spec := &Spec{Parameters: c.Parameters, Inputs: c.Inputs, Resources: c.Resources, Retry: c.Retry,
		SiteChoice: c.SiteChoice, CoordinatorVersion: c.CoordinatorVersion, IgnoredFields: c.IgnoredFields,
		MoreMemory: c.MoreMemory, Portals: c.Portals, After: c.After}
	if refusal := checkSpec(spec); refusal != nil {
		return refusal
	}
	if refusal := t.chooseSources(c, spec); refusal != nil {
		return refusal
	}
	if refusal := t.checkSources(spec.Inputs); refusal != nil {
		return refusal
	}

	j := &Job{
		Id: c.Id, Owner: c.Owner, Definition: c.Definition, DefinitionVersion: c.Version, Digest: c.Digest,
		Label: c.Label, LabelWords: labelWords(c.Label), Phase: string(uws.Pending), CreatedUs: t.now,
		MaxRunLimitSeconds: c.MaxRunLimitSeconds, MaxRetentionSeconds: c.MaxRetentionSeconds,
		HasSecrets: hasSecrets(spec), InputWords: inputWords(spec.Inputs), InputBytes: inputBytes(spec.Inputs),
		Notify: c.Notify, Priority: c.Priority, InputsShared: t.hasSecondRelease(), ReuseLater: c.ReuseLater,
		ForSlurm: c.ForSlurm,
	}
	if c.Failure == "" {
		j.Awaits = awaitedSources(spec.Inputs, spec.After)
	}
	if old := t.job(c.Replaces); c.AbortReplaced && old != nil && !isFinal(old) {
		t.abort(old, "job "+j.Id+" takes its place, because its inputs are made again", false)
	}
	t.setRunLimit(j, c.SiteChoice, c.RunLimitSeconds)
	if c.DestructionUs == 0 && c.RetentionSeconds > 0 {
		j.RetentionSeconds = c.RetentionSeconds
		j.DestructionUs = clampDestruction(addSeconds(t.now, c.RetentionSeconds), j)
	} else {
		chooseDestruction(j, c.DestructionUs)
	}
	if refusal := t.takePlace(j, c, sweep); refusal != nil {
		return refusal
	}
	t.put(keySpec(j.Id), spec)
	t.updateInputReferences(j.Id, nil, spec.Inputs)
	t.updateSecretReferences(j.Id, nil, spec.Parameters)

	if (c.Run || c.ReuseOf != "") && c.Failure == "" {
		if refusal := t.checkOpen(j.Definition); refusal != nil {
			return refusal
		}
	}
	switch {
	case c.Failure != "":
		t.queueJob(j)
		t.indexInputs(j, spec)
		t.failUnstarted(j, c.Failure, c.FailedBy)
	case c.ReuseOf != "":
		if refusal := t.reuseResults(j, spec, c.ReuseOf); refusal != nil {
			return refusal
		}
		t.indexInputs(j, spec)
	case c.Run:
		t.takeMemoryOfSweep(j, sweep)
		t.queueJob(j)
		t.indexInputs(j, spec)
		t.awaitInputs(j, spec)
	}
	if refusal := t.markGuestDraft(j); refusal != nil {
		return refusal
	}
	if refusal := t.checkUsage(nil, j, t.countInputs(j, nil, spec.Inputs)); refusal != nil {
		return refusal
	}
	t.useDraft(j)
	t.useSigned(j)
	t.saveJob(nil, j)
	return jobResult(j)
}

func checkCreate(c *command.CreateJob) *command.Result {
	switch {
	case !ids.ValidJob(c.Id):
		return refuse(command.Result_INVALID, "%.64q is not a job id", c.Id)
	case !ids.ValidStoredName(c.Definition) || !ids.ValidStoredVersion(c.Version):
		return refuse(command.Result_INVALID, "%.64q@%.64q does not name a definition", c.Definition, c.Version)
	case len(c.Owner) > maxText || len(c.Label) > maxText:
		return refuse(command.Result_TOO_LARGE, "the owner's name or the RUNID has more than %d bytes", maxText)
	case c.RunLimitSeconds < 0 || c.RetentionSeconds < 0 || c.DestructionUs < 0 ||
		c.MaxRunLimitSeconds < 0 || c.MaxRetentionSeconds < 0:
		return refuse(command.Result_INVALID, "a duration or a time is negative")
	}
	if refusal := checkPriority(c.Priority); refusal != nil {
		return refusal
	}
	return checkNotify(c.Notify, c.Owner)
}

// clampRunLimit limits a job's run limit to that of its definition. UWS 1.1, section 2.2.3.2, allows a server to do so.
func clampRunLimit(seconds int64, j *Job) int64 {
	greatest := j.MaxRunLimitSeconds
	if greatest > 0 && (seconds == 0 || seconds > greatest) {
		return greatest
	}
	return seconds
}

// clampDestruction limits a destruction time to the retention of the definition, which begins with the end of the job.
// 0 becomes the latest allowed time, or stays 0, which means never.
func clampDestruction(us int64, j *Job) int64 {
	if j.MaxRetentionSeconds > 0 {
		latest := addSeconds(max(j.CreatedUs, j.EndedUs), j.MaxRetentionSeconds)
		if us == 0 || us > latest {
			return latest
		}
	}
	return min(us, maxTimeUs)
}

// LatestDestruction returns the latest destruction time that a job can have now, 0 if it can be kept for ever.
func LatestDestruction(j *Job) int64 {
	if isExpiringDraft(j) {
		return j.GuestDraft.ExpiresUs
	}
	return clampDestruction(0, j)
}

// chooseDestruction sets the destruction time that a user chose; 0 means as late as possible. If the definition does
// not allow such a late time, the job has the greatest retention instead, which begins with its end.
func chooseDestruction(j *Job, us int64) {
	allowed := clampDestruction(us, j)
	setDestruction(j, allowed)
	j.RetentionSeconds = 0
	if allowed != us {
		j.RetentionSeconds = j.MaxRetentionSeconds
	}
}

func hasSecrets(s *Spec) bool {
	return slices.ContainsFunc(s.Parameters, func(p *command.Parameter) bool { return p.Secret })
}

// checkSpec refuses a spec that is too large or malformed.
func checkSpec(s *Spec) *command.Result {
	if len(s.Parameters) > MaxParameters || len(s.Inputs) > MaxInputs || proto.Size(s) > maxSpecBytes {
		return refuse(command.Result_TOO_LARGE,
			"a job has at most %d parameters, %d inputs and %d bytes of both", MaxParameters, MaxInputs, maxSpecBytes)
	}
	if refusal := checkSecrets(s.Parameters); refusal != nil {
		return refusal
	}
	if refusal := checkSiteChoice(s.SiteChoice); refusal != nil {
		return refusal
	}
	if refusal := checkAfter(s.After); refusal != nil {
		return refusal
	}
	for _, in := range s.Inputs {
		if in.Sha256 != "" && !ids.ValidSHA256(in.Sha256) || in.Size < 0 {
			return refuse(command.Result_INVALID, "input %.64q: its SHA-256 or size is malformed", in.Name)
		}
		if in.IsAwaited() && in.InputOf == "" && (!isSource(in.Awaits()) || len(in.FromResult) > maxText) {
			return refuse(command.Result_INVALID, "input %.64q does not name what it waits for", in.Name)
		}
		if in.Source == command.Input_URL || in.Awaits() != "" {
			continue
		}
		if in.Sha256 == "" && !in.Gone {
			return refuse(command.Result_INVALID, "input %.64q has no SHA-256", in.Name)
		}
		if in.Source != command.Input_JOB {
			continue
		}
		if !ids.ValidJob(in.FromJob) || len(in.FromResult) > maxText {
			return refuse(command.Result_INVALID, "input %.64q does not name a result of a job", in.Name)
		}
	}
	return nil
}

// updateInputReferences replaces the references of a job's old inputs by those of the new ones: to files, and to
// results of other jobs.
func (t *tx) updateInputReferences(id string, oldInputs, newInputs []*command.Input) {
	h := jobHolder(id, 0)
	names := map[string][]string{} // of the inputs that use a result, by key
	for _, in := range newInputs {
		if in.Sha256 != "" {
			t.addReferenceAt(h, in.Sha256, in.StoredSize(), in.HasStayedFile())
		}
		if in.Source == command.Input_JOB {
			k := keyUsedBy(in.FromJob, in.FromResult, id)
			if !slices.Contains(names[string(k)], in.Name) {
				names[string(k)] = append(names[string(k)], in.Name)
			}
			t.putBytes(k, []byte(strings.Join(names[string(k)], ",")))
		}
	}

	for _, in := range oldInputs {
		sameFile := func(other *command.Input) bool { return other.Sha256 == in.Sha256 }
		if in.Sha256 != "" && !slices.ContainsFunc(newInputs, sameFile) {
			t.removeReference(h, in.Sha256)
		}
		sameResult := func(other *command.Input) bool {
			return other.Source == in.Source && other.FromJob == in.FromJob && other.FromResult == in.FromResult
		}
		if in.Source == command.Input_JOB && !slices.ContainsFunc(newInputs, sameResult) {
			t.removeResultUse(id, in)
		}
		if !slices.ContainsFunc(newInputs, func(other *command.Input) bool { return other.FormerId == in.FormerId }) {
			t.removeFormerFile(id, in.FormerId)
		}
	}
}

// checkSources refuses inputs from jobs that have no complete results, or whose files are deleted. An input of an
// earlier job can be used as long as that job has its files, even if they came from a job that is deleted now.
func (t *tx) checkSources(inputs []*command.Input) *command.Result {
	for _, in := range inputs {
		if in.InputOf != "" {
			if !t.isInputOf(in.InputOf, in) {
				return refuse(command.Result_NOT_FOUND,
					"input %.64q: job %.64s has no such input, or its files were deleted", in.Name, in.InputOf)
			}
			continue
		}
		if in.Source != command.Input_JOB {
			continue
		}
		if j := t.job(in.FromJob); j == nil || j.Deleted || isArchived(j) || j.ResultsEpoch == 0 || j.Incomplete {
			return refuse(command.Result_NOT_FOUND, "input %.64q: job %s has no complete results, or they were deleted",
				in.Name, in.FromJob)
		}
	}
	return t.checkFolders(inputs)
}

// isInputOf reports whether a job has the file of in as an input, from the same source, and still has its files.
func (t *tx) isInputOf(id string, in *command.Input) bool {
	j := t.job(id)
	if j == nil || j.Deleted || isArchived(j) {
		return false
	}
	return slices.ContainsFunc(t.spec(id).Inputs, func(old *command.Input) bool {
		sameSource := old.Source == in.Source || old.Source == command.Input_GATHERED && in.IsAwaited()
		return old.Sha256 == in.Sha256 && sameSource && old.Upload == in.Upload &&
			old.FromJob == in.FromJob && old.FromResult == in.FromResult
	})
}

// updateJob changes a job. Parameters and inputs can change only in a draft.
func (t *tx) updateJob(c *command.UpdateJob) *command.Result {
	j := t.job(c.Id)
	if j == nil || j.Deleted {
		return refuseNoJob(c.Id)
	}
	isDraft := phase(j) == uws.Pending
	changesSpec := len(c.SetParameters)+len(c.SetInputs)+len(c.Unset) > 0 || c.Resources != nil || c.SiteChoice != nil ||
		c.MoreMemory != nil || c.After != nil
	changesRun := c.RunLimitSeconds != nil || c.Notify != nil || c.Priority != nil
	switch {
	case isArchived(j), changesSpec && !isDraft, changesRun && isFinal(j):
		return refuseJob(j, command.Result_ILLEGAL_PHASE, "this cannot be changed while the job is %s", j.Phase)
	case changesSpec && c.ReadVersion != 0 && c.ReadVersion != j.Version:
		return refuseJob(j, command.Result_CHANGED, "the job has changed")
	case c.GetRunLimitSeconds() < 0 || c.GetDestructionUs() < 0:
		return refuseJob(j, command.Result_INVALID, "a duration or a time is negative")
	case len(c.GetLabel()) > maxText:
		return refuseJob(j, command.Result_TOO_LARGE, "the RUNID has more than %d bytes", maxText)
	}
	if refusal := checkNotify(c.GetNotify(), j.Owner); refusal != nil {
		return refusal
	}
	if refusal := checkPriority(c.GetPriority()); refusal != nil {
		return refusal
	}
	if c.RunLimitSeconds != nil && levelOf(t.batch.meta) >= command.LevelSecondRelease {
		newest := new(Attempt)
		t.get(keyAttempt(j.Id, j.Epoch), newest)
		allowed := t.allowedRunLimit(j, t.spec(j.Id).SiteChoice, *c.RunLimitSeconds)
		if problem := runLimitProblem(j, newest, allowed); problem != "" {
			return refuseJob(j, command.Result_ILLEGAL_PHASE, "%s", problem)
		}
	}

	before, after := j, proto.CloneOf(j)
	t.markImportedDraft(after)
	adopt(after)
	if changesSpec {
		oldInputs := t.spec(j.Id).Inputs
		if refusal := t.updateSpec(after, c); refusal != nil {
			return refusal
		}
		t.addPortals(j.Id, c.Portals)
		added := t.countInputs(after, oldInputs, t.spec(j.Id).Inputs)
		if refusal := t.checkUsage(before, after, added); refusal != nil {
			return refusal
		}
	}
	if c.Label != nil {
		after.Label, after.LabelWords = *c.Label, labelWords(*c.Label)
	}
	if c.RunLimitSeconds != nil {
		t.setRunLimit(after, t.spec(j.Id).SiteChoice, *c.RunLimitSeconds)
	}
	if c.DestructionUs != nil {
		chooseDestruction(after, *c.DestructionUs)
	}
	if c.Notify != nil {
		after.Notify, after.NoticeUs = *c.Notify, 0
	}
	if c.Priority != nil {
		after.Priority = *c.Priority
	}
	t.saveJob(before, after)
	return jobResult(after)
}

// runLimitProblem returns why a job with its newest attempt cannot get a run limit, or "". A site keeps the limit of
// its lease, and so does its batch system. That includes a site that is silent and may come back.
func runLimitProblem(j *Job, newest *Attempt, seconds int64) string {
	if isFinal(j) || !j.AttemptOpen && !CanResume(j, newest) || clampRunLimit(seconds, j) == j.RunLimitSeconds {
		return ""
	}
	return fmt.Sprintf("the run limit stays %d s, because site %s has the job already; "+
		"for another limit, abort the job and submit it again", j.RunLimitSeconds, newest.Site)
}

// updateSpec changes parameters, inputs and resources of a draft.
func (t *tx) updateSpec(j *Job, c *command.UpdateJob) *command.Result {
	spec := t.spec(j.Id)
	oldInputs, oldParameters := slices.Clone(spec.Inputs), slices.Clone(spec.Parameters)

	for _, name := range c.Unset {
		spec.Parameters = slices.DeleteFunc(spec.Parameters, func(p *command.Parameter) bool { return p.Name == name })
		spec.Inputs = slices.DeleteFunc(spec.Inputs, func(in *command.Input) bool { return in.Name == name })
	}
	for _, p := range c.SetParameters {
		spec.Parameters = replaceByName(spec.Parameters, p)
	}
	spec.Inputs = slices.DeleteFunc(spec.Inputs, func(in *command.Input) bool { // an input may have several files
		return slices.ContainsFunc(c.SetInputs, func(set *command.Input) bool { return set.Name == in.Name })
	})
	spec.Inputs = append(spec.Inputs, c.SetInputs...)
	if c.Resources != nil {
		spec.Resources = c.Resources
	}
	if c.SiteChoice != nil {
		spec.SiteChoice = c.SiteChoice
	}
	if c.MoreMemory != nil {
		spec.MoreMemory = c.MoreMemory
	}
	if len(c.After.GetAll()) > 0 {
		spec.After = c.After
	} else if c.After != nil {
		spec.After = nil
	}

	if refusal := checkSpec(spec); refusal != nil {
		return refusal
	}
	if refusal := t.checkSources(c.SetInputs); refusal != nil {
		return refusal
	}
	j.HasSecrets, j.InputWords, j.InputBytes = hasSecrets(spec), inputWords(spec.Inputs), inputBytes(spec.Inputs)
	j.Awaits = awaitedSources(spec.Inputs, spec.After)
	t.put(keySpec(j.Id), spec)
	t.updateInputReferences(j.Id, oldInputs, spec.Inputs)
	t.updateSecretReferences(j.Id, oldParameters, spec.Parameters)
	return nil
}

// replaceByName replaces the parameter with the same name, or adds one.
func replaceByName(parameters []*command.Parameter, p *command.Parameter) []*command.Parameter {
	for i := range parameters {
		if parameters[i].Name == p.Name {
			parameters[i] = p
			return parameters
		}
	}
	return append(parameters, p)
}

// runJob queues a draft, or a job that waits for its user.
func (t *tx) runJob(c *command.RunJob) *command.Result {
	j := t.job(c.Id)
	if j == nil || j.Deleted {
		return refuseNoJob(c.Id)
	}
	switch phase(j) {
	case uws.Queued:
		return jobResult(j)
	case uws.Pending, uws.Held:
	default:
		return refuseJob(j, command.Result_ILLEGAL_PHASE, "a job that is %s cannot be run", j.Phase)
	}
	if phase(j) == uws.Pending {
		if refusal := t.checkOpen(j.Definition); refusal != nil {
			return refusal
		}
		if refusal := t.checkVersion(j.Definition, j.DefinitionVersion, j.Digest); refusal != nil {
			return refusal
		}
		spec := t.spec(j.Id)
		if refusal := checkNothingGone(j, spec); refusal != nil {
			return refusal
		}
		t.indexInputs(j, spec)
	}
	before, after := j, proto.CloneOf(j)
	adopt(after)
	unmarkGuestDraft(after)
	t.lowerRunLimit(after, t.spec(j.Id).SiteChoice)
	t.queueJob(after)
	after.Reason, after.Failure, after.FailedAttempts, after.NotBeforeUs = "", nil, 0, 0
	after.FruitlessParts = 0
	t.addPortals(j.Id, c.Portals)
	t.awaitInputs(after, t.spec(j.Id))
	if refusal := t.checkUsage(before, after, 0); refusal != nil {
		return refusal
	}
	t.saveJob(before, after)
	return jobResult(after)
}

// abortJob ends a job for its user.
func (t *tx) abortJob(c *command.AbortJob) *command.Result {
	j := t.job(c.Id)
	switch {
	case j == nil || j.Deleted:
		return refuseNoJob(c.Id)
	case c.LeavesChain && j.AwaitsRetry():
		return jobResult(t.leaveChain(j))
	case isFinal(j):
		return jobResult(j)
	case c.Epoch != 0 && (c.Epoch != j.Epoch || !j.AttemptOpen):
		return refuseJob(j, command.Result_STALE_EPOCH, "attempt %d is not the job's current attempt", c.Epoch)
	}
	return jobResult(t.abort(j, c.Reason, c.Epoch != 0)) // an epoch is given for run limits
}

// abort ends a job that has not ended. Its open attempt is marked as cancelling; CloseAttempt ends it when the site has
// stopped the code.
func (t *tx) abort(j *Job, reason string, overRunLimit bool) *Job {
	before, after := j, proto.CloneOf(j)
	adopt(after)
	after.OverRunLimit = overRunLimit
	if t.principal == j.Owner { // who knows it already
		after.Notify = ""
	}
	t.endJob(after, uws.Aborted, reason)
	if a := new(Attempt); after.AttemptOpen && t.get(keyAttempt(j.Id, j.Epoch), a) {
		a.Cancelling = true
		t.countCoreTime(j, a) // a deleted job has no owner any more when the attempt ends
		t.put(keyAttempt(j.Id, j.Epoch), a)
	}
	t.saveJob(before, after)
	return after
}

// endJob gives a job its final phase and removes the references to its secrets. The caller saves the job.
func (t *tx) endJob(j *Job, p uws.Phase, reason string) {
	setPhase(j, p)
	j.EndedUs, j.Reason, j.NotBeforeUs = t.now, usertext.Clip(reason, maxReason), 0
	j.Waiting, j.EndedFromLevel12 = false, levelOf(t.batch.meta) >= command.LevelThirdRelease
	t.keepResults(j)
	t.settleCheckpoint(j)
	if !j.HasSecrets {
		return
	}
	spec := new(Spec)
	if t.get(keySpec(j.Id), spec) {
		t.updateSecretReferences(j.Id, spec.Parameters, nil)
		for _, p := range spec.Parameters {
			p.Sha256, p.Size = "", 0
		}
		t.put(keySpec(j.Id), spec)
	}
	j.HasSecrets = false
}

// keepResults postpones the destruction of a job until its retention has passed from now. It does not change a time that
// the user chose.
func (t *tx) keepResults(j *Job) {
	if j.RetentionSeconds > 0 {
		setDestruction(j, clampDestruction(addSeconds(t.now, j.RetentionSeconds), j))
	}
}

// forJobs changes the jobs of a command. It refuses the command if one of them never existed.
func (t *tx) forJobs(jobs []string, change func(*Job)) *command.Result {
	if len(jobs) > command.MaxJobs {
		return refuse(command.Result_TOO_LARGE, "one request can change at most %d jobs", command.MaxJobs)
	}
	for _, id := range jobs {
		j := t.job(id)
		if j == nil {
			return refuseNoJob(id)
		}
		change(j)
	}
	return new(command.Result)
}

func (t *tx) deleteJobs(c *command.DeleteJobs) *command.Result {
	for _, id := range c.Ids {
		if result := t.publicResultOf(t.job(id)); result != nil {
			return refuse(command.Result_ILLEGAL_PHASE, "%s", result.WhyKept("job "+id))
		}
	}
	return t.forJobs(c.Ids, t.deleteJob)
}

// deleteJob hides a job from users and queues its purge. A job that has not ended is aborted first. A public job stays.
func (t *tx) deleteJob(j *Job) {
	if j.Deleted || t.publicResultOf(j) != nil {
		return
	}
	if !isFinal(j) {
		j = t.abort(j, "deleted by its user", false)
	}
	t.countBeforeDeletion(j)
	before, after := j, proto.CloneOf(j)
	after.Deleted, after.DeletedUs, after.Sharing = true, t.now, nil
	t.saveJob(before, after)
	t.putIndex(keyPurge(j.Id))
}

// archiveJob archives a job at its destruction time and queues the purge of its files. A job that has not ended is
// aborted first. But if its user did not choose the time, a job that waits or runs stays: its retention begins with its
// end.
func (t *tx) archiveJob(j *Job, c *command.ArchiveJobs) {
	if j.Deleted || isArchived(j) || j.DestructionUs == 0 || j.DestructionUs > c.DueUs {
		return
	}
	if isExpiringDraft(j) { // an archived job would keep its values for ever
		t.deleteJob(j)
		return
	}
	if phase(j) != uws.Pending && !isFinal(j) && j.RetentionSeconds > 0 {
		before, after := j, proto.CloneOf(j)
		after.DestructionUs = addSeconds(t.now, j.RetentionSeconds)
		t.saveJob(before, after)
		return
	}
	if c.Needed || t.isAwaited(j) {
		before, after := j, proto.CloneOf(j)
		after.DestructionUs = addSeconds(t.now, awaitedExtension)
		t.saveJob(before, after)
		return
	}

	due := j.DestructionUs
	if !isFinal(j) {
		j = t.abort(j, reasonArchived, false)
	}
	before, after := j, proto.CloneOf(j)
	setPhase(after, uws.Archived)
	after.Reason, after.DestructionUs = reasonArchived, due
	t.saveJob(before, after)
	t.putIndex(keyPurge(j.Id))
}
