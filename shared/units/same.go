package units

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// unitSpellings are the ways in which people write one unit. The first is that of VOUnits.
var unitSpellings = [][]string{
	{"deg", "°", "degree", "degrees"},
	{"arcmin", "'"},
	{"arcsec", `"`, "''"},
	{"um", "µm", "μm", "micron", "microns"},
	{"Angstrom", "angstrom", "\u00c5", "\u212b", "AA"},
	{"s", "sec", "second", "seconds"},
	{"min", "minute", "minutes"},
	{"h", "hour", "hours"},
	{"d", "day", "days"},
	{"yr", "a", "year", "years"},
	{"pix", "pixel", "pixels", "px"},
}

func sameSymbol(a, b string) bool {
	return a == b || slices.ContainsFunc(unitSpellings, func(names []string) bool {
		return slices.Contains(names, a) && slices.Contains(names, b)
	})
}

// definedAs has symbols that equal other units, apart from replacements and prefixes.
var definedAs = map[string]string{
	"Hz": "s-1", "N": "kg m s-2", "J": "N m", "W": "J/s", "Pa": "N/m2", "dyn": "1e-5 N", "bar": "1e5 Pa",
	"Jy": "1e-26 W/m2/Hz", "mas": "1e-3 arcsec", "marcsec": "mas", "uas": "1e-6 arcsec", "uarcsec": "uas",
	"ka": "kyr", "Ma": "Myr", "Ga": "Gyr", "hr": "h", "ly": "lyr", "Gauss": "G", "gauss": "G", "radian": "rad",
	"parsec": "pc", "Kelvin": "K", "kelvin": "K", "meter": "m", "Jansky": "Jy", "jansky": "Jy", "pct": "percent",
	"arcsecond": "arcsec", "arcminute": "arcmin", "milliarcsecond": "mas", "magnitude": "mag", "kilometer": "km",
	"electrons": "electron", "photons": "photon", "cts": "count",
	"Mjup": "jupiterMass", "M_jup": "jupiterMass", "jovMass": "jupiterMass",
	"Rjup": "jupiterRad", "R_jup": "jupiterRad", "jovRad": "jupiterRad",
	"Mearth": "earthMass", "M_earth": "earthMass", "Mgeo": "earthMass", "geoMass": "earthMass",
	"Rearth": "earthRad", "R_earth": "earthRad", "Rgeo": "earthRad", "geoRad": "earthRad",
}

var (
	// logarithm matches the forms of CDS, of VOUnits and FITS, and of astropy.
	logarithm = lazyregexp.New(`^(?:\[(.*)\]|(?:log|dex)\((.*)\))$`)

	plainSigns = strings.NewReplacer("−", "-", "⁻", "-", "¹", "1", "²", "2", "³", "3", "⁴", "4", "·", ".", "{", "(",
		"}", ")", "µ", "u", "μ", "u", "%", "percent", "☉", "sun", "⊙", "sun")

	// rewritten turns what only some standards have into what parseUnit reads.
	rewritten = []struct {
		from *lazyregexp.Regexp
		to   string
	}{
		{lazyregexp.New(`^[A-Z][\pL ]+\[(.+)\]$`), "$1"},        // Gaia DR2: Angle[deg]
		{lazyregexp.New(`^(?:1(?:\.0*)?x)?10([-+]\d)`), "1e$1"}, // CDS: 10-3
		{lazyregexp.New(`'(\pL+)'`), "$1"},                      // VOUnits: 'electron'
		{lazyregexp.New(`^e-([ ./]|$)`), "electron$1"},
		{lazyregexp.New(`(\pL)(?:\*\*|\^)?\(([-+]?\d)/2\)`), "${1}_root$2"},
		{lazyregexp.New(`(\pL)(?:\*\*|\^)(?:\(([-+]?)0\.5\)|([-+]?)0\.5)`), "${1}_root$2${3}1"},
		{lazyregexp.New(`sqrt\((\pL+)\)`), "${1}_root"},
	}
	decimalFactor = lazyregexp.New(`^(0\.0*1|10+)([ .]?[\pL/].*)$`)
)

// Same reports whether two texts name the same unit, in the spellings of VOUnits, FITS, CDS and astropy. Units that
// differ by a factor, such as m/s and km/s, are not the same.
func Same(a, b string) bool {
	const maxUnit = 200 // bytes
	if sameSymbol(a, b) || IsNone(a) && IsNone(b) {
		return true
	}
	if a == "" || b == "" || max(len(a), len(b)) > maxUnit {
		return false
	}
	if x, y := logarithm.FindStringSubmatch(a), logarithm.FindStringSubmatch(b); x != nil && y != nil {
		return Same(x[1]+x[2], y[1]+y[2])
	}
	quotient := product{exponents: map[string]int{}}
	isRead := quotient.multiply(rewrite(a), 1) && quotient.multiply(rewrite(b), -1)
	maps.DeleteFunc(quotient.exponents, func(_ string, exponent int) bool { return exponent == 0 })
	return isRead && quotient.power == 0 && len(quotient.exponents) == 0
}

// IsNone reports whether a text states no unit. CDS writes that as hyphens.
func IsNone(text string) bool { return strings.Trim(text, "- ") == "" }

func rewrite(text string) string {
	text = plainSigns.Replace(strings.TrimSpace(text))
	for _, r := range rewritten {
		text = r.from.ReplaceAllString(text, r.to)
	}
	if m := decimalFactor.FindStringSubmatch(text); m != nil {
		factor, _ := strconv.ParseFloat(m[1], 64)
		return strconv.FormatFloat(factor, 'e', 0, 64) + m[2]
	}
	return text
}

// product is a power of ten times symbols that cannot be reduced further.
type product struct {
	power     int
	exponents map[string]int
}

// multiply multiplies by a power of a unit, and reports whether it can read the unit.
func (p *product) multiply(text string, exponent int) bool {
	u, ok := parseUnit(text)
	p.power += u.power * exponent
	for _, t := range u.terms {
		p.multiplySymbol(t.symbol, t.exponent*exponent)
	}
	return ok
}

// prefixPowers has the power of ten of each of prefixes.
var prefixPowers = []int{-24, -21, -18, -15, -12, -9, -6, -3, -2, -1, 1, 2, 3, 6, 9, 12, 15, 18, 21, 24}

func (p *product) multiplySymbol(symbol string, exponent int) {
	if text, isDefined := definedAs[symbol]; isDefined {
		p.multiply(text, exponent)
		return
	}
	r, isKnown := standardSymbol(symbol, nil)
	if isKnown && r.symbol == symbol && !slices.Contains(otherSymbols, symbol) {
		for i, prefix := range prefixes {
			if base, found := strings.CutPrefix(symbol, prefix); found && slices.Contains(prefixedSymbols, base) {
				r = replacement{base, prefixPowers[i]}
			}
		}
	}
	if !isKnown || r.symbol == symbol {
		p.exponents[symbol] += exponent
		return
	}
	p.power += r.power * exponent
	p.multiplySymbol(r.symbol, exponent)
}
