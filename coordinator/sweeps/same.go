package sweeps

import (
	"context"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/definition"
)

// sameValues decides whether a row with other values is still the same job. Package jobs has the rule.
type sameValues struct {
	ask     func(a, b jobs.Request) (bool, error)
	retried retriedSources
	known   map[question]bool // answers, because many rows have the same values
	err     error             // the first that ask has returned
}

// maxKnown limits the answers that are kept. Each needs about 700 bytes.
const maxKnown = 10_000

// question is a key of sameValues.known.
type question struct {
	name        string
	before, now itemsKey
}

// itemsKey identifies a single item by its value. A list is a fixed value of a plan, which all rows share.
type itemsKey struct {
	only  item
	first *item
	count int
}

func keyOf(items []item) itemsKey {
	key := itemsKey{count: len(items)}
	if len(items) == 1 {
		key.only = items[0]
	} else if len(items) > 1 {
		key.first = &items[0]
	}
	return key
}

func (s *Service) newSameValues(ctx context.Context, p auth.Principal, d *definition.Definition) *sameValues {
	return &sameValues{
		ask:     func(a, b jobs.Request) (bool, error) { return s.cfg.Jobs.Same(ctx, p, d, a, b) },
		retried: retriedSources{view: s.cfg.State.View, known: map[[2]string]bool{}},
		known:   map[question]bool{},
	}
}

func equalItems(a, b []item) bool { return slices.EqualFunc(a, b, item.equal) }

// same compares the values for a name. p has the folders of both. For a resource, it reports whether they are equal.
func (v *sameValues) same(p *plan, name string, before, now []item) bool {
	q := question{name, keyOf(before), keyOf(now)}
	if isSame, isKnown := v.known[q]; isKnown {
		return isSame
	}
	if slices.EqualFunc(before, now, func(a, b item) bool { return a.equal(b) || v.retried.isSame(a, b) }) {
		return true
	}
	followsSweep := func(it item) bool { return it.Sweep != "" || it.Gathers != "" }
	if isResource(name) || slices.ContainsFunc(slices.Concat(before, now), followsSweep) || v.err != nil {
		return false
	}

	if len(v.known) >= maxKnown {
		clear(v.known)
	}
	request := func(items []item) jobs.Request {
		// Late: a result that may be replaced is compared by its job, because the row follows that job.
		r := jobs.Request{Parameters: map[string][]string{}, Late: true, UploadsByHash: true}
		p.addTo(&r, name, items)
		return r
	}
	v.known[q], v.err = v.ask(request(before), request(now))
	return v.known[q]
}
