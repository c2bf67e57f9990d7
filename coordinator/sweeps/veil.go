package sweeps

import (
	"slices"
	"strings"
	"sync"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/study"
)

// forReader returns the sheet as p may know it: without the unshared jobs and sweeps that its inputs come from,
// and without the keys of a script.
func (s *Service) forReader(p auth.Principal, sheet *Sheet) *Sheet {
	veil := s.cfg.Jobs.VeilOf(p, sheet.Record)
	if veil == nil {
		return sheet
	}
	veiled := *sheet
	veiled.veil = veil
	if study.ScriptHasKeys(sheet.Definition) {
		shown := *sheet.outline
		shown.Definition = study.ScriptWithoutKeys(sheet.Definition)
		veiled.outline = &shown
	}
	veiled.failures, veiled.valuesNote = sync.OnceValue(veiled.groupFailures), sync.OnceValue(veiled.describeValueNotes)
	if veil.HidesPrivate() {
		veiled.sharedColumns = sync.OnceValue(veiled.sharedReturned)
	}
	return &veiled
}

// shownReturned returns the columns of the values that the reader may know.
func (s *Sheet) shownReturned() *returnedColumns {
	if s.sharedColumns != nil {
		return s.sharedColumns()
	}
	return &s.returned
}

// sharedReturned returns the columns of the values that are shared, because a name can be private too.
func (s *Sheet) sharedReturned() *returnedColumns {
	columns := new(returnedColumns)
	for i := range s.Len() {
		columns.add(s.Row(i))
	}
	return columns
}

// texts returns the values of a parameter, input or resource as the reader may know them.
func (s *Sheet) texts(row int, name string, items []item) []string {
	texts := itemTexts(items)
	for i := range texts {
		if s.Definition.Input(name) != nil {
			texts[i] = s.veil.Reference(texts[i])
		} else {
			texts[i] = s.veil.Cell(s.Definition, s.plan.textsOf(row), name, texts[i])
		}
	}
	return texts
}

// textsOf returns a function that looks up the values of a row by name.
func (p *plan) textsOf(row int) func(name string) string {
	return func(name string) string {
		items := p.Fixed[name]
		if row < len(p.Rows) {
			items = p.value(&p.Rows[row], name)
		}
		return strings.Join(itemTexts(items), " ")
	}
}

// sharedRow returns a row without the private files of its job. The first reader finds that out for all others.
func (s *Sheet) sharedRow(r *Row) *Row {
	if r.shared == nil || r.Reason == "" && r.Results == nil {
		return r
	}
	if known := r.shared.Load(); known != nil {
		return known
	}

	shared := *r
	results, reason, err := s.veil.SharedRow(r.Job, &state.Results{Outputs: r.Results, Values: r.Values}, r.Reason)
	if err != nil {
		shared.Results, shared.Values, shared.Reason = nil, nil, "its job cannot be read"
		return &shared
	}
	shared.Results, shared.Values, shared.Reason = results.Outputs, results.Values, reason
	shared.lacksPrivate = !slices.EqualFunc(r.Results, shared.Results, func(a, b *command.Output) bool { return a.Sha256 == b.Sha256 })
	r.shared.Store(&shared)
	return &shared
}
