package ticks

import (
	"math"
	"slices"
	"strconv"
)

// Short rounds numbers to some significant digits. It keeps more if three digits of their spread need that, as with
// Julian dates, and all digits before the point of a number below 10⁹. Other texts stay as they are.
func Short(texts []string, digits int) []string {
	low, high := math.Inf(1), math.Inf(-1)
	for _, text := range texts {
		if x, err := strconv.ParseFloat(text, 64); err == nil && math.Abs(x) < 1e300 {
			low, high = min(low, x), max(high, x)
		}
	}
	if high > low {
		digits = min(17, max(digits, Magnitude(max(high, -low))-Magnitude(high-low)+3))
	}
	short := slices.Clone(texts)
	for i, text := range texts {
		if x, err := strconv.ParseFloat(text, 64); err == nil {
			kept := digits
			if size := math.Abs(x); size >= 1 && size < 1e9 {
				kept = max(digits, Magnitude(x)+1)
			}
			if rounded := strconv.FormatFloat(x, 'g', kept, 64); len(rounded) < len(text) {
				short[i] = rounded
			}
		}
	}
	return short
}

// Distinct is Short with as many digits as keep different numbers different.
func Distinct(texts []string, digits int) []string {
	count := func(all []string) int { return len(slices.Compact(slices.Sorted(slices.Values(all)))) }
	for want := count(texts); digits < 17; digits++ {
		if short := Short(texts, digits); count(short) == want {
			return short
		}
	}
	return texts
}
