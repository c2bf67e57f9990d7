package sweeppage

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// head is the name of a sweep, its phase, and what its user can do. An address is "" if the user cannot do that.
type head struct {
	Phase, Name, Rows, Varies               string
	Code, CodeURL, Version, Command         string
	AgainURL, ShareURL, AbortURL, DeleteURL string
	PauseURL, ResumeURL                     string
	RetryURL, RetryText                     string
	Notices                                 []string
}

func (v *sweepView) head(view *userapi.Sweep, offer retryOffer) head {
	r := v.Record
	h := head{
		Phase: page.SweepPhase(r), Name: r.Name, Rows: page.Count(int(r.Rows), "row"), Varies: r.Varies,
		Code: cmp.Or(view.Script, r.Definition), Command: view.Command, CodeURL: v.codeURL(),
	}
	if v.Guard.IsGuest(v.user) && r.Owner == v.user.Owner() {
		h.Notices = append(h.Notices, "This sweep has no owner, so it is in no list. Keep the address of this page. "+
			"Everybody who has the address can see, change and delete the sweep.")
	}
	var versions []string
	for _, version := range view.Versions {
		if versions = append(versions, version.Version); version.Notice != "" {
			h.Notices = append(h.Notices, version.Notice)
		}
	}
	if h.Version = strings.Join(versions, " and "); view.NewerVersion != "" {
		h.Version += " (" + view.NewerVersion + " is newer)"
	}
	if v.may(auth.ShareJob) {
		h.ShareURL = v.below("share")
	}
	if !v.may(auth.ChangeJob) {
		return h
	}
	if h.CodeURL != "" && v.may(auth.UseKeys) && !ids.IsScript(r.Definition) { // a page cannot sign other rows
		h.AgainURL = v.againURL(offer, h.CodeURL)
	}
	switch {
	case len(offer.versions) == 0:
	case rowsToRetry(view) > 0:
		h.RetryURL, h.RetryText = v.retryURL(""), "Retry…"
	case view.Counts.Waiting > 0:
		h.RetryURL, h.RetryText = v.retryURL(""), "Change…"
	}
	if r.Paused || r.HasStopped() && r.WithoutJob() > 0 {
		h.ResumeURL = v.below("resume")
	} else if view.Counts.Waiting > 0 && !r.Aborting {
		h.PauseURL = v.below("pause")
	}
	if !r.HasEnded() {
		h.AbortURL = v.below("abort")
	}
	if !r.HasWork() {
		h.DeleteURL = v.below("delete")
	}
	return h
}

// codeURL returns the address of the form of the sweep's code, or "" if the user cannot open it.
func (v *sweepView) codeURL() string {
	ref := v.Record.Definition
	if ids.IsDraft(v.Record.DefinitionVersion) {
		ref += "@" + ids.NewestDraft
	} else if ids.IsScript(ref) {
		ref += "@" + v.Record.DefinitionVersion
	}
	if _, err := v.Definitions.Find(v.user, ref); err != nil || v.Guard.Allow(v.user, auth.CreateJob, auth.Cluster) != nil {
		return ""
	}
	return v.path("codes", ref)
}

// rowsToRetry leaves out the rows that only lack their input. They follow the retry of its job.
func rowsToRetry(view *userapi.Sweep) int {
	rows := view.Counts.Failed + view.Counts.Held + view.Counts.Aborted
	for _, group := range view.Failures {
		if group.ID == userapi.InputFailed {
			rows -= group.Rows
		}
	}
	return rows
}

// progress answers how far a sweep is.
type progress struct {
	Answer, Ended, Problem string
	Notes                  []string
	Segments               []segment
}

// segment is the part of the bar for the rows of one phase.
type segment struct {
	page.RowCount
	X, Width, URL string
}

func (v *sweepView) progress(view *userapi.Sweep) progress {
	counts := view.Counts
	p := progress{
		Ended:   fmt.Sprintf("%s of %s have ended.", number(counts.Ended()), number(counts.Rows)),
		Problem: page.Sentence(page.ForBrowser(view.Reason)),
	}
	switch left := time.Duration(view.SecondsLeft * float64(time.Second)); {
	case !v.Record.HasWork():
		p.Answer = "Ended after " + page.Duration(view.Ended.Sub(view.Created)) + "."
		p.Ended = fmt.Sprintf("%s of %s completed.", number(counts.Completed), number(counts.Rows))
	case v.Record.Aborting:
		p.Answer = "The sweep is being aborted."
	case left >= time.Minute:
		p.Answer = "About " + page.UsualTime(&left) + " left."
	case left > 0:
		p.Answer = "Less than a minute left."
	case counts.Waiting == counts.Rows:
		p.Answer = "No job has started yet."
	default:
		p.Answer = "The time left is not known yet."
	}

	for _, note := range view.Notes {
		p.Notes = append(p.Notes, page.Sentence(page.ForBrowser(note)))
	}

	before := 0
	for _, c := range page.RowCounts(v.Record) {
		share := func(rows int) string { return percent(float64(rows) / float64(counts.Rows)) }
		p.Segments = append(p.Segments, segment{
			c, share(before), share(c.Rows), v.rowsURL("phase", string(c.Phase), "where", ""),
		})
		before += c.Rows
	}
	return p
}

func number(n int) string { return page.Number(int64(n)) }

func percent(share float64) string { return strconv.FormatFloat(100*share, 'f', 2, 64) + "%" }

// facts are the chain of a sweep, its fixed values, and what it has used.
type facts struct {
	Name                string
	Sources, Dependents []neighbour
	Values              []fixedValue
	Owner, Used         string
	Created, KeptUntil  time.Time
	Expired             bool
	KeepURL             string
}

// neighbour is another sweep of a chain.
type neighbour struct{ URL, Name, Progress string }

type fixedValue struct {
	Name, Text               string
	Default, Secret, Differs bool
}

func (v *sweepView) facts(view *userapi.Sweep) (*facts, error) {
	sources, dependents, err := v.Sweeps.Chain(v.user, v.Record)
	f := &facts{
		Name: view.Name, Sources: v.neighbours(sources), Dependents: v.neighbours(dependents),
		Owner: cmp.Or(view.Owner, "anonymous"), Used: page.CoreTime(view.CoreSeconds), Created: view.Created,
		KeptUntil: view.Destruction, Expired: v.Record.Expired,
	}
	for _, p := range view.Values {
		const longest = 300 // bytes
		text := usertext.ShortenBytes(strings.Join(p.Values, ", "), longest)
		f.Values = append(f.Values, fixedValue{p.Name, cmp.Or(text, "“”") + " " + p.Unit, p.Default, p.Secret, false})
	}
	for _, name := range view.Differing {
		f.Values = append(f.Values, fixedValue{Name: name, Differs: true})
	}
	if v.may(auth.ChangeJob) && !f.Expired {
		f.KeepURL = v.below("keep")
	}
	if v.Record.Phase() == uws.Executing {
		f.Used += " so far"
	}
	return f, err
}

func (v *sweepView) neighbours(sweeps []*state.Sweep) (all []neighbour) {
	for _, s := range sweeps {
		all = append(all, neighbour{page.SweepPath(v.root, v.user.Owner(), s), s.Name, page.SweepProgress(s)})
	}
	return all
}

// againURL leads to the form of the sweep's own version if that can run, because another one has other defaults.
func (v *sweepView) againURL(offer retryOffer, codeURL string) string {
	r := v.Record
	current, err := v.Definitions.Find(v.user, r.Definition)
	isCurrent := err == nil && current.Record.Version == r.DefinitionVersion
	if !isCurrent && !ids.IsDraft(r.DefinitionVersion) && offer.find(r.DefinitionVersion) != nil {
		codeURL += "@" + url.PathEscape(r.DefinitionVersion)
	}
	return codeURL + "?from=" + r.Id
}
