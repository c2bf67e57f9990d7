package policy

import "consort/shared/siteapi"

// Energy has the factors for the estimate of energy and emissions. There are no defaults.
type Energy struct {
	WattsPerCore float64  `toml:"watts_per_core"`          // with its share of the memory
	WattsPerGPU  float64  `toml:"watts_per_gpu,omitempty"` // missing: the energy of jobs with GPUs is unknown
	PUE          float64  `toml:"pue"`                     // power usage effectiveness
	GramsPerKWh  *float64 `toml:"grams_co2e_per_kwh"`      // of the electricity; it may be 0
}

// Factors returns the factors of a valid policy for a poll, or nil if it has none.
func (e *Energy) Factors() *siteapi.Energy {
	if e == nil {
		return nil
	}
	return &siteapi.Energy{WattsPerCore: e.WattsPerCore, WattsPerGPU: e.WattsPerGPU, PUE: e.PUE, GramsPerKWh: *e.GramsPerKWh}
}

func (e *Energy) problems() []problem {
	switch {
	case e == nil:
		return nil
	case e.GramsPerKWh == nil:
		return []problem{{"energy", "grams_co2e_per_kwh is missing"}}
	}
	if key, text := e.Factors().Problem(); key != "" {
		return []problem{{"energy." + key, text}}
	}
	return nil
}
