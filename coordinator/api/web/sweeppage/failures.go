package sweeppage

import (
	"context"
	"net/url"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/sweeps"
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
}

// failure is a group of rows that failed for the same reason.
type failure struct {
	ID, Title, Reason string
	Shared, Advice    string
	RowsURL, RowsText string
	Row, JobURL       string
	RetryURL, Button  string // "" if the user cannot retry them
	ChangeURL, Where  string
	Cure              *cure // nil if no greater limit would help
	IsFirst           bool
	Place             string // where all have failed
	Avoid             field  // for a retry at another site; it has no value if there is none
	Newer             string // version of the code

	ChangeText string // of the link to ChangeURL; "" if a retry can change nothing
}

// cure is a field for more memory or time.
type cure struct{ Name, Title, Value string }

func (v *sweepView) failures(ctx context.Context, view *userapi.Sweep) *failures {
	var all []failure
	others := view.Counts.Failed + view.Counts.Held
	for i, group := range view.Failures {
		f := v.newFailure(group.ID, "failure="+group.ID, group.Rows)
		v.explain(ctx, &f, &group)
		f.IsFirst, others = i == 0, others-group.Rows
		all = append(all, f)
	}
	if n := view.Counts.Aborted; n > 0 && !(v.Record.Aborting && v.Record.HasWork()) {
		f := v.newFailure("aborted", phaseCondition(string(uws.Aborted)), n)
		f.Title = "Aborted: " + page.Count(n, "row")
		all = append(all, f)
	}

	for i := range all {
		if f := &all[i]; f.RetryURL != "" && v.Definition.OwnSite().InPlace != nil {
			f.RetryURL = ""
			f.Advice = sweeps.InPlaceAdvice(v.Record.Name)
		}
	}

	n := min(len(all), shownFailures)
	shown := &failures{First: all[:n], Folded: all[n:], IsError: len(view.Failures) > 0}
	if others > 0 {
		shown.Others = page.Count(others, "row")
	}
	return shown
}

func (v *sweepView) newFailure(id, where string, rows int) failure {
	f := failure{
		ID: id, Where: where, RowsURL: v.rowsURL("where", where, "phase", ""),
		RowsText: "Show the " + page.Count(rows, "row"), Button: "Retry these " + number(rows),
	}
	if rows == 1 {
		f.RowsText, f.Button = "Show the row", "Retry it"
	}
	if f.Newer = v.Definitions.Newer(v.user, v.Definition.Name, v.Definition.Version); f.Newer != "" {
		f.Button += " with " + v.Definition.Version
	}
	if v.may(auth.ChangeJob) {
		f.RetryURL = v.below("retry")
		f.ChangeURL = f.RetryURL + "?" + url.Values{"where": {where}}.Encode()
	}
	if !v.Definition.IsPrivate() {
		f.ChangeText = "Change values…"
	} else if !v.Definition.IsLeftToSlurm() {
		f.ChangeText = "Change limits…"
	}
	return f
}

// lacksMemory matches how batch systems and common programs report that a job needed more memory.
var lacksMemory = lazyregexp.New(`(?i)` + siteapi.MemoryPrefix + `|out of memory|MemoryError|bad_alloc|cannot allocate`)

// explain adds why a group of rows failed, and what to do.
func (v *sweepView) explain(ctx context.Context, f *failure, group *userapi.SweepFailure) {
	rows := page.Count(group.Rows, "row")
	f.Title, f.Reason, f.Shared = rows+" failed:", page.PlainError(group.Reason), sharedText(group)
	if group.Job != "" {
		f.Row, f.JobURL = sweep.ShortName(group.Row), v.path("jobs", group.Job)
	}
	if f.Place = group.Site; group.Node != "" {
		f.Place += ", on the node " + group.Node
	}
	if group.Elsewhere && !v.Definition.HasSignedSites() {
		f.Avoid = field{setting.AvoidSiteField, group.Site}
	}
	switch class := definition.Class(group.Class); {
	case group.ID == userapi.InputFailed && v.Settings()[setting.AfterField] != nil:
		f.Title = rows + " could not start"
		f.RetryURL = ""
	case group.ID == userapi.InputFailed:
		f.Title, f.Reason, f.RetryURL = rows+" got no input", "", ""
		f.Advice = "The jobs that should have produced the input failed. Retry those jobs, and these rows then " +
			"start automatically."
	case v.Definition.IsLeftToSlurm(): // only Slurm knows the limits that the rows had
	case class == definition.ClassRunLimit:
		f.Title, f.Reason = rows+" reached the time limit", ""
		if j, err := v.Jobs.Head(ctx, v.user, "", group.Job); err == nil { // else it was deleted meanwhile
			had := config.Duration(time.Duration(j.RunLimitSeconds) * time.Second)
			f.offer(setting.RunLimitField, "Time limit", had.String(), min(2*had, v.Definition.Duration.Max).String())
		}
	case lacksMemory.MatchString(group.Reason):
		f.Title, f.Reason = rows+" ran out of memory", ""
		if j, err := v.Jobs.Get(ctx, v.user, "", group.Job); err == nil {
			had, most := config.Size(j.Spec.ResourcesWith(j.RaisedMemory).GetMemoryBytes()), v.Definition.Limits.Memory.Max
			f.offer(definition.ResourcePrefix+"memory", "Memory", had.String(), max(had, min(2*had, most)).String())
		}
	case group.Elsewhere && group.CompletedThere == 0:
		f.Advice = "No row has completed at that site, so the site may be missing something that the code needs."
	case f.Newer != "":
		f.Advice = "The newer version " + f.Newer + " exists."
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
	f.Cure = &cure{name, title, more}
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
