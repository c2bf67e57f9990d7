package usage

import (
	"cmp"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

// Footprint sums the use of some jobs by site and factors. The zero value is ready.
type Footprint struct {
	parts []*footprintPart // in the order in which they were added
	index map[footprintKey]*footprintPart
}

type footprintKey struct {
	site    string
	factors userapi.EnergyFactors // zero: none
}

type footprintPart struct {
	footprintKey
	use state.Sum
}

// Add adds the attempts of a job.
func (f *Footprint) Add(attempts []*state.Attempt) {
	for _, a := range attempts {
		if a.Counted == nil {
			continue
		}
		key, use := footprintKey{site: a.Site}, a.Sum()
		if a.HasEnergy() {
			key.factors = *factorsOf(a.Energy)
		}
		if f.index == nil {
			f.index = map[footprintKey]*footprintPart{}
		}
		if f.index[key] == nil {
			f.index[key] = &footprintPart{footprintKey: key}
			f.parts = append(f.parts, f.index[key])
		}
		f.index[key].use.Add(&use)
	}
}

// View converts the footprint for users.
func (f *Footprint) View() *userapi.Footprint {
	view := &userapi.Footprint{Parts: []userapi.FootprintPart{}, Method: usagetext.Method}
	var total state.Sum
	for _, p := range f.parts {
		total.Add(&p.use)
		part := userapi.FootprintPart{Site: p.site, Use: View(&p.use)}
		if p.factors != (userapi.EnergyFactors{}) {
			part.Factors = &p.factors
		}
		view.Parts = append(view.Parts, part)
	}
	slices.SortStableFunc(view.Parts, func(a, b userapi.FootprintPart) int { return cmp.Compare(a.Site, b.Site) })
	view.Total = View(&total)
	return view
}

// Factors returns those that a site stated when it got its last job, or nil.
func (s *Service) Factors(site string) (factors *userapi.EnergyFactors) {
	_ = s.State.View(func(v *state.View) error { // the site may have been removed
		record, err := v.Site(site)
		factors = factorsOf(record.GetEnergy())
		return err
	})
	return factors
}

func factorsOf(e *command.Energy) *userapi.EnergyFactors {
	if e == nil {
		return nil
	}
	return &userapi.EnergyFactors{
		WattsPerCore: e.WattsPerCore, WattsPerGPU: e.WattsPerGpu, PUE: e.Pue, GramsPerKWh: e.GramsPerKwh,
	}
}
