package definition

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/units"
	"consort/shared/usertext"
	"consort/shared/value"
)

// xtypes lists what goes with an xtype (DALI 1.1, section 3.3, and DALI 1.2).
var xtypes = map[string]struct {
	types     []Type
	arraysize string                       // "": any
	parse     func(string) (string, error) // for strings
	form      string                       // for users
}{
	"timestamp": {[]Type{String}, "", value.ParseTimestamp, "a time in UTC, such as 2026-01-31T12:00:00"},
	"hms":       {[]Type{String}, "", value.ParseHMS, "hours, such as 05:35:17.3"},
	"dms":       {[]Type{String}, "", value.ParseDMS, "degrees, such as -05:23:28"},
	"uuid":      {[]Type{String}, "", value.ParseUUID, "a UUID"},
	"interval":  {[]Type{Int, Long, Float, Double}, "2", nil, "the lower and the upper limit"},
	"point":     {[]Type{Float, Double}, "2", nil, "two coordinates, such as 83.63 22.01"},
	"circle":    {[]Type{Float, Double}, "3", nil, "two coordinates and a radius, such as 83.63 22.01 0.5"},
	"polygon":   {[]Type{Float, Double}, "*", nil, "two coordinates for each corner"},
}

// Form describes for users how to write a value with an xtype, or an array. It is empty for other parameters.
func (p *Parameter) Form() string {
	if form := xtypes[p.XType].form; form != "" || !p.isArray() {
		return form
	}
	return "values separated by spaces"
}

// checkXType checks a value that has the parameter's type against its xtype.
func (p *Parameter) checkXType(v string) error {
	known, ok := xtypes[p.XType]
	if !ok {
		return nil
	}
	if known.parse != nil {
		_, err := known.parse(v)
		return err
	}
	return value.CheckShape(p.XType, numbersOf(v), p.isOnSky())
}

// isOnSky reports whether the values are coordinates in degrees, and not pixels or lengths.
func (p *Parameter) isOnSky() bool {
	return p.XType != "interval" && xtypes[p.XType].arraysize != "" && (p.Unit == "" || units.Same(p.Unit, "deg"))
}

var errSexagesimal = errors.New("must be in decimal degrees, such as 83.822 -5.391, not in hours, minutes and seconds")

// isSouthern reports whether a text is a negative declination. It can be an argument, although it begins with "-".
func (p *Parameter) isSouthern(v string) bool {
	if p.XType != "dms" || !strings.HasPrefix(v, "-") {
		return false
	}
	_, err := value.ParseDMS(v)
	return err == nil
}

var offsetPattern = lazyregexp.New(`:[0-9]{2}.*[+-][0-9]`)

// wouldBeMisread reports whether a text with an xtype has what codes read wrongly: characters from papers, blanks at
// its ends, or the offset of a time zone.
func (p *Parameter) wouldBeMisread(s string) bool {
	hasOffset := p.XType == "timestamp" && offsetPattern.MatchString(s)
	return hasOffset || xtypes[p.XType].parse != nil && usertext.Plain(s) != s
}

// doubt returns why a stored value is not as DALI defines its xtype, or nil.
func (p *Parameter) doubt(v string) error {
	if parse := xtypes[p.XType].parse; parse != nil && p.Pattern == "" && len(p.Options) == 0 {
		if standard, err := parse(v); err == nil && standard != v && !p.Secret {
			return fmt.Errorf("should be written as %s, according to DALI", standard)
		}
	}
	return p.checkXType(v)
}

// looksLikeOption reports whether a program would read a value of the parameter as an option.
func (p *Parameter) looksLikeOption(v string) bool {
	return p.Type.Textual() && strings.HasPrefix(v, "-") && !p.isSouthern(v)
}

// Doubts returns the given values that do not fit their xtype. Only format 1 accepts them.
func (d *Definition) Doubts(values Values) []Problem {
	var all []Problem
	for v := range values.All() {
		if v.Default {
			continue
		}
		p := d.ParameterOfValue(v.Name)
		for _, text := range v.Values {
			if err := p.doubt(text); err != nil && text != "" {
				all = append(all, p.problem(text, fmt.Sprintf("%v; it is passed on to the code unchanged", err)))
				break
			}
		}
	}
	return all
}

// LostDigits returns the values for whole numbers that a spreadsheet may have rounded.
func (d *Definition) LostDigits(given map[string][]string) (all []Problem) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if p := d.Parameter(name); p != nil && p.Type == Long {
			if i := slices.IndexFunc(given[name], value.HasLostDigits); i >= 0 {
				all = append(all, p.problem(given[name][i], value.LostDigits))
			}
		}
	}
	return all
}
