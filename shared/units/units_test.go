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
