package prov

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/provenance"
	"consort/shared/uws"
)

// query is a valid ProvSAP request.
type query struct {
	provenance.Query
	provformat.Preferences
	format      provformat.Format
	formatGiven bool // by RESPONSEFORMAT, not by the Accept header
	noRecords   bool // MAXREC=0: the client wants to know only whether there is an answer (DALI 1.1, section 3.4.4)
}

// parseQuery reads the parameters of ProvSAP. It ignores unknown ones, as DALI 1.1, section 3.1 requires.
func parseQuery(form *request.Form, accept string) (*query, error) {
	r := newParameterReader(form)
	p := &r.Parameters
	q := &query{Query: provenance.DefaultQuery(), Preferences: provformat.TakePreferences(p, true)}
	q.IDs = r.ids()
	q.Depth = r.depth(q.Depth)
	q.Direction = provformat.TakeChoice(p, "DIRECTION", q.Direction, directions)
	q.Descriptions = provformat.TakeChoice(p, "DESCRIPTIONS", q.Descriptions, descriptions)
	q.Failed = provformat.TakeChoice(p, "STATUS", q.Failed, statuses)
	// The drafts and OPUS use AGENT with two meanings. Here AGENTS includes agents, and AGENT also follows their
	// relations.
	q.Agents = provformat.TakeChoice(p, "AGENTS", q.Agents, provformat.Booleans)
	q.FollowAgents = provformat.TakeChoice(p, "AGENT", q.FollowAgents, provformat.Booleans)
	q.Members = provformat.TakeChoice(p, "MEMBERS", q.Members, provformat.Booleans)
	q.Steps = provformat.TakeChoice(p, "STEPS", q.Steps, provformat.Booleans)
	q.Same = provformat.TakeChoice(p, "SAME", q.Same, provformat.Booleans)
	q.Configuration = provformat.TakeChoice(p, "CONFIGURATION", q.Configuration, provformat.Booleans)
	q.MaxRecords, q.noRecords = r.maxrec(provenance.MaxJobs)
	q.Since, q.Until = r.time("SINCE"), r.time("UNTIL")
	q.Cursor, _ = r.Take("CURSOR")
	q.Site, _ = r.Take("SITE")
	q.format, q.formatGiven = r.responseFormat(accept)
	return q, r.Err
}

var (
	directions = []provformat.Choice[provenance.Direction]{
		{Name: "BACK", Value: provenance.Back}, {Name: "FORTH", Value: provenance.Forth},
		{Name: "FORWARD", Value: provenance.Forth},
		{Name: "BOTH", Value: provenance.Both},
	}
	descriptions = []provformat.Choice[int]{{Name: "0", Value: 0}, {Name: "1", Value: 1}, {Name: "2", Value: 2}}
	statuses     = []provformat.Choice[bool]{{Name: "ALL", Value: true}, {Name: "COMPLETED", Value: false}}
)

// parameterReader reads the parameters that only ProvSAP has.
type parameterReader struct{ provformat.Parameters }

func newParameterReader(form *request.Form) *parameterReader {
	return &parameterReader{provformat.Parameters{Form: form}}
}

func (r *parameterReader) ids() []string {
	var ids []string
	for _, id := range r.Form.TakeAll("ID") {
		r.Form.Add("ID", id)
		if id != "" {
			ids = append(ids, id)
		}
	}
	switch {
	case len(ids) == 0:
		r.Fail(httperror.BadRequest(
			"ID is missing: give the identifier of a job, a result or other entity, an agent, or sha256:<digits>",
		))
	case len(ids) > maxIDs:
		r.Fail(httperror.BadRequest(fmt.Sprintf("ID is given %d times; at most %d are allowed", len(ids), maxIDs)))
	}
	return ids
}

// maxDepth is longer than any chain of relations.
const maxDepth = 1_000_000

func (r *parameterReader) depth(missing int) int {
	text, given := r.Take("DEPTH")
	if !given {
		return missing
	}
	if strings.EqualFold(text, "ALL") {
		return provenance.All
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n > maxDepth {
		r.Fail(provformat.InvalidValue("DEPTH", text, fmt.Sprintf("ALL and the whole numbers from 0 to %d", maxDepth)))
	}
	return n
}

// maxrec reads MAXREC (DALI 1.1, section 3.4.4). Larger values than most count as most. none reports whether it is 0:
// then the answer has no records, and shows only whether there are any.
func (r *parameterReader) maxrec(most int) (n int, none bool) {
	text, given := r.Take("MAXREC")
	if !given {
		return most, false
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		r.Fail(provformat.InvalidValue("MAXREC", text, "whole numbers of at least 0"))
		return most, false
	}
	return min(max(n, 1), most), n == 0
}

func (r *parameterReader) time(name string) time.Time {
	text, given := r.Take(name)
	if !given {
		return time.Time{}
	}
	t, err := uws.ParseTime(text)
	if err != nil {
		r.Fail(provformat.InvalidValue(name, text, "times such as 2026-01-31 and 2026-01-31T12:00:00Z"))
	}
	return t
}

// responseFormat reads RESPONSEFORMAT, or the Accept header if that is missing.
func (r *parameterReader) responseFormat(accept string) (form provformat.Format, named bool) {
	text, named := r.Take("RESPONSEFORMAT")
	if !named {
		form, err := provformat.Negotiate(accept)
		if err != nil {
			r.Fail(err)
		}
		return form, false
	}
	form, ok := provformat.ByName(text)
	if !ok {
		r.Fail(provformat.InvalidValue(
			"RESPONSEFORMAT", text, strings.Join(provformat.Names(), ", ")+", and their media types",
		))
	}
	return form, true
}
