package definition

import (
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// SweepScheme is the prefix of references to a result of all rows of a sweep.
const SweepScheme = "sweep:"

// EachScheme is the prefix of "each:<job>/<result>", which gives a sweep one row for each file of a collection.
const EachScheme = "each:"

// PartialSuffix follows the result in a reference to a sweep if rows may be missing.
const PartialSuffix = ":partial"

var sweepPattern = lazyregexp.New(
	`^` + SweepScheme + `([^/]{1,300})/([A-Za-z][A-Za-z0-9_]{0,63})(` + PartialSuffix + `)?(/.+)?$`)

// SweepResult is the reference "sweep:<sweep>/<result>[:partial][/<path>]", or "sweep:<sweep>[:partial]" for the
// table of the sweep.
type SweepResult struct {
	Sweep   string // its name, OWNER:NAME, or its id
	Result  string // also with the path in a collection; empty for the table
	Partial bool
}

func (r SweepResult) String() string {
	result, path, hasPath := strings.Cut(r.Result, "/")
	if r.Partial {
		result += PartialSuffix
	}
	if hasPath {
		result += "/" + path
	}
	if r.Result != "" {
		result = "/" + result
	}
	return SweepScheme + r.Sweep + result
}

// NamesSweep reports whether a reference is meant for the rows of a sweep. It may be malformed.
func (r Reference) NamesSweep() bool {
	return r.Kind == FromJob && strings.HasPrefix(r.Ref, SweepScheme)
}

// Sweep returns the parts of a reference to the rows of a sweep.
func (r Reference) Sweep() (parts SweepResult, ok bool) {
	if r.NamesSweep() && !strings.Contains(r.Ref, "/") {
		parts.Sweep, parts.Partial = strings.CutSuffix(r.Ref[len(SweepScheme):], PartialSuffix)
		return parts, parts.Sweep != "" && len(parts.Sweep) <= 300
	}
	m := sweepPattern.FindStringSubmatch(r.Ref)
	if r.Kind != FromJob || m == nil || m[4] != "" && pathProblem(m[4][1:]) != "" {
		return SweepResult{}, false
	}
	return SweepResult{Sweep: m[1], Result: m[2] + m[4], Partial: m[3] != ""}, true
}

// allowsReferences reports whether an input can have so many references. A job or sweep can give several
// files, so whoever finds the files counts them.
func (in *Input) allowsReferences(given []Reference) bool {
	mayGiveMany := func(r Reference) bool { return r.Kind == FromJob }
	return in.Multiplicity.Allows(len(given)) || len(given) < in.Multiplicity.Min &&
		slices.ContainsFunc(given, mayGiveMany)
}
