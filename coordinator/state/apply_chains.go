package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/usertext"
	"consort/shared/uws"
)

const (
	// MaxGatheredAtOnce is how many results one GatherRows can have.
	MaxGatheredAtOnce = 100
	// MaxDependencies is how many jobs, sweeps and rows one command.After can name.
	MaxDependencies = 100

	// awaitedExtension is by how many seconds the destruction of an awaited job is postponed, again and again.
	awaitedExtension = 3600
)

// WaitingLimit returns how many jobs of an owner can wait for other jobs. maxJobs is its limit of jobs; 0 is none.
func WaitingLimit(maxJobs int64) int64 {
	const greatest, factor = 10_000, 10
	if maxJobs == 0 {
		return greatest
	}
	return min(maxJobs, greatest/factor) * factor
}

func checkAfter(after *command.After) *command.Result {
	targets := after.Targets()
	isMalformed := func(d *command.Dependency) bool { return !isSource(d.Source) }
	if len(targets) > MaxDependencies || slices.ContainsFunc(targets, isMalformed) {
		return refuse(command.Result_INVALID, "the dependencies of the job are malformed")
	}
	return nil
}

// awaitInputs lets a job that was just queued wait, if it has dependencies or AWAITED inputs. The caller saves the job.
func (t *tx) awaitInputs(j *Job, spec *Spec) {
	if spec.After != nil && j.SourcesReadUs == 0 { // a job that was HELD has waited already
		j.Waiting = true
		j.Reason = "waits for other jobs"
	}
	if !slices.ContainsFunc(spec.Inputs, (*command.Input).IsAwaited) {
		return
	}
	pending := slices.DeleteFunc(slices.Clone(spec.Inputs), func(in *command.Input) bool {
		return !t.isUnderWay(in.Awaits())
	})
	j.Waiting, j.Reason = true, usertext.Clip(WaitReason(pending), maxReason)
}

// isUnderWay reports whether a source exists and has not ended.
func (t *tx) isUnderWay(source string) bool {
	if ids.ValidJob(source) {
		j := t.job(source)
		return j != nil && !isFinal(j)
	}
	return !t.sweep(source).HasEnded()
}

// checkWaiting refuses a job that begins to wait if too many of its owner's jobs do. A job whose sources have ended
// has more room: it is about to start, and may be the job that all the others wait for.
func (t *tx) checkWaiting(j *Job) *command.Result {
	maxJobs, _ := t.limitsOf(j.Owner)
	waiting, limit := t.usage(j.Owner).Waiting, WaitingLimit(maxJobs)
	if waiting < limit || waiting < 2*limit && !slices.ContainsFunc(j.Awaits, t.isUnderWay) {
		return nil
	}
	return refuse(command.Result_OVER_LIMIT,
		"%d jobs wait for other jobs, and the limit is %d for this account; wait until one starts, or abort one", waiting, limit)
}

// isAwaited reports whether a job has, or may get, results that another job waits for.
func (t *tx) isAwaited(j *Job) bool {
	if levelOf(t.batch.meta) < command.LevelSecondRelease || phase(j) == uws.Pending || isFinal(j) &&
		phase(j) != uws.Completed {
		return false
	}
	hasWaiters := func(source string) bool {
		return t.findOtherJob(append(prefixFollowers(source), followerWaiting), j.Id) != ""
	}
	return hasWaiters(j.Id) || j.Sweep != "" && j.ReplacedBy == "" && hasWaiters(j.Sweep)
}

// leaveChain keeps a job that AwaitsRetry from getting a new job. Its phase is final, but its row counts as aborted.
func (t *tx) leaveChain(j *Job) *Job {
	after := proto.CloneOf(j)
	after.Awaits = nil
	t.saveJob(j, after)

	s, r := t.sweep(j.Sweep), t.row(j.Sweep, j.RowIndex)
	if s.IsVisible() && r.Job == j.Id {
		r.Phase = string(uws.Aborted)
		t.saveRow(s, r)
		t.saveSweep(s)
	}
	return after
}

// waitingJob returns a job that waits for its inputs.
func (t *tx) waitingJob(id string) (*Job, *command.Result) {
	j := t.job(id)
	switch {
	case j == nil || j.Deleted:
		return nil, refuseNoJob(id)
	case !j.Waiting:
		return nil, refuseJob(j, command.Result_ILLEGAL_PHASE, "the job is not waiting for the results of other jobs")
	}
	return j, nil
}

func (t *tx) resolveJob(c *command.ResolveJob) *command.Result {
	j, refusal := t.waitingJob(c.Id)
	switch {
	case refusal != nil:
		return refusal
	case j.Version != c.ReadVersion:
		return refuseJob(j, command.Result_CHANGED, "the job has changed")
	case c.FailedBy != "" && !isSource(c.FailedBy):
		return refuseJob(j, command.Result_INVALID, "%.64q is neither a job nor a sweep", c.FailedBy)
	}

	if refusal := checkAfter(c.LeftToSlurm); refusal != nil {
		return refusal
	}

	before, after := j, proto.CloneOf(j)
	after.SourcesReadUs = c.ReadUs
	after.Site = "" // it has one only if Slurm could not wait for it, and then its code has not started there
	switch {
	case c.Failure != "":
		t.failUnstarted(after, c.Failure, c.FailedBy)
		if c.FailedBy == "" { // no new job of a source would help
			after.Awaits = nil
		}
	case c.After != nil, slices.ContainsFunc(c.Inputs, (*command.Input).IsAwaited):
		spec := t.spec(j.Id)
		spec.After = c.After
		_, refusal = t.replaceInputs(after, spec, c.Inputs)
		after.Awaits, after.Reason = awaitedSources(c.Inputs, c.After), usertext.Clip(c.Reason, maxReason)
	default:
		refusal = t.endWaiting(before, after, c)
	}
	if refusal != nil {
		return refusal
	}
	t.saveJob(before, after)
	return jobResult(after)
}

// endWaiting gives a job the files of its inputs. It keeps its place in the queue. The refusal OVER_LIMIT means that
// the owner has too many active jobs at present.
func (t *tx) endWaiting(before, after *Job, c *command.ResolveJob) *command.Result {
	spec := t.spec(after.Id)
	spec.Asked = spec.Inputs
	if spec.After != nil { // a retry of a dependency does not outdate the job
		after.Awaits = awaitedSources(spec.Asked, nil)
	}
	added, refusal := t.replaceInputs(after, spec, c.Inputs)
	if refusal != nil {
		return refusal
	}
	if refusal := t.checkUsage(before, after, added); refusal != nil { // it is not active yet, so this is about bytes
		refusal.Code = command.Result_TOO_LARGE
		return refusal
	}
	after.Waiting, after.Reason = false, ""
	after.LeftToSlurm = c.LeftToSlurm
	t.followSweep(after)
	t.indexInputs(after, spec)
	if c.ReuseOf != "" {
		return t.reuseResults(after, spec, c.ReuseOf)
	}
	t.queueJob(after)
	return t.checkUsage(before, after, 0)
}

// replaceInputs stores other inputs of a job that waits. It returns by how many bytes the owner's usage has grown.
func (t *tx) replaceInputs(j *Job, spec *Spec, inputs []*command.Input) (added int64, refusal *command.Result) {
	old := spec.Inputs
	spec.Inputs = inputs
	if refusal := checkSpec(spec); refusal != nil {
		return 0, refusal
	}
	fresh := slices.DeleteFunc(slices.Clone(inputs), func(in *command.Input) bool { // the job holds the other files
		return slices.ContainsFunc(old, func(had *command.Input) bool { return proto.Equal(had, in) })
	})
	if refusal := t.checkSources(fresh); refusal != nil {
		return 0, refusal
	}
	j.InputWords, j.InputBytes = inputWords(inputs), inputBytes(inputs)
	t.put(keySpec(j.Id), spec)
	t.updateInputReferences(j.Id, old, inputs)
	return t.countInputs(j, old, inputs), nil
}

func (t *tx) gatherRows(c *command.GatherRows) *command.Result {
	j, refusal := t.waitingJob(c.Id)
	k := prefixGathered(c.Id).u32(c.Part)
	isMalformed := func(in *command.Input) bool {
		return in.Source != command.Input_JOB || !ids.ValidJob(in.FromJob) || len(in.FromResult) > maxText ||
			!ids.ValidSHA256(in.Sha256)
	}
	switch {
	case refusal != nil:
		return refusal
	case c.Clear:
		return &command.Result{Done: t.purgeGathered(j, maxKeys/2)}
	case len(c.Results) > MaxGatheredAtOnce || slices.ContainsFunc(c.Results, isMalformed):
		return refuse(command.Result_INVALID, "the results of rows are malformed")
	case t.has(k):
		return refuse(command.Result_CHANGED, "part %d of the results of rows is stored already", c.Part)
	}

	for _, in := range c.Results {
		if !isListed(t.job(cmp.Or(in.InputOf, in.FromJob))) {
			return refuse(command.Result_CHANGED, "the files of job %.64s were deleted", cmp.Or(in.InputOf, in.FromJob))
		}
		t.putBytes(keyUsedBy(in.FromJob, in.FromResult, j.Id), []byte(in.Name))
		t.addUse(j, entityOfInput(in), in.Name)
	}
	t.put(k, &GatheredPart{Results: c.Results})
	return new(command.Result)
}

// purgeGathered removes one part of what GatherRows has stored for a job, and reports whether there was none.
func (t *tx) purgeGathered(j *Job, limit int) bool {
	const needed = 4*MaxGatheredAtOnce + 1 // keys
	if levelOf(t.batch.meta) < command.LevelSecondRelease {
		return true
	}
	keys := t.storedKeys(prefixGathered(j.Id), 1)
	if len(keys) == 0 || t.keysLeft(max(limit, 2*needed)) < needed {
		return len(keys) == 0
	}
	part := new(GatheredPart)
	t.get(keys[0], part)
	for _, in := range part.Results {
		t.removeUse(j, entityOfInput(in), in.Sha256)
		t.removeResultUse(j.Id, in)
	}
	t.delete(keys[0])
	return false
}
