// Package units compares the units of quantities, and writes them as the formats of tables allow them.
package units

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// Authors write units freely, but astropy warns about each one that is not in the standard of its file's format. These
// are the symbols that both FITS and VOUnits have.
var (
	prefixedSymbols = strings.Fields(
		"m g s rad sr K A mol cd Hz J W V N Pa C Ohm S F Wb T H lm lx yr eV pc Jy mag R bit byte")
	otherSymbols = strings.Fields(
		"deg arcmin arcsec mas min h d Ry solMass u solLum solRad AU lyr count photon pixel D chan bin voxel adu beam")
	prefixes = strings.Fields("y z a f p n u m c d da h k M G T P E Z Y")

	// fitsSymbols are also in FITS.
	fitsSymbols = strings.Fields("erg Angstrom G mG uG nG kG barn ct ph pix")
)

// replacement is a symbol times a power of ten.
type replacement struct {
	symbol string
	power  int
}

var replacements = map[string]replacement{
	"erg": {"J", -7}, "Angstrom": {"nm", -1}, "G": {"T", -4}, "mG": {"T", -7}, "uG": {"T", -10}, "nG": {"T", -13},
	"kG": {"T", -1}, "ct": {"count", 0}, "counts": {"count", 0}, "ph": {"photon", 0}, "au": {"AU", 0}, "ADU": {"adu", 0},
	"Msun": {"solMass", 0}, "M_sun": {"solMass", 0}, "Lsun": {"solLum", 0}, "L_sun": {"solLum", 0},
	"Rsun": {"solRad", 0}, "R_sun": {"solRad", 0},
}

var (
	factorPattern = lazyregexp.New(`^(?:10(?:\*\*|\^)\(?([-+]?\d{1,2})\)?|1(?:\.0*)?[eE]([-+]?\d{1,2}))[ .*]*`)
	termPattern   = lazyregexp.New(`^ *([./*]?) *(\(?)([\pL_°'"]+)(?:(?:\*\*|\^)?(?:([-+]?\d)|\(([-+]?\d)\)))?(\)?)`)

	// standardForm is how both standards write a unit.
	standardForm = lazyregexp.New(`^\pL+(\*\*-?\d)?(\.\pL+(\*\*-?\d)?)*(/\pL+(\*\*\d)?)?$`)
)

// unit is a power of ten times symbols with their exponents.
type unit struct {
	power int
	terms []term
}

type term struct {
	symbol   string
	exponent int
}

// parseUnit reads, for example, "km s-1", "1/d", "W/(m2 Hz)" and "1e-17 erg/s/cm^2".
func parseUnit(text string) (u unit, ok bool) {
	if m := factorPattern.FindStringSubmatch(text); m != nil {
		u.power, _ = strconv.Atoi(m[1] + m[2])
		text = text[len(m[0]):]
	} else if strings.HasPrefix(text, "1/") || strings.HasPrefix(text, "1 /") {
		text = text[1:]
	}

	sign, inGroup := 1, false
	for text != "" {
		m := termPattern.FindStringSubmatch(text)
		if m == nil {
			return u, false
		}
		divides, opens, closes := m[1] == "/", m[2] != "", m[6] != ""
		isAmbiguous := sign < 0 && !inGroup && !divides // as in "W/m2 Hz"
		if isAmbiguous || inGroup && (divides || opens) || opens && !divides || closes && !inGroup && !opens {
			return u, false
		}
		if divides {
			sign = -1
		}
		exponent, _ := strconv.Atoi(cmp.Or(m[4], m[5], "1"))
		u.terms, inGroup, text = append(u.terms, term{m[3], sign * exponent}), (inGroup || opens) && !closes, text[len(m[0]):]
	}
	return u, len(u.terms) > 0 && !inGroup
}

// standardSymbol returns a symbol in the terms of a standard that also has the symbols in more.
func standardSymbol(symbol string, more []string) (replacement, bool) {
	isPrefixed := func(prefix string) bool {
		base, found := strings.CutPrefix(symbol, prefix)
		return found && slices.Contains(prefixedSymbols, base) && symbol != "as" && symbol != "dbyte"
	}
	known := slices.Concat(prefixedSymbols, otherSymbols, more, []string{"um"})
	if slices.Contains(known, symbol) || slices.ContainsFunc(prefixes, isPrefixed) {
		return replacement{symbol: symbol}, true
	}
	if i := slices.IndexFunc(known, func(other string) bool { return sameSymbol(symbol, other) }); i >= 0 {
		return replacement{symbol: known[i]}, true
	}
	if sameSymbol(symbol, "Angstrom") {
		symbol = "Angstrom"
	}
	r, found := replacements[symbol]
	return r, found
}

// standardUnit returns a unit in a standard, or "" if it has no such unit. factor is its format of a power of ten.
func standardUnit(text string, more []string, factor string) string {
	const maxUnit = 200 // bytes
	if len(text) > maxUnit {
		return ""
	}
	u, ok := parseUnit(strings.TrimSpace(text))
	if !ok {
		return ""
	}

	var terms []string
	isStandard := standardForm.MatchString(text)
	for _, t := range u.terms {
		r, ok := standardSymbol(t.symbol, more)
		if !ok {
			return ""
		}
		isStandard, u.power = isStandard && r.symbol == t.symbol, u.power+r.power*t.exponent
		terms = append(terms, strings.TrimSuffix(fmt.Sprint(r.symbol, "**", t.exponent), "**1"))
	}

	switch {
	case isStandard:
		return text
	case u.power != 0:
		return fmt.Sprintf(factor, u.power) + strings.Join(terms, ".")
	}
	return strings.Join(terms, ".")
}

// VOTable returns a unit in the standard VOUnits, or "" if that lacks it.
func VOTable(text string) string { return standardUnit(text, nil, "1e%d") }

// maxCardText is the length of the longest text in one card of a FITS header.
const maxCardText = 68

// FITS returns a unit in the standard of FITS, or "" if that lacks it.
func FITS(text string) string {
	if unit := standardUnit(text, fitsSymbols, "10**%d "); len(unit) <= maxCardText {
		return unit
	}
	return ""
}

// ECSV keeps units that FITS lacks: ECSV has those of astropy, which warns only about several slashes.
func ECSV(text string) string {
	if unit := FITS(text); unit != "" || strings.Count(text, "/") > 1 {
		return unit
	}
	return text
}
