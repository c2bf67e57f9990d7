package status

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/filelist"
)

// The kinds of cause that --ignore cannot dismiss.
const (
	ofJob     history.Doubt = "job"       // it has failed, or its inputs are unknown
	retracted history.Doubt = "retracted" // nothing dismisses this one
)

// causeKey identifies a cause. All jobs that have read the same old content of a file share one.
type causeKey struct {
	kind history.Doubt
	path string // without links; may be ""
	was  string // the old content, or whatever else tells two causes apart
}

// cause is one fact that casts doubt on results, such as an edit.
type cause struct {
	causeKey
	text   string // such as "model.py has changed"
	number int    // in the order of discovery
	isCode bool   // the file is a notebook, of which only the code counts
	id     string // see Project.idOf
}

// verdict is the state of a job or a file. The zero value is up to date.
type verdict struct {
	state  State
	reason string
	root   *cause   // behind the reason
	causes []*cause // by number; verdicts share this slice, so it is never changed
}

// bySeverity decides which of several reasons is shown.
var bySeverity = []State{"", Unknown, MaybeOutdated, Outdated, Failed}

// isChange reports whether a file has been edited or deleted.
func (c *cause) isChange() bool {
	return c.kind == history.Changed || c.kind == history.Lost || c.kind == history.Absent
}

func (v verdict) isClean() bool { return v.causes == nil }

// with returns the worse of two verdicts, with the causes of both.
func (v verdict) with(other verdict) verdict {
	causes := union(v.causes, other.causes)
	if slices.Index(bySeverity, other.state) > slices.Index(bySeverity, v.state) {
		v = other
	}
	v.causes = causes
	return v
}

// worstOf is verdict.with for many verdicts, in a time that does not grow with the square of their number.
func worstOf(verdicts []verdict) verdict {
	switch len(verdicts) {
	case 0:
		return verdict{}
	case 1:
		return verdicts[0]
	}
	half := len(verdicts) / 2
	return worstOf(verdicts[:half]).with(worstOf(verdicts[half:]))
}

func union(a, b []*cause) []*cause {
	if a == nil || slices.Equal(a, b) {
		return b
	}
	if b == nil {
		return a
	}
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y *cause) int { return cmp.Compare(x.number, y.number) })
	return slices.Compact(all)
}

// doubt returns the verdict for one cause, which is clean if the user has dismissed that cause.
func (p *Project) doubt(state State, found cause) verdict {
	c := p.causes[found.causeKey]
	if c == nil {
		c = &found
		c.number = len(p.causes)
		p.causes[c.causeKey] = c
	}
	if p.isDismissed(c) {
		return verdict{}
	}
	return verdict{state: state, reason: c.text, root: c, causes: []*cause{c}}
}

// doubtFile is doubt for a cause whose text begins with the name of its file.
func (p *Project) doubtFile(state State, key causeKey, predicate string) verdict {
	return p.doubt(state, cause{causeKey: key, text: p.shown(key.path) + " " + predicate})
}

func (p *Project) doubtJob(state State, s *history.Step, text string) verdict {
	return p.doubt(state, cause{causeKey: causeKey{kind: ofJob, was: fmt.Sprint(s.ID, s.Started.UnixNano(), text)}, text: text})
}

// passage is a verdict that a file has got from a job.
type passage struct {
	path   string
	isOld  bool // the job is not the last run of its command, or other jobs have written to the file since
	isOpen bool // the user has not dismissed it
	verdict
}

// pass returns the verdict, or a clean one if the user has dismissed all of it for that file.
func (p *Project) pass(path string, isOld bool, v verdict) verdict {
	if v.isClean() {
		return v
	}
	isIgnored := isOld && p.isIgnored(path, history.Kept)
	isOpen := func(c *cause) bool { return c.kind == retracted || !isIgnored && !p.isAccepted(path, c) }
	i := slices.IndexFunc(v.causes, isOpen)
	p.passages = append(p.passages, passage{path, isOld, i >= 0, v})

	if i < 0 {
		return verdict{}
	}
	if !isOpen(v.root) {
		v.root = v.causes[i]
		v.reason = v.root.text
	}
	return v
}

func (p *Project) isDismissed(c *cause) bool {
	return p.isIgnored(c.path, c.kind) || p.isAccepted(c.path, c)
}

func (p *Project) isIgnored(path string, kind history.Doubt) bool {
	return p.dismissals.Has(path, string(kind))
}

// isAccepted reports whether the user has accepted a file in spite of a cause.
func (p *Project) isAccepted(path string, c *cause) bool {
	return c.kind != retracted && p.dismissals[path] != nil && p.dismissals.Has(path, p.idOf(c))
}

// idOf returns the tag under which a cause is accepted. It changes with the file's present content, and does not change
// when the project is moved.
func (p *Project) idOf(c *cause) string {
	if c.id != "" {
		return c.id
	}
	var now string
	if c.isCode {
		now, _ = history.ReadCode(c.path)
	}
	if now == "" && c.path != "" {
		now = p.content(c.path).SHA256
	}
	c.id = filelist.Hash(fmt.Appendf(nil, "%q %q %q %q", c.kind, filepath.Base(c.path), c.was, now))[:20]
	return c.id
}
