package jobpage

import (
	"context"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/uws"
)

// The functions of this file return the address of another page, or "" if the reader cannot open it.

// otherJob returns a job that the reader can open, or nil. The many links of one update share the answers.
func (v *jobView) otherJob(ctx context.Context, id string) *state.Job {
	j, isKnown := v.others[id]
	if isKnown || id == "" {
		return j
	}
	j, err := v.Jobs.Head(ctx, v.user, "", id)
	if err != nil {
		j = nil
	}
	v.others[id] = j
	return j
}

func (v *jobView) jobURL(ctx context.Context, id string) string {
	if v.otherJob(ctx, id) == nil {
		return ""
	}
	return v.path("jobs", id)
}

// resultURL leads to RESULT or RESULT/PATH on the page of its job, or to the top of that page if it does not show it.
func (v *jobView) resultURL(ctx context.Context, job, result string) string {
	j := v.otherJob(ctx, job)
	if j == nil {
		return ""
	}
	result, _, _ = strings.Cut(result, "/")
	isLog := result == "stdout" || result == "stderr"
	if isLog || j.ResultsEpoch == 0 || uws.Phase(j.Phase) == uws.Archived {
		return v.path("jobs", job)
	}
	return v.path("jobs", job) + "#result-" + result
}

func (v *jobView) sweepURL(ctx context.Context, id string) string {
	if _, err := v.Sweeps.Head(ctx, v.user, id); err != nil {
		return ""
	}
	return v.path("sweeps", id)
}

// codeURL leads to the form of the job's code, or to its public description.
func (v *jobView) codeURL(d *jobData) string {
	ref := d.Job.Job.Definition
	if ids.IsDraft(d.DefinitionVersion) {
		ref += "@" + ids.NewestDraft
	} else if ids.IsScript(ref) { // its next version may be another command
		ref += "@" + d.DefinitionVersion
	}
	hasForm := v.Guard.Allow(v.user, auth.CreateJob, auth.Cluster) == nil
	hasDescription := v.PublicCodes && v.user.Anonymous
	if !hasForm && !hasDescription {
		return ""
	}
	if _, err := v.Definitions.Find(v.user, ref); err != nil {
		return ""
	}
	return v.path("codes", ref)
}

// needsLink reports whether the reader can read a job only by a shared link. Browsers send such a link to the job's own
// pages and to no others.
func (h *Handlers) needsLink(reader auth.Principal, j *state.Job) bool {
	reader.Link = ""
	return h.Guard.Allow(reader, auth.ReadJob, auth.Job(j)) != nil
}
