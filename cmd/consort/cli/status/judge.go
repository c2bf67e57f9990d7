package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// verdict is the state of a task, and what to do about it.
type verdict struct {
	state  State
	reason string

	mustRun   bool
	isInLine  bool          // it must run although its files are correct, as far as they exist
	mustForce bool          // a sweep would find no change by itself
	buildsAll bool          // make needs -B
	obstacle  string        // why no command helps
	mentioned []string      // see findMentioned
	edited    []string      // outputs that are not the user's own inputs, see edits.go
	continues []string      // edited outputs that a new run reads first
	awaited   *history.Step // the run whose files will replace those here

	hasSharedChange bool // in a file that all rows of a sweep get

	lacking  string   // says which deleted or edited output is wanted, see lack
	lacked   []string // these outputs
	isIntact bool     // all other outputs are up to date

	withOldLines map[string]string // outputs with the reasons, see appended.go
	ofOtherModel []string          // inputs, see models.go
	editsSeen    int               // by notBuiltFrom
	spared       []string          // outputs that no finding concerns, see spared.go

	note       string // for the line of a task that is up to date
	assumption string // under which it is up to date, see blind.go
}

// bySeverity decides which of several findings is shown.
var bySeverity = []State{UpToDate, Downloaded, Unknown, MaybeOutdated, Outdated, Failed}

func (v *verdict) find(state State, reason string) {
	if !state.IsSettled() {
		v.spared = nil
	}
	if slices.Index(bySeverity, state) > slices.Index(bySeverity, v.state) {
		v.state = state
		v.reason = reason
	}
}

// outdate is find for what a new run corrects.
func (v *verdict) outdate(state State, reason string) {
	v.find(state, reason)
	if state == v.state && (!v.mustRun || v.isInLine) { // the line says why there is a command
		v.reason = reason
	}
	v.mustRun = true
	v.isInLine = false
}

// repeat asks for a run without changing the state, because the files are correct until the commands run.
func (v *verdict) repeat(reason string) {
	if v.mustRun {
		return
	}
	v.mustRun = true
	v.isInLine = true
	if v.state == UpToDate {
		v.reason = reason
	}
}

// lack asks for a run that restores a deleted or edited output. That says nothing against the results of later tasks, so
// the state changes only after these have inherited it.
func (v *verdict) lack(path, reason string) {
	v.lacked = append(v.lacked, path)
	v.lacking = cmp.Or(v.lacking, reason)
	v.repeat("")
}

func (v *verdict) block(reason string) {
	v.outdate(Outdated, reason)
	v.obstacle = reason
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == 0
}

// judge looks at a task by itself.
func (p *Project) judge(ctx context.Context, t *task) {
	t.state = UpToDate
	switch {
	case t.done == nil, t.hasOnlyLeftovers:
	case t.done.Kind == history.Run:
		p.judgeRun(ctx, t)
	case t.done.Kind == history.Download:
		p.judgeDownload(t)
	default:
		t.files = slices.DeleteFunc(t.files, func(path string) bool { return !exists(path) })
		t.find(Unknown, "an older client has not recorded the inputs, so they cannot be checked")
	}
	p.judgePending(ctx, t)

	last := t.last()
	buildsScript := func(n need) bool { return n.path == last.Main && !n.isOrder }
	switch {
	case t.lacksScript() && !slices.ContainsFunc(t.needs, buildsScript):
		t.obstacle = p.shown(last.Main) + " is missing"
	case slices.Contains(last.Options, history.Option{Name: "rows", Value: "-"}):
		t.obstacle = "its rows came from standard input"
	case p.isCorrected(t):
		t.obstacle = title(last) + " has never succeeded, and was run again with other arguments"
		p.isExplained[t.obstacle] = true // by failureHints
	}
}

func (p *Project) judgeRun(ctx context.Context, t *task) {
	s := t.done
	if s.IsMake() {
		t.spared = t.files
	}
	switch {
	case s.HasFailed && s.Sweep != "":
		t.outdate(Failed, "not all rows have completed")
	case s.HasFailed:
		t.outdate(Failed, "job "+s.ID+" did not complete")
	}
	if t.isBlind() && !s.Inputs.IsWhole {
		t.find(Unknown, "reads were not observed: "+s.Inputs.Unobserved)
	}
	if s.UsesSite != "" {
		t.find(Unknown, "the script uses files at "+s.UsesSite)
	}

	for _, in := range t.inputs {
		p.judgeInput(ctx, t, in)
	}
	t.mustForce = t.mustForce || t.mustRun && s.Inputs.HasVersions
	for _, path := range t.files {
		p.judgeOutput(ctx, t, path)
	}
	p.judgeLaterEdits(t)
	p.judgeUsedUp(t)
	p.judgeLineage(ctx, t)
	p.judgeSeries(t)
	p.judgePrinted(ctx, t)
	p.judgeOtherMaker(t)
	p.judgeNewRows(t)
	p.judgeLacking(t)
	p.judgeRows(t)
	p.judgeReferences(t)
	p.judgeUnproven(ctx, t)
}

func (p *Project) judgeInput(ctx context.Context, t *task, in input) {
	state := Outdated
	if in.Access != script.Read {
		state = t.doubt()
	}
	change := p.compare(ctx, in.path, in.Input)
	name := p.shown(in.path)
	if change == history.Edited && !in.IsOfRow {
		t.hasSharedChange = true
	}

	switch {
	case in.IsOfOtherRow && change == history.Edited:
		t.block(name + " has changed, and the sweep's last command did not include the row for that file")
	case in.IsOfOtherRow && p.facts.isRetracted(in.path, in.Job, in.Result, in.Content):
		t.block(name + " is retracted, and the sweep still has a row for that file")
	case in.IsOfOtherRow, in.isLostRow(): // see judgeRows
	case change == history.Edited && in.path == p.parametersOf(t.done):
		t.note = "for an earlier version of " + name
	case change == history.Edited:
		spared := p.notBuiltFrom(t, in.path)
		t.outdate(state, name+" has changed")
		t.spared = spared
	case change == history.Missing && in.maker != nil && in.maker.last().Kind == history.Download:
		in.maker.outdate(Outdated, name+" is missing")
		if made, _ := p.record.At(p.withoutLinks(in.path)); made.SHA256 != in.SHA256 {
			t.outdate(state, name+" has changed")
		}
	case change == history.Missing && in.IsReadData() && t.named[in.path]:
		t.outdate(state, name+" is missing")
		t.obstacle = "an argument names the missing file " + name
	case change == history.Missing:
		t.outdate(state, name+" is missing")
	case !p.facts.isRetracted(in.path, in.Job, in.Result, in.Content):
		if p.facts.hasRetractedContent(in.Content) { // a new run has not changed the bytes
			t.obstacle = name + " is identical to a retracted file"
			t.outdate(state, t.obstacle)
		}
	case p.isRenewable(in):
		t.outdate(state, name+" is retracted")
		t.mustForce = true
	default:
		t.outdate(state, name+" is retracted")
		t.obstacle = name + " is retracted"
	}
}

// isRenewable reports whether a retracted input will come from another job.
func (p *Project) isRenewable(in input) bool {
	made, _ := p.record.At(p.withoutLinks(in.path))
	return in.maker != nil && (made.Step.Kind == history.Run || made.Job != in.Job)
}

// doubt returns the state after the change of a file that the task may have read.
func (t *task) doubt() State {
	if t.isBlind() {
		return Unknown
	}
	return MaybeOutdated
}

func (p *Project) judgeOutput(ctx context.Context, t *task, path string) {
	made, _ := p.record.At(path)
	change := p.disk.Compare(ctx, path, made.Content)
	latest, isOfLatest := t.done.Outputs[path]

	if change == history.Edited {
		isOwn := p.judgeEdit(ctx, t, made)
		if !isOwn {
			return
		}
	}

	switch {
	case change == history.Missing && !p.isIntermediate[path]:
		t.lack(path, p.shown(path)+" is missing")
	case p.facts.isRetracted(path, made.Job, made.Result, made.Content):
		t.outdate(Outdated, p.shown(path)+" is retracted")
		t.mustForce = true
		if t.done.IsMake() && change != history.Missing {
			t.obstacle = "make would keep the retracted file " + p.shown(path)
		}
	case isOfLatest && latest.SHA256 != made.SHA256:
		t.outdate(Outdated, p.shown(path)+" is from another run")
	}
}

// judgeReferences looks at the inputs that are not on this machine.
func (p *Project) judgeReferences(t *task) {
	isFollowed := false
	for _, n := range t.needs {
		isFollowed = isFollowed || n.reference != ""
		isElsewhere := n.reference != "" || n.isUsedUp
		if isElsewhere && n.done != nil && n.done.Started.After(t.done.Started) {
			state := Outdated
			if n.isDoubt {
				state = t.doubt()
			}
			t.outdate(state, title(n.done)+" has run again")
			t.mustForce = true
		}
	}

	problem := p.facts.Problems[t.done.ID]
	onlySweeps := !slices.ContainsFunc(slices.Collect(maps.Keys(t.done.References)), isJob)
	switch {
	case problem == "":
	case isFollowed || onlySweeps && problem == sourceChanged:
		t.outdate(Outdated, problem)
	default:
		t.block(problem)
	}
}

func isJob(reference string) bool { return !strings.Contains(reference, ":") }

// judgeDownload drops the files that the user has deleted. judgeInput asks for those that a script needs.
func (p *Project) judgeDownload(t *task) {
	t.files = slices.DeleteFunc(t.files, func(path string) bool { return !exists(path) })
	t.find(Downloaded, "")
	for _, path := range t.files {
		if out := t.done.Outputs[path]; p.facts.isRetracted(path, out.Job, out.Result, out.Content) {
			t.find(Outdated, p.shown(path)+" is retracted")
		}
	}
	if problem := p.facts.Problems[t.done.ID]; problem != "" {
		t.find(Outdated, problem)
	}
}

// judgePending decides whether the newest run is worth waiting for.
func (p *Project) judgePending(ctx context.Context, t *task) {
	isOvertaken := func(s *history.Step) bool { return t.done != nil && s.Started.Before(t.done.Started) }
	t.pending = slices.DeleteFunc(t.pending, func(s *history.Step) bool {
		state := p.facts.progressOf(s)
		return state == gone || state != Running && (isOvertaken(s) || p.isDownloaded(s))
	})
	if len(t.pending) == 0 || isOvertaken(t.pending[len(t.pending)-1]) {
		return
	}

	s := t.pending[len(t.pending)-1]
	if p.facts.progressOf(s) == Failed || p.hasOldInputs(ctx, t, s) {
		t.mustRun = true
		return
	}
	t.awaited = s
	t.mustRun = false
	t.mustForce = false
}

// isDownloaded reports whether "results get" has fetched the files of a run.
func (p *Project) isDownloaded(run *history.Step) bool {
	fetched, isKnown := p.downloads[run.ID]
	return isKnown && fetched.After(run.Started)
}

// hasOldInputs compares what a pending run has read. While it runs, the reads of the previous run stand in.
func (p *Project) hasOldInputs(ctx context.Context, t *task, s *history.Step) bool {
	isInput := map[string]bool{}
	for _, in := range t.inputs {
		isInput[in.path] = true
	}
	for path, f := range p.record.LoadInputs(s).Files {
		_, isRewritten := s.Outputs[path]
		counts := !isRewritten && (f.Access == script.Read || isInput[path])
		if counts && p.compare(ctx, path, f) != history.Same {
			return true
		}
	}
	return false
}

// propagate passes the verdicts on, until no later task changes the verdict of an earlier one.
func (p *Project) propagate() {
	for again := true; again; {
		again = false
		for _, t := range p.tasks {
			before := t.state
			for _, n := range t.needs {
				p.inherit(t, n)
			}
			p.inheritFromLater(t)
			again = again || t.state != before
			for _, n := range t.needs {
				isDue := t.mustRun && t.obstacle == ""
				if isDue && n.isUsedUp && !n.mustRun && !p.isFresh(n) {
					n.outdate(t.state, fmt.Sprintf("%s needs the original %s", title(t.last()), p.shown(n.path)))
					again = true
				}
				if isDue && !n.mustRun && n.isDeleted() {
					n.lack(p.withoutLinks(n.path), fmt.Sprintf("%s needs the deleted %s", title(t.last()), p.shown(n.path)))
					again = true
				}
			}
		}
	}

	for _, t := range p.tasks {
		if t.lacking != "" {
			t.isIntact = t.state == UpToDate && t.done != nil && t.done.Sweep == ""
			t.find(Outdated, t.lacking)
		}
	}
}

// isDeleted reports whether the file between two tasks is gone, and no run is about to deliver it.
func (n need) isDeleted() bool {
	isRead := n.path != "" && !n.isOrder && !n.isUsedUp
	return isRead && n.awaited == nil && n.last().Kind == history.Run && !exists(n.path)
}

// isFresh reports whether a file that gets used up has been written again.
func (p *Project) isFresh(n need) bool {
	made, _ := p.record.At(p.withoutLinks(n.path))
	return p.byStep[made.Step] == n.task
}

func (p *Project) inherit(t *task, n need) {
	// A reference to a pending run gets its results at the server.
	willChange := n.mustRun || n.awaited != nil && (n.reference == "" || t.done.Started.Before(n.awaited.Started))
	if n.isOrder {
		if willChange && n.obstacle == "" {
			t.repeat("but " + title(n.last()) + " will overwrite " + p.shown(n.path))
		}
		return
	}

	if n.isAppend {
		p.inheritLines(t, n, willChange)
		return
	}
	if n.path != "" {
		p.inheritOldLines(t, n)
		if !n.isUsedUp && n.state != UpToDate && n.lacking == "" && slices.Contains(n.spared, p.withoutLinks(n.path)) {
			return
		}
	}

	state := n.state
	switch {
	case n.last().Kind == history.Download && p.facts.Problems[n.last().ID] == "": // another download has the same bytes
		return
	case state.IsSettled() && n.isInLine && n.awaited == nil:
		t.repeat("")
		t.mustForce = t.mustForce || n.reference != ""
		t.obstacle = cmp.Or(t.obstacle, n.obstacle)
		return
	case state == Failed, state.IsSettled() && willChange:
		state = Outdated
	case state.IsSettled():
		return
	}
	if n.isDoubt && state != Unknown {
		state = t.doubt()
	}

	t.find(state, "needs "+p.nameOf(n))
	if willChange {
		t.outdate(state, "needs "+p.nameOf(n))
		t.mustForce = t.mustForce || n.reference != ""
	}
	if n.mustRun && t.obstacle == "" {
		t.obstacle = n.obstacle
	}
}
