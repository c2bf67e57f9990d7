package sweeps

import (
	"sync"

	"consort/coordinator/auth"
)

// forReader returns the sheet as p may know it: without the unshared jobs and sweeps that its inputs come from.
func (s *Service) forReader(p auth.Principal, sheet *Sheet) *Sheet {
	veil := s.cfg.Jobs.VeilOf(p, sheet.Record)
	if veil == nil {
		return sheet
	}
	veiled := *sheet
	veiled.veil = veil
	veiled.failures, veiled.valuesNote = sync.OnceValue(veiled.groupFailures), sync.OnceValue(veiled.describeValueNotes)
	return &veiled
}

// texts returns the values of a parameter, input or resource as the reader may know them.
func (s *Sheet) texts(name string, items []item) []string {
	texts := itemTexts(items)
	if s.veil != nil && s.Definition.Input(name) != nil {
		for i := range texts {
			texts[i] = s.veil.Reference(texts[i])
		}
	}
	return texts
}
