package status

import (
	"maps"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// Rule 1: a job is up to date while every file that it has read, or may have read, is the same and is up to date itself.

// judge finds the verdicts of jobs and files. A reader gets the state that a file has now, so a new run that confirms the
// old bytes clears their readers. In a cycle, that could let two runs vouch for each other. There the judge asks asBuilt,
// which follows each input to the job that it really came from.
type judge struct {
	*Project
	asBuilt  *judge // nil in that judge itself
	verdicts map[*history.Step]*jobVerdict
	ofFiles  map[string]verdict
}

func newJudge(p *Project, asBuilt *judge) *judge {
	return &judge{p, asBuilt, map[*history.Step]*jobVerdict{}, map[string]verdict{}}
}

// jobVerdict is the verdict of a job, with what the plan needs to know.
type jobVerdict struct {
	verdict
	own []verdict // from the job's own inputs, without those that their writers pass on

	parts     []verdict
	rewritten map[string]int // the places in parts of the changes to files that the job has read and rewritten
}

// through returns the verdict that one output passes on. If the job has read that file too, a later edit of it is nothing
// against the readers of the edited file.
func (v *jobVerdict) through(path string) verdict {
	i, isChanged := v.rewritten[path]
	if !isChanged {
		return v.verdict
	}
	return worstOf(v.parts[:i]).with(worstOf(v.parts[i+1:]))
}

func (v *jobVerdict) addOwn(found verdict) {
	if !found.isClean() {
		v.own = append(v.own, found)
	}
}

func (j *judge) job(s *history.Step) *jobVerdict {
	v, isBegun := j.verdicts[s]
	switch {
	case v != nil:
		return v
	case isBegun && j.asBuilt != nil:
		return j.asBuilt.job(s)
	case isBegun:
		return new(jobVerdict)
	}

	j.verdicts[s] = nil
	v = new(jobVerdict)
	switch s.Kind {
	case history.Run:
		j.judgeRun(s, v)
	case history.Download:
		v.parts = []verdict{j.problemOf(s)}
	default:
		v.parts = []verdict{j.doubtJob(Unknown, s, "an older client has not recorded the inputs, so they cannot be checked")}
	}
	v.verdict = worstOf(v.parts)
	j.verdicts[s] = v
	return v
}

func (j *judge) judgeRun(s *history.Step, v *jobVerdict) {
	inputs := j.record.LoadInputs(s)
	var inherited []verdict
	v.rewritten = map[string]int{}
	for _, in := range j.inputsOf(s) {
		change := j.changeOf(s, in)
		if in.isRewritten && !change.isClean() {
			v.rewritten[in.path] = len(v.own)
		}
		v.addOwn(change)
		v.addOwn(j.retractionOf(in.path, in.Job, in.Result, in.Content))
		if passed := j.passedOn(s, in); !passed.isClean() {
			inherited = append(inherited, passed)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.References)) {
		if passed := j.passedByReference(s, name); !passed.isClean() {
			inherited = append(inherited, passed)
		}
	}

	if s.HasFailed && s.Sweep != "" {
		v.addOwn(j.doubtJob(Failed, s, "not all rows have completed"))
	} else if s.HasFailed {
		v.addOwn(j.doubtJob(Failed, s, "job "+s.ID+" did not complete"))
	}
	if inputs.IsBlind() && !inputs.IsWhole {
		v.addOwn(j.doubtJob(Unknown, s, "reads were not observed: "+inputs.Unobserved))
	}
	if s.UsesSite != "" {
		v.addOwn(j.doubtJob(Unknown, s, "the script uses files at "+s.UsesSite))
	}
	if old := oldRows(s); old != nil {
		v.addOwn(j.doubtJob(Outdated, s, "the sweep's last command did not include these outdated rows: "+j.some(old)))
	}
	if s.HasDroppedRows {
		v.addOwn(j.doubtJob(Outdated, s, "the sweep keeps rows that its table no longer has"))
	}
	for _, path := range j.withheldFrom(s) {
		command := "consort run --attach " + s.ID + " --fetch " + j.shown(path)
		v.addOwn(j.doubtFile(Outdated, causeKey{ofJob, path, withheld}, `is not the job's version; get that with "`+command+`"`))
	}
	v.addOwn(j.problemOf(s))
	for _, found := range j.newDataOf(s) {
		v.addOwn(found)
	}
	v.parts = slices.Concat(v.own, inherited)
}

// withheld is the causeKey.was of the files of withheldFrom.
const withheld = "withheld"

// withheldFrom returns the code that is still here although the last run of a command has written another version.
func (p *Project) withheldFrom(s *history.Step) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(s.Produced.Outdated)) {
		if p.isLastRun(s) && p.content(path).SHA256 == s.Produced.Outdated[path].SHA256 {
			paths = append(paths, p.withoutLinks(path))
		}
	}
	return paths
}

// oldRows returns the directories of the rows that a sweep keeps from an earlier version of its script.
func oldRows(s *history.Step) (dirs []string) {
	for _, dir := range slices.Sorted(maps.Keys(s.OtherRows)) {
		if !s.OtherRows[dir] {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// input is a file that a job has read, or may have read.
type input struct {
	history.Input
	path        string // without links
	typed       string // as the job has received it
	isRewritten bool
	doubt       State // of the job after a change of the file
}

func (in input) isCertain() bool { return in.Access == script.Read || in.IsUpdated }

// inputsOf returns the inputs of a job, sorted by path.
func (p *Project) inputsOf(s *history.Step) (all []input) {
	inputs := p.record.LoadInputs(s)
	printed := s.PrintedFile()
	for _, typed := range slices.Sorted(maps.Keys(inputs.Files)) {
		in := input{Input: inputs.Files[typed], path: p.withoutLinks(typed), typed: typed, doubt: Outdated}
		in.isRewritten = s.Outputs[in.path].SHA256 != ""
		if in.Access == script.MaybeRead {
			in.doubt = MaybeOutdated
			if inputs.IsBlind() {
				in.doubt = Unknown
			}
		}

		isOwnPrint := in.Access == script.MaybeRead && (in.path == printed || slices.Contains(p.fileAt(in.path).printers, s))
		if in.Access != script.NotRead && !isOwnPrint {
			all = append(all, in)
		}
	}
	return all
}

// changeOf compares an input with the file that is there now.
func (p *Project) changeOf(s *history.Step, in input) verdict {
	isNotebook := in.Code != "" && in.typed == s.Main && !in.isRewritten
	left, isTouched := s.Outputs[in.path]
	f := p.fileAt(in.path)
	was := in.SHA256 + p.dismissals.LastTime(in.path, s.Started) // --accept is not for the jobs that come after it

	var isSame bool
	switch {
	case f.isMissing && !f.isRemade():
		if isTouched && !in.isRewritten { // the job has removed it
			return verdict{}
		}
		if in.IsOfRow {
			return p.doubtFile(in.doubt, causeKey{history.Absent, in.path, was}, "is missing")
		}
		return p.doubtFile(in.doubt, causeKey{history.Lost, in.path, was}, "is missing")
	case in.isRewritten:
		isSame = p.hasContent(in.path, left.Content) || p.hasContinued(in.path, left.SHA256, s)
	case isNotebook && !f.isMissing:
		code, _ := history.ReadCode(in.path)
		isSame = code != "" && (code == in.Code || code == in.Accepted.Code)
	default:
		isSame = p.hasContent(in.path, in.Content)
	}
	if isSame || p.hasContent(in.path, in.Accepted.Content) || p.hasContent(in.path, left.Accepted) {
		return verdict{}
	}

	key := causeKey{history.Changed, in.path, was}
	return p.doubt(in.doubt, cause{causeKey: key, text: p.shown(in.typed) + " has changed", isCode: isNotebook})
}

// inherited returns the verdict of the bytes of an input.
func (j *judge) inherited(s *history.Step, in input) verdict {
	isBlind := in.doubt == Unknown
	writer := j.fileAt(in.path).made.Step
	switch {
	case isBlind && j.asBuilt == nil: // a job that gets all files is in a cycle with every later step
		return verdict{}
	case in.isRewritten && j.record.Writes(in.path)[0].Step == s:
		return j.received(s, in, history.Product{}).with(j.copied(s, in))
	case in.isRewritten:
		return j.received(s, in, j.originOf(s, in))
	case writer == nil:
		return j.file(in.path).with(j.copied(s, in))
	case j.asBuilt == nil:
		return j.received(s, in, j.record.Origin(s, in.path, in.Input))
	case isBlind && j.isSameCommand(writer, s): // its own old output
		return verdict{}
	}
	return j.file(in.path)
}

// passedOn is inherited, with the state and the reason that the job gets from that input.
func (j *judge) passedOn(s *history.Step, in input) verdict {
	v := j.inherited(s, in)
	if v.isClean() {
		return v
	}
	f := j.fileAt(in.path)
	isOfLastRun := !in.isRewritten && f.printers == nil && !f.isRemoved && j.isLastRun(f.made.Step)

	name := j.shown(in.typed)
	switch {
	case isOfLastRun:
		v.reason = "needs " + name
	case v.root.kind == history.Changed && v.root.path != in.path:
		v.reason = name + " has data from before " + j.shown(v.root.path) + " changed"
	default:
		v.reason = name + " has old data: " + v.root.text
	}
	if v.state == Failed {
		v.state = Outdated
	}
	if in.doubt != Outdated && v.state != Unknown {
		v.state = in.doubt
	}
	return v
}

// originOf returns the delivery of an input that the job has rewritten. Where reads are not observed, the old outputs of
// the job's own command count as unread, unless it has appended to them.
func (p *Project) originOf(s *history.Step, in input) history.Product {
	made := p.record.Origin(s, in.path, in.Input)
	for in.doubt == Unknown && !in.IsUpdated && p.isSameCommand(made.Step, s) && made.Step.Started.Before(s.Started) {
		s = made.Step
		in.Input = p.record.LoadInputs(s).Files[in.typed]
		if in.SHA256 == "" {
			return history.Product{}
		}
		made = p.record.Origin(s, in.path, in.Input)
	}
	return made
}

// passedByReference is passedOn for the results of a JOB or a sweep:NAME, which are on the server.
func (j *judge) passedByReference(s *history.Step, name string) verdict {
	source, named := j.referenced(s, name)
	if source != nil && source.done != nil && source.done.Started.After(s.Started) {
		return j.doubtJob(Outdated, source.done, title(source.done)+" has run again")
	}
	if named == nil {
		return verdict{}
	}

	v := j.job(named).verdict
	if !v.isClean() {
		v.reason = "needs the results of " + title(named)
	}
	if v.state == Failed {
		v.state = Outdated
	}
	return v
}

// referenced returns the step that a reference names, and the task whose newest results it stands for. Both can be nil.
// A command that names two runs of one task compares them, and so means these very jobs.
func (p *Project) referenced(s *history.Step, reference string) (source *task, named *history.Step) {
	for _, other := range p.steps {
		if other != s && s.Means(reference, other) && (named == nil || other.IsDelivered) {
			named = other
		}
	}
	for other, key := range s.References {
		if other != reference && key == s.References[reference] {
			return nil, named
		}
	}
	if p.isSameCommand(named, s) {
		return nil, named
	}
	return p.byStep[named], named
}

func isJob(reference string) bool { return !strings.Contains(reference, ":") }

// problemOf is for the inputs of a job that only the server knows.
func (p *Project) problemOf(s *history.Step) verdict {
	switch problem := p.facts.Problems[s.ID]; problem {
	case "":
		return verdict{}
	case inputRetracted:
		return p.doubt(Outdated, cause{causeKey: causeKey{kind: retracted, was: s.ID}, text: problem})
	default:
		return p.doubtJob(Outdated, s, problem)
	}
}

// retractionOf gets a file with the job and the result that it comes from, if any.
func (p *Project) retractionOf(path, job, result string, c history.Content) verdict {
	switch {
	case len(p.facts.Retracted) == 0:
	case p.facts.isRetracted(path, job, result, c):
		return p.doubtFile(Outdated, causeKey{retracted, path, job}, "is retracted")
	case p.facts.hasRetractedContent(c): // a new run has not changed the bytes
		return p.doubtFile(Outdated, causeKey{retracted, path, ""}, "is identical to a retracted file")
	}
	return verdict{}
}
