package status

import (
	"os"
	"slices"
	"time"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
)

// Rule 2: a file has the state of the jobs that wrote its bytes, and passes that state to its readers.

// file says where the present bytes of a path come from.
type file struct {
	made      history.Product // zero for the user's own file; of a missing file, the last delivery
	forgotten history.Product // takes the place of made after --forget
	printers  []*history.Step // whose standard output it has got since

	isMissing bool
	isRemoved bool // by a job
	isEdited  bool // after the delivery

	continued map[string]time.Time // see hasContinued
	makers    []*history.Step      // see makersOf
}

// isRemade reports whether a recorded command can make the file again, so that the user may delete it.
func (f *file) isRemade() bool { return f.made.Step != nil && f.made.Step.Kind == history.Run }

// fileAt gets a path without links.
func (p *Project) fileAt(path string) *file {
	if f := p.files[path]; f != nil {
		return f
	}
	info, err := os.Stat(path)
	f := &file{isMissing: err != nil}
	p.files[path] = f

	p.findDelivery(f, path)
	if f.made.Step != nil && f.made.Step.IsForgotten {
		f.forgotten = f.made
		f.made = history.Product{}
		f.isEdited = false
	}
	if f.isMissing || info.Size() == 0 {
		return f
	}

	for _, s := range p.printers.Of(path) {
		isReader := s.PrintedTo == "" && p.record.LoadInputs(s).Files[path].Access == script.Read // as with "head -1 FILE |"
		if !isReader && s.Printed.Ended.UnixNano() > f.made.Delivered {
			f.printers = append(f.printers, s)
		}
	}
	return f
}

// findDelivery prefers the last delivery with the present content, which is an earlier one after "git checkout".
func (p *Project) findDelivery(f *file, path string) {
	writes := p.record.Writes(path)
	if writes == nil {
		return
	}
	f.isRemoved = writes[len(writes)-1].SHA256 == ""

	var last *history.Product
	for _, made := range slices.Backward(writes) {
		if made.SHA256 == "" {
			continue
		}
		if f.isMissing || p.compare(path, made.Content) == history.Same {
			f.made = *made
			return
		}
		if last == nil {
			last = made
		}
	}
	if last != nil && !f.isRemoved {
		f.made = *last
		f.isEdited = true
	}
}

// hasContent reports whether a file has some content, or had it when it was deleted.
func (p *Project) hasContent(path string, c history.Content) bool {
	f := p.fileAt(path)
	switch {
	case c.SHA256 == "":
		return false
	case f.made.Step != nil && !f.isEdited:
		return f.made.SHA256 == c.SHA256
	}
	return p.compare(path, c) == history.Same
}

// hasContinued reports whether later jobs have made the present file from the content that a job has left. If it is
// uncertain whether one of them has read the file, that job must not be an earlier step, which begins the file anew.
func (p *Project) hasContinued(path, sha256 string, s *history.Step) bool {
	f := p.fileAt(path)
	if f.continued == nil {
		f.continued = p.earlierContents(f, path)
	}
	earliest, isContinued := f.continued[sha256]
	return isContinued && !earliest.Before(s.First)
}

// earlierContents follows a file back through the jobs that have rewritten it, and returns each content that it had. Some
// of the jobs since then may have overwritten the file instead. The time is the oldest Step.First among these jobs.
func (p *Project) earlierContents(f *file, path string) map[string]time.Time {
	contents := map[string]time.Time{}
	if f.isEdited && !p.hasContent(path, f.made.Accepted) && !p.hasOnlyPrints(f, path) {
		return contents
	}

	earliest := time.Now().AddDate(100, 0, 0)
	contents[f.made.SHA256] = earliest
	isSeen := map[*history.Step]bool{nil: true}
	for s := f.made.Step; !isSeen[s]; {
		isSeen[s] = true
		in, isInput := p.inputAt(s, path)
		if !isInput {
			break
		}
		if !in.isCertain() && s.First.Before(earliest) {
			earliest = s.First
		}
		if _, isKnown := contents[in.SHA256]; !isKnown {
			contents[in.SHA256] = earliest
		}
		origin := p.record.Origin(s, path, in.Input)
		if origin.SHA256 != in.SHA256 {
			break
		}
		s = origin.Step
	}
	return contents
}

// hasOnlyPrints reports whether a file ends where its last job has left it, as after ">table" and ">>table".
func (p *Project) hasOnlyPrints(f *file, path string) bool {
	return f.printers != nil && p.content(path).Size == f.printers[len(f.printers)-1].Printed.End
}

// file returns the verdict that a path without links passes to its readers.
func (j *judge) file(path string) verdict {
	if v, isKnown := j.ofFiles[path]; isKnown {
		return v
	}
	f := j.fileAt(path)
	v := j.written(path, f.made, j.isKept(f)).with(j.printed(path, f.printers))
	if f.isEdited && !j.hasOnlyPrints(f, path) && !j.hasContent(path, f.made.Accepted) {
		v = j.edited(path, f.made).with(v)
	}
	if j.verdicts[f.made.Step] != nil { // otherwise the file is in a cycle
		j.ofFiles[path] = v
	}
	return v
}

// received returns the verdict of the bytes that a job has got at a path, where other bytes may be now.
func (j *judge) received(s *history.Step, in input, origin history.Product) verdict {
	if origin.Step != nil && origin.Step.IsForgotten {
		origin = history.Product{}
	}

	isEarlier := func(printer *history.Step) bool {
		return printer == s || printer.Printed.Ended.UnixNano() < origin.Delivered
	}
	printers := slices.DeleteFunc(j.printers.Until(in.path, s.Started), isEarlier)
	v := j.written(in.path, origin, true).with(j.printed(in.path, printers))
	if in.isRewritten && origin.Step != nil && origin.SHA256 != in.SHA256 && origin.Accepted.SHA256 != in.SHA256 && printers == nil {
		v = v.with(j.pass(in.path, true, j.editedBefore(s, in.path, origin)))
	}
	return v
}

// copied returns the verdict of an input that no job has delivered to its path. The user may have copied an output there,
// or have saved the table of a sweep.
func (j *judge) copied(s *history.Step, in input) verdict {
	origins := []history.Product{j.record.Origin(s, in.path, in.Input)}
	if in.Job == "" { // provenance names no job if several have written these bytes
		origins = j.record.Makers(s.Project, in.path, in.Content)
	}

	all := []verdict{j.savedTable(in)}
	for _, origin := range origins {
		if origin.Step == nil || origin.Step == s || origin.Step.IsForgotten || origin.Delivered > s.Started.UnixNano() {
			continue
		}
		if now := j.fileAt(origin.Path).made; j.asBuilt != nil && now.SHA256 == in.SHA256 {
			origin = now // a newer run has confirmed the original
		}
		all = append(all, j.written(in.path, origin, true))
	}
	return worstOf(all)
}

func (j *judge) savedTable(in input) verdict {
	if j.SavedTable == nil || !in.IsData {
		return verdict{}
	}
	name, saved := j.SavedTable(in.SHA256)
	if name == "" {
		return verdict{}
	}
	for _, s := range slices.Backward(j.steps) {
		switch {
		case s.Kind != history.Run || s.Sweep != name || !history.IsWithin(s.Dir, j.top):
		case lastChange(s).After(saved):
			return j.pass(in.path, true, j.doubtJob(Outdated, s, "the sweep "+name+" has newer rows"))
		default:
			return j.pass(in.path, true, j.job(s).verdict)
		}
	}
	return verdict{}
}

// lastChange returns when a step has started, or has last delivered a file.
func lastChange(s *history.Step) time.Time {
	last := s.Started.UnixNano()
	for _, out := range s.Outputs {
		last = max(last, out.Delivered)
	}
	return time.Unix(0, last)
}

// written returns the verdict that a file gets from a delivery, which can be zero.
func (j *judge) written(path string, made history.Product, isOld bool) verdict {
	if made.Step == nil {
		return verdict{}
	}
	v := j.retractionOf(made.Path, made.Job, made.Result, made.Content).with(j.job(made.Step).through(made.Path))
	if !made.Step.IsDelivered {
		v = v.with(j.doubtJob(Unknown, made.Step, "the download was interrupted"))
	}
	return j.pass(path, isOld, v)
}

func (j *judge) printed(path string, printers []*history.Step) verdict {
	var all []verdict
	for _, s := range printers {
		all = append(all, j.job(s).verdict)
	}
	return j.pass(path, true, worstOf(all))
}

// creatorOf follows a delivery back through the jobs that have rewritten the file. It returns nil if the user has made it.
func (p *Project) creatorOf(path string, made history.Product) *history.Step {
	for s := made.Step; s != nil; {
		in, isInput := p.inputAt(s, path)
		if !isInput {
			return s
		}
		origin := p.record.Origin(s, path, in.Input)
		if origin.Path != path || !origin.Step.Started.Before(s.Started) {
			break
		}
		s = origin.Step
	}
	return nil
}

// isUsersFile reports whether a file is the user's to edit: a download, or an input that jobs have only rewritten.
func (p *Project) isUsersFile(path string, made history.Product) bool {
	creator := p.creatorOf(path, made)
	return creator == nil || creator.Kind != history.Run
}

// edited returns the doubt about an output that the user has edited.
func (p *Project) edited(path string, made history.Product) verdict {
	if p.isUsersFile(path, made) {
		return verdict{}
	}
	return p.doubtFile(Outdated, causeKey{history.Changed, path, "edit of " + made.SHA256}, "was edited")
}

// editedBefore is edited for a file that a job has rewritten since.
func (p *Project) editedBefore(s *history.Step, path string, made history.Product) verdict {
	if p.isUsersFile(path, made) {
		return verdict{}
	}
	return p.doubtJob(Outdated, s, "it was edited before "+title(s)+" rewrote it")
}

// inputAt returns the input of a job at a path without links.
func (p *Project) inputAt(s *history.Step, path string) (input, bool) {
	if p.inputs[s] == nil {
		p.inputs[s] = map[string]string{}
		for typed := range p.record.LoadInputs(s).Files {
			p.inputs[s][p.withoutLinks(typed)] = typed
		}
	}
	f := p.record.LoadInputs(s).Files[p.inputs[s][path]]
	return input{Input: f}, f.Access != script.NotRead
}

// isKept reports whether the last run of a command has succeeded, and has left alone this file of an earlier run.
func (p *Project) isKept(f *file) bool {
	t := p.byStep[f.made.Step]
	if t == nil || t.done == nil || t.done.HasFailed || !f.made.Step.Started.Before(t.done.Started) {
		return false
	}
	return t.done.Outputs[f.made.Path].SHA256 == ""
}

// isLeftover is isKept, unless the last run had nothing to do. The earlier files are still its results then.
func (p *Project) isLeftover(f *file) bool {
	return p.isKept(f) && len(p.byStep[f.made.Step].done.Outputs) > 0
}
