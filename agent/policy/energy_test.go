package policy

import (
	"strings"
	"testing"

	"consort/shared/siteapi"
)

func TestEnergy(t *testing.T) {
	parse := func(keys string) (*Policy, error) { return Parse("policy.toml", []byte("format = 1\n[energy]\n"+keys)) }
	p, err := parse("watts_per_core = 12\npue = 1.4\ngrams_co2e_per_kwh = 0")
	if want := (siteapi.Energy{WattsPerCore: 12, PUE: 1.4}); err != nil || *p.Energy.Factors() != want {
		t.Errorf("got %+v, %v; want %+v", p, err, want)
	}
	for keys, want := range map[string]string{
		"watts_per_core = 12\npue = 1.4":                         "grams_co2e_per_kwh is missing",
		"pue = 1.4\ngrams_co2e_per_kwh = 50":                     "energy.watts_per_core: must be a number from 0.1 to 1000",
		"watts_per_core = 12\npue = 0.4\ngrams_co2e_per_kwh = 5": "energy.pue: must be a number from 1 to 10",
		"watts_per_core = 12\npue = 1\ngrams_co2e_per_kwh = nan": "energy.grams_co2e_per_kwh: must be",
	} {
		if _, err := parse(keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", keys, err, want)
		}
	}
}
