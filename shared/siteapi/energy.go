package siteapi

import "fmt"

// Energy has the factors from which the energy and the emissions of a site's jobs are estimated.
type Energy struct {
	WattsPerCore float64 `json:"wattsPerCore"`          // with its share of the memory
	WattsPerGPU  float64 `json:"wattsPerGpu,omitempty"` // 0: the energy of jobs with GPUs is unknown
	PUE          float64 `json:"pue"`                   // energy of the computing centre, divided by its computers' energy
	GramsPerKWh  float64 `json:"gramsPerKwh"`           // CO2e of the electricity
}

// Problem returns the first factor that is out of range, by its key in the policy, and what it must be. The key is
// empty if all are valid.
func (e *Energy) Problem() (key, problem string) {
	for _, f := range []struct {
		key                string
		value, least, most float64
	}{
		{"watts_per_core", e.WattsPerCore, 0.1, 1000}, {"watts_per_gpu", e.WattsPerGPU, 0, 10_000},
		{"pue", e.PUE, 1, 10}, {"grams_co2e_per_kwh", e.GramsPerKWh, 0, 2000},
	} {
		if !(f.value >= f.least && f.value <= f.most) { // NaN, too
			return f.key, fmt.Sprintf("must be a number from %v to %v", f.least, f.most)
		}
	}
	return "", ""
}
