package state

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// An imported job has no attempt. Like a job with reused results, it has its manifest under importedEpoch.
const importedEpoch = 1

// MaxImportedMessage returns the greatest length in bytes of the message of an imported job in a phase.
func MaxImportedMessage(p uws.Phase) int {
	if p == uws.Error {
		return 4 << 10
	}
	return maxReason
}

func (t *tx) importJobs(c *command.ImportJobs) *command.Result {
	if c.Source == "" || len(c.Source) > maxText {
		return refuse(command.Result_INVALID, "the name of the source must have 1 to %d bytes", maxText)
	}
	r := new(command.Result)
	for _, job := range c.Jobs {
		r.Imported = append(r.Imported, t.importJob(c.Source, job))
	}
	if len(t.changes) > 0 {
		details := fmt.Sprintf("jobs of %s: %d", c.Source, len(t.changes))
		t.audit(&AuditEntry{Action: "import", Kind: "cluster", Details: details})
	}
	return r
}

// importJob adds or replaces a job. If it refuses the job, it has written nothing.
func (t *tx) importJob(source string, c *command.ImportedJob) *command.ImportOutcome {
	if refusal := checkImported(c); refusal != nil {
		return refusedImport(refusal)
	}
	former, id := new(FormerJob), c.Request.Id
	known := t.get(keyFormerJob(c.FormerId), former)
	if known {
		id = former.Job
	}
	before := t.job(id)
	switch outcome := former.Outcome(source, before); {
	case !known && before != nil:
		return refusedImport(refuse(command.Result_EXISTS, "job id %s is already used", id))
	case c.Repairs > 0:
		if former.Source != source || !before.IsRepairable() || before.Version != c.Repairs {
			return refusedImport(refuse(command.Result_CHANGED, "the job has changed during its repair; import it again"))
		}
	case known && outcome.Kind != command.ImportOutcome_REPLACED:
		return outcome
	}

	inputs, notes := t.findFormerInputs(id, c.Request.Inputs)
	spec := &Spec{
		Parameters: c.Request.Parameters, Inputs: inputs, Resources: c.Request.Resources, Retry: c.Request.Retry,
		FormerLogs: c.Logs, FormerAliases: c.Aliases, FormerSpares: c.Spares,
	}
	j := importedRecord(id, c, spec)
	if refusal := t.checkImportedAgainstState(j, spec, c); refusal != nil {
		return refusedImport(refusal)
	}

	outcome := &command.ImportOutcome{Kind: command.ImportOutcome_ADDED, Job: id, Notes: notes}
	if before == nil {
		j.CreatedUs = t.uniqueCreation(c.CreatedUs)
		t.put(keyFormerJob(c.FormerId), &FormerJob{FormerId: c.FormerId, Job: id, Source: source})
	} else {
		outcome.Kind = command.ImportOutcome_REPLACED
		j.Owner, j.CreatedUs, j.Version = before.Owner, before.CreatedUs, before.Version
		j.Sharing, j.DestructionUs = before.Sharing, before.DestructionUs
		j.HistoryOf = before.HistoryOf
	}
	t.setImportedTimes(j, c)
	if c.Repairs > 0 {
		j = repairedRecord(before, j)
	}
	if before != nil && t.isSameImport(before, j, spec, c) {
		outcome.Kind = command.ImportOutcome_KEPT
		return outcome
	}
	t.storeImported(before, j, spec, c)
	return outcome
}

// repairedRecord returns the record of a job that has got the files of another import. All else stays as it is, unless
// the job was ARCHIVED for lack of these files.
func repairedRecord(before, imported *Job) *Job {
	if isArchived(before) && !isArchived(imported) {
		imported.Label, imported.LabelWords, imported.DestructionUs = before.Label, before.LabelWords, 0
		imported.Former.Public = before.Former.Public
		return imported
	}

	j := proto.CloneOf(before)
	j.InputWords, j.InputBytes = imported.InputWords, imported.InputBytes
	j.ResultWords, j.ResultBytes = imported.ResultWords, imported.ResultBytes
	j.ResultsEpoch, j.Incomplete = imported.ResultsEpoch, imported.Incomplete
	j.Former.KeepsLogs = imported.Former.KeepsLogs
	if j.QueuedUs == 0 {
		j.QueuedUs = imported.QueuedUs
	}
	return j
}

func refusedImport(refusal *command.Result) *command.ImportOutcome {
	return &command.ImportOutcome{Kind: command.ImportOutcome_REFUSED, Notes: []string{refusal.Message}}
}

// checkImported refuses a job that is malformed.
func checkImported(c *command.ImportedJob) *command.Result {
	isWrongTime := func(us int64) bool { return us < 0 || us > maxTimeUs }
	isWrongLog := func(l *command.LogFile) bool { return !ids.ValidSHA256(l.Sha256) || l.Size < 0 }
	isWrongSpare := func(in *command.Input) bool {
		return in.Source != command.Input_UPLOAD || !ids.ValidSHA256(in.Sha256) || in.Size < 0
	}
	p := uws.Phase(c.Phase)
	hasManifest := c.LastPart != nil || c.Repairs > 0 && c.StagedParts > 0
	switch {
	case c.Request == nil || c.FormerId == "" || len(c.FormerId) > MaxFormerID || len(c.BatchId) > MaxFormerID:
		return refuse(command.Result_INVALID, "the former id is missing, or it or the batch id has more than %d bytes",
			MaxFormerID)
	case p != uws.Pending && !p.Final():
		return refuse(command.Result_INVALID,
			"the phase is %.20q; it must be PENDING, COMPLETED, ERROR, ABORTED or ARCHIVED", c.Phase)
	case c.CreatedUs < 1e6 || slices.ContainsFunc([]int64{c.CreatedUs, c.StartedUs, c.EndedUs}, isWrongTime):
		return refuse(command.Result_INVALID, "the time of creation is missing, or a time is not between 1970 and 9999")
	case p == uws.Pending && (len(c.Outputs)+len(c.Logs) > 0 || c.LastPart != nil):
		return refuse(command.Result_INVALID, "a job that is PENDING has no results or logs")
	case c.Unended && p != uws.Pending && p != uws.Error:
		return refuse(command.Result_INVALID, "a job that has not ended must be imported as PENDING or ERROR")
	case len(c.Spares) > MaxInputs || slices.ContainsFunc(c.Spares, isWrongSpare):
		return refuse(command.Result_INVALID, "the job has over %d unused uploads, or one of them is malformed", MaxInputs)
	case len(c.Aliases) > command.MaxFormerAliases:
		return refuse(command.Result_TOO_LARGE, "the files of a job have at most %d further ids", command.MaxFormerAliases)
	case c.Repairs > 0 && (c.Unended || p == uws.Pending):
		return refuse(command.Result_INVALID, "a job that has not ended cannot complete one that has")
	case slices.ContainsFunc(c.Logs, isWrongLog), hasSecrets(&Spec{Parameters: c.Request.Parameters}),
		c.StagedParts < 0 || c.StagedParts >= maxParts, (len(c.Outputs) > 0) != hasManifest:
		return refuse(command.Result_INVALID, "a log, a parameter or the manifest is malformed")
	case c.LastPart != nil && !validImportedPart(c.LastPart):
		return refuse(command.Result_INVALID, "a file of the results is malformed")
	}
	return checkCreate(c.Request)
}

func validImportedPart(part *command.ImportedPart) bool {
	isTooLong := func(f *command.File) bool {
		return len(f.FormerId) > MaxFormerID || len(f.Output)+len(f.Path) >= maxText
	}
	lacksContent := func(f *command.File) bool { return !ids.ValidSHA256(f.Sha256) || f.Size < 0 }
	all := slices.Concat(part.GetFiles(), part.GetGone())
	if len(all) == 0 || len(all) > command.MaxImportedPart {
		return false
	}
	return !slices.ContainsFunc(all, isTooLong) && !slices.ContainsFunc(part.Files, lacksContent)
}

// checkImportedAgainstState refuses a job whose owner, definition or staged parts are missing.
func (t *tx) checkImportedAgainstState(j *Job, spec *Spec, c *command.ImportedJob) *command.Result {
	if j.Owner != "" && !t.has(keyUser(j.Owner)) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", j.Owner)
	}
	refusal := t.checkVersion(j.Definition, j.DefinitionVersion, j.Digest)
	if refusal != nil && refusal.Code != command.Result_CLOSED { // old jobs have withdrawn versions
		return refusal
	}
	if c.StagedParts > 0 {
		staged := &command.Manifest{Parts: c.StagedParts, Hash: c.StagedHash}
		if refusal := t.checkManifest(j, &Attempt{Job: j.Id, Epoch: importedEpoch}, staged); refusal != nil {
			return refusal
		}
	}
	return checkSpec(spec)
}

// importedRecord returns the record of a job without its times. It has no retention, so it stays until a user acts.
func importedRecord(id string, c *command.ImportedJob, spec *Spec) *Job {
	r, p := c.Request, uws.Phase(c.Phase)
	j := &Job{
		Id: id, Owner: r.Owner, Definition: r.Definition, DefinitionVersion: r.Version, Digest: r.Digest, Phase: c.Phase,
		Label: r.Label, LabelWords: labelWords(r.Label), Reason: usertext.Clip(c.Message, maxReason), Seen: p.Final(),
		RunLimitSeconds: r.RunLimitSeconds, MaxRunLimitSeconds: r.MaxRunLimitSeconds,
		InputWords: inputWords(spec.Inputs), InputBytes: inputBytes(spec.Inputs),
		Former: &Former{Id: c.FormerId, BatchId: c.BatchId, Public: c.Public, Unended: c.Unended || p == uws.Pending},
	}
	if p == uws.Error {
		j.Failure = &Failure{
			Class: string(definition.ClassDefinition), Message: usertext.Clip(c.Message, MaxImportedMessage(p)),
		}
		if c.Unended {
			j.Failure.Class = string(definition.ClassLost)
		}
	}
	if p == uws.Pending {
		j.RunLimitSeconds = clampRunLimit(r.RunLimitSeconds, j)
	}
	if p == uws.Completed || len(c.Outputs) > 0 {
		j.ResultsEpoch, j.Incomplete = importedEpoch, p == uws.Error || p == uws.Aborted
		j.ResultWords, j.ResultBytes = resultWords(c.Outputs), outputBytes(c.Outputs)
	}
	j.Former.Words = labelWords(c.FormerId)
	j.Former.KeepsLogs = c.KeepsLogs && p == uws.Archived
	return j
}

// uniqueCreation returns a time in the same second that no other imported job has. Lists and their cursors need that.
func (t *tx) uniqueCreation(us int64) int64 {
	us -= us % 1e6
	second := new(ImportedSecond)
	t.get(keyImportedSecond(us), second)
	t.put(keyImportedSecond(us), &ImportedSecond{Jobs: second.Jobs + 1})
	return us + second.Jobs
}

// setImportedTimes sets the times that follow the creation, so that they are in order.
func (t *tx) setImportedTimes(j *Job, c *command.ImportedJob) {
	if !isFinal(j) {
		return
	}
	if c.StartedUs > 0 {
		j.StartedUs = max(c.StartedUs, j.CreatedUs)
	}
	if c.StartedUs > 0 || j.ResultsEpoch > 0 { // otherwise it has ended as a draft
		j.QueuedUs = max(j.StartedUs, j.CreatedUs)
	}
	j.EndedUs = max(c.EndedUs, j.StartedUs, j.CreatedUs)
	if isArchived(j) {
		j.DestructionUs = max(t.now, j.EndedUs)
	}
}

func importedResults(c *command.ImportedJob) *Results {
	results := &Results{Epoch: importedEpoch}
	for _, o := range c.Outputs {
		if o.Files == 0 && o.GoneFiles > 0 {
			results.Gone = append(results.Gone, o)
		} else {
			results.Outputs = append(results.Outputs, o)
		}
	}
	if c.LastPart != nil {
		results.Parts = c.StagedParts + 1
	} else if c.Repairs > 0 {
		results.Parts = c.StagedParts
	}
	return results
}

// isSameImport reports whether replacing a job would change nothing.
func (t *tx) isSameImport(before, after *Job, spec *Spec, c *command.ImportedJob) bool {
	results := new(Results)
	return proto.Equal(before, after) && proto.Equal(t.spec(before.Id), spec) &&
		(!t.get(keyResults(before.Id), results) || proto.Equal(results, importedResults(c)))
}

// storeImported writes a job. before is the job that it replaces, or nil.
func (t *tx) storeImported(before, j *Job, spec *Spec, c *command.ImportedJob) {
	old := new(Spec)
	if before != nil {
		old = t.spec(j.Id)
		t.unindexImported(before, old)
	}
	t.put(keySpec(j.Id), spec)
	t.updateInputReferences(j.Id, old.Inputs, spec.Inputs)
	for _, l := range spec.FormerLogs {
		t.addReference(logHolder(j.Id, 0), l.Sha256, l.Size)
	}
	if c.LastPart != nil {
		t.storeImportedPart(j.Id, c.StagedParts, c.LastPart)
	}
	if j.ResultsEpoch > 0 {
		t.put(keyResults(j.Id), importedResults(c))
	}
	for _, in := range spec.Inputs {
		if in.Source == command.Input_UPLOAD {
			t.addFormerFile(&FormerFile{Job: j.Id, File: in, Part: importedResults(c).Parts - 1})
		}
	}
	t.updateSpares(j.Id, old.FormerSpares, spec.FormerSpares)
	t.updateFormerAliases(j.Id, old.FormerAliases, spec.FormerAliases)

	t.useDraft(j)
	t.saveJob(before, j)
	if j.QueuedUs > 0 {
		t.indexInputs(j, spec)
	}
	if before != nil && isFinal(before) && isFinal(j) { // saveJob adds them only when a job ends
		for _, k := range t.searchKeys(j) {
			t.putIndex(k)
		}
	}
	if isArchived(j) {
		t.putIndex(keyPurge(j.Id))
	}
}

// unindexImported removes what the replacement of a job would not overwrite.
func (t *tx) unindexImported(j *Job, spec *Spec) {
	t.releaseDraft(j)
	if !isFinal(j) {
		return
	}
	for _, k := range t.searchKeys(j) {
		t.delete(k)
	}
	for _, in := range spec.Inputs {
		if entity := entityOfInput(in); entity != "" {
			t.removeUse(j, entity, in.Sha256)
		}
	}
	for _, l := range spec.FormerLogs {
		t.removeReference(logHolder(j.Id, 0), l.Sha256)
	}
	t.delete(keyResults(j.Id))
}

// stageImport stores a part of the manifest of a job that is not imported yet, or can be replaced or repaired.
func (t *tx) stageImport(c *command.StageImport) *command.Result {
	if !ids.ValidJob(c.Job) || c.Number < 0 || c.Number >= maxParts || !validImportedPart(c.Part) {
		return refuse(command.Result_INVALID, "a file of the results is malformed")
	}
	j, results := t.job(c.Job), new(Results)
	t.get(keyResults(c.Job), results)
	isAddition := c.Repairs && j.IsRepairable() && c.Number >= results.Parts
	if j == nil || j.IsReplaceable() || isAddition {
		t.storeImportedPart(c.Job, c.Number, c.Part)
	}
	return new(command.Result)
}

func (t *tx) storeImportedPart(job string, number int32, part *command.ImportedPart) {
	old := new(ManifestPart)
	t.get(keyPart(job, importedEpoch, number), old)
	for _, f := range slices.Concat(old.Files, old.Gone) {
		if indexed := t.formerFile(f.FormerId); indexed.GetFile().GetSha256() == f.Sha256 {
			t.removeFormerFile(job, f.FormerId)
		}
	}
	t.storePart(job, importedEpoch, number, part.Files)
	stored := &ManifestPart{Files: part.Files, Gone: part.Gone}
	t.put(keyPart(job, importedEpoch, number), stored) // its hash does not cover former ids
	for _, f := range slices.Concat(part.Files, part.Gone) {
		isMember := slices.Contains(part.Collections, f.Output)
		t.addFormerFile(&FormerFile{Job: job, File: resultAsInput(job, f, isMember), Part: number})
	}
}

// checkNothingGone refuses to run an imported draft that lacks an input file.
func checkNothingGone(j *Job, spec *Spec) *command.Result {
	i := slices.IndexFunc(spec.Inputs, (*command.Input).GetGone)
	if i < 0 {
		return nil
	}
	return refuseJob(j, command.Result_INVALID, "input %.64q: the job was imported without one of its files; give "+
		"this input again", spec.Inputs[i].Name)
}

// adopt makes an imported draft a job like others, because a user acts on it. The caller saves the job.
func adopt(j *Job) {
	if j.IsAsImported() && phase(j) == uws.Pending {
		j.Former.Adopted = true
	}
}
