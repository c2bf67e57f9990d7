package sweeppage

import (
	"context"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// shownFailures is how many groups of failed rows are not folded.
const shownFailures = 3

// failures are the failed rows by their reason, the largest group first.
type failures struct {
	First, Folded []failure
	IsError       bool   // else rows were only aborted
	Others        string // rows in groups that are too small to be listed
	WhyNot        string // no row can be retried
}

// failure is a group of rows that failed for the same reason.
type failure struct {
	ID, Title, Reason string
	Shared, Advice    string
	RowsURL, RowsText string
	Row, JobURL       string
	IsFirst           bool
	Place             string      // where all have failed
	Retry             *shortRetry // nil if the user cannot retry them
}

// shortRetry is the form with which a group of rows is retried.
type shortRetry struct {
	Action, Where, Version string
	ChangesWaiting         bool
	Button                 string // "" if the sweep's version cannot run any more
	ChangeURL, ChangeText  string
	Cure                   *cure  // nil if no greater limit would help
	Avoid                  string // the site that a retry elsewhere avoids; "" if there is no other
	Newer                  string // version of the code
	NewerURL               string // of the page, if that version needs other values
}

// cure is a field for more memory or time.
type cure struct{ Name, Title, Value, Was string }

func (v *sweepView) failures(ctx context.Context, view *userapi.Sweep, offer retryOffer) *failures {
	var all []failure
	others := view.Counts.Failed + view.Counts.Held
	for i, group := range view.Failures {
		f := v.newFailure(group.ID, "failure="+group.ID, group.Rows, offer)
		v.explain(ctx, &f, &group)
		v.completeRetry(f.Retry, offer)
		f.IsFirst, others = i == 0, others-group.Rows
		all = append(all, f)
	}
	if n := view.Counts.Aborted; n > 0 && !(v.Record.Aborting && v.Record.HasWork()) {
		f := v.newFailure("aborted", phaseCondition(string(uws.Aborted)), n, offer)
		f.Title = "Aborted: " + page.Count(n, "row")
		all = append(all, f)
	}

	n := min(len(all), shownFailures)
	shown := &failures{First: all[:n], Folded: all[n:], IsError: len(view.Failures) > 0, WhyNot: offer.whyNot}
	if others > 0 {
		shown.Others = page.Count(others, "row")
	}
	return shown
}

func (v *sweepView) newFailure(id, where string, rows int, offer retryOffer) failure {
	f := failure{ID: id, RowsURL: v.rowsURL("where", where, "phase", ""), RowsText: "Show the " + page.Count(rows, "row")}
	r := &shortRetry{
		Action: v.below("retry"), Where: where, Version: v.Definition.Version, ChangesWaiting: v.Record.HasStopped(),
		Button: "Retry these " + number(rows), ChangeURL: v.retryURL("", where), ChangeText: "Change values…",
	}
	if rows == 1 {
		f.RowsText, r.Button = "Show the row", "Retry it"
	}
	if len(offer.versions) == 0 {
		return f
	}

	if newer := offer.find(v.newerVersion()); newer != nil {
		r.Newer, r.Button = newer.Version, r.Button+" with "+r.Version
		if len(newer.Dropped)+len(newer.Needed) > 0 {
			r.NewerURL = v.retryURL(r.Newer, where)
		}
	}
	if v.Definition.IsPrivate() {
		r.ChangeText = "Change settings…"
	}
	if offer.find(r.Version) == nil {
		r.Button, r.ChangeText = "", "Choose version and values…"
	}
	f.Retry = r
	return f
}

func (v *sweepView) newerVersion() string {
	return v.Definitions.Newer(v.user, v.Definition.Name, v.Definition.Version)
}

// completeRetry notes the value that a cure would replace. r may be nil.
func (v *sweepView) completeRetry(r *shortRetry, offer retryOffer) {
	if r == nil || r.Cure == nil {
		return
	}
	if rows, err := v.newRetrying(offer, []string{r.Where}); err == nil { // only conditions of users can be wrong
		r.Cure.Was = rows.field(r.Cure.Name, "").Value
	}
}

// plainReason returns why a row has not completed.
func plainReason(reason string) string { return page.ForBrowser(page.PlainError(reason)) }

// lacksMemory matches how batch systems and common programs report that a job needed more memory.
var lacksMemory = lazyregexp.New(`(?i)` + siteapi.MemoryPrefix + `|out of memory|MemoryError|bad_alloc|cannot allocate`)

// explain adds why a group of rows failed, and what to do.
func (v *sweepView) explain(ctx context.Context, f *failure, group *userapi.SweepFailure) {
	rows := page.Count(group.Rows, "row")
	f.Title, f.Reason, f.Shared = rows+" failed:", plainReason(group.Reason), sharedText(group)
	if group.Job != "" {
		f.Row, f.JobURL = sweep.ShortName(group.Row), v.path("jobs", group.Job)
	}
	if f.Place = group.Site; group.Node != "" {
		f.Place += ", on the node " + group.Node
	}
	if group.Elsewhere && !v.Definition.HasSignedSites() && f.Retry != nil {
		f.Retry.Avoid = group.Site
	}
	switch class := definition.Class(group.Class); {
	case group.ID == userapi.InputFailed && v.Settings()[setting.AfterField] != nil:
		f.Title = rows + " could not start"
		f.Retry = nil
	case group.ID == userapi.InputFailed:
		f.Title, f.Reason, f.Retry = rows+" got no input", "", nil
		f.Advice = "The jobs that should have produced the input failed. Retry those jobs, and these rows then " +
			"start automatically."
	case v.Definition.IsLeftToSlurm(): // only Slurm knows the limits that the rows had
	case class == definition.ClassRunLimit:
		f.Title, f.Reason = rows+" reached the time limit", ""
		if j, err := v.Jobs.Head(ctx, v.user, "", group.Job); err == nil { // else it was deleted meanwhile
			had := config.Duration(time.Duration(j.RunLimitSeconds) * time.Second)
			f.offer(setting.RunLimitField, "Time limit", had.String(), min(2*had, v.durations(v.Definition).Max).String())
		}
	case lacksMemory.MatchString(group.Reason):
		f.Title, f.Reason = rows+" ran out of memory", ""
		if j, err := v.Jobs.Get(ctx, v.user, "", group.Job); err == nil {
			had, most := config.Size(j.Spec.ResourcesWith(j.RaisedMemory).GetMemoryBytes()), v.Definition.Limits.Memory.Max
			f.offer(definition.ResourcePrefix+"memory", "Memory", had.String(), max(had, min(2*had, most)).String())
		}
	case group.Elsewhere && group.CompletedThere == 0:
		f.Advice = "No row has completed at that site, so the site may be missing something that the code needs."
	case v.newerVersion() != "":
		f.Advice = "The newer version " + v.newerVersion() + " exists."
	case class == definition.ClassUser || class == definition.ClassDefinition:
		f.Advice = "With the same values, a retry will probably fail again."
	}
}

// offer adds a field with a greater limit than the jobs had, if the code allows one.
func (f *failure) offer(name, title, had, more string) {
	if f.Advice = "The limit was " + had + "."; more == had {
		f.Advice += " That is the maximum for this code."
		return
	}
	if f.Retry != nil && (f.Retry.Button != "" || f.Retry.Newer != "" && f.Retry.NewerURL == "") {
		f.Retry.Cure = &cure{Name: name, Title: title, Value: more}
	}
}

// sharedText returns the varied values that all rows of a group have.
func sharedText(group *userapi.SweepFailure) string {
	var texts []string
	for _, p := range group.Shared {
		if text := strings.Join(p.Values, " "); text != "" && group.Rows > 1 {
			texts = append(texts, strings.TrimSpace(p.Name+" = "+text+" "+p.Unit))
		}
	}
	return strings.Join(texts, ", ")
}
