package units

import "testing"

func TestUnits(t *testing.T) {
	for _, c := range []struct{ text, vo, fits string }{
		{"km/s", "km/s", "km/s"},
		{"yr**-1", "yr**-1", "yr**-1"},
		{"km s-1", "km.s**-1", "km.s**-1"},
		{"1/d", "d**-1", "d**-1"},
		{"days", "d", "d"},
		{"µm", "um", "um"},
		{"pix", "pixel", "pix"},
		{"M_sun/yr", "solMass.yr**-1", "solMass.yr**-1"},
		{"W/(m2 Hz)", "W.m**-2.Hz**-1", "W.m**-2.Hz**-1"},
		{"Angstrom", "1e-1nm", "Angstrom"},
		{"1e-17 erg/s/cm^2/Å", "1e-23J.s**-1.cm**-2.nm**-1", "10**-17 erg.s**-1.cm**-2.Angstrom**-1"},
		{"W/m2 Hz", "", ""},
		{"m**0.5", "", ""},
		{"m**10", "", ""},
		{"mag(AB)", "", ""},
		{"dex", "", ""},
		{"%", "", ""},
	} {
		if vo, fits := VOTable(c.text), FITS(c.text); vo != c.vo || fits != c.fits {
			t.Errorf("%q: got %q in VOTable and %q in FITS, want %q and %q", c.text, vo, fits, c.vo, c.fits)
		}
	}
}

func TestSame(t *testing.T) {
	groups := [][]string{
		{"km/s", "km / s", "km.s**-1", "km s-1", "km.s-1", "km s⁻¹", "km s^{-1}", "1000 m/s", "10+3m/s", "km/sec"},
		{"m/s"}, {"ms-1", "kHz"}, {"Pa", "N/m2"}, {"Myr", "Ma", "10**6 yr"}, {"mJy", "10-3Jy"}, {"MJy"},
		{"mas/yr", "mas.yr**-1", "mas / yr", "marcsec.a**-1", "Angular Velocity[mas/year]"},
		{"Angstrom", "1e-1nm", "0.1nm", "Å", "10**-10 m"}, {"nm"},
		{"erg/s/cm2", "erg / (cm2 s)", "mW/m2", "1e-7J.s**-1.cm**-2", "g.s**-3"},
		{"[cm/s2]", "dex(cm / s2)", "log(cm.s**-2)"}, {"cm/s2"}, {"[m/s2]"},
		{"e-/s", "'electron'.s**-1", "electron / s"}, {"1/d", "d-1", "1 / day"}, {"%", "percent"},
		{"Msun", "solMass", "M☉"}, {"V / Hz(1/2)", "V.Hz**(-1/2)", "V/sqrt(Hz)", "V Hz^-0.5"},
		{"", "---"}, {"deg", "degrees"}, {"mag"}, {"mmag"}, {"mag(AB)"}, {"min"}, {"W/m2 Hz"},
	}
	for i, group := range groups {
		for k, others := range groups {
			for _, a := range group {
				for _, b := range others {
					if got := Same(a, b); got != (i == k) {
						t.Errorf("Same(%q, %q) is %v, want %v", a, b, got, i == k)
					}
				}
			}
		}
	}
}
