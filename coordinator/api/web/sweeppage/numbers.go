package sweeppage

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"consort/shared/ticks"
)

// numberFormat is how a column shows its numbers: all with one power of ten and one number of decimals.
type numberFormat struct {
	power, decimals int
	isScientific    bool // the numbers are too different for one power of ten
}

// Significant digits that a column keeps.
const (
	errorDigits    = 2 // of its smallest error; without errors:
	largestDigits  = 5 // of its largest number,
	smallestDigits = 3 // and of its smallest number and of the difference between its numbers
)

// lastDigit returns the power of ten of the last digit of a number that is not 0.
func lastDigit(x float64) int {
	digits, _, _ := strings.Cut(strconv.FormatFloat(math.Abs(x), 'e', -1, 64), "e")
	return ticks.Magnitude(x) - max(0, len(digits)-2)
}

// sizes returns the absolute values of numbers without zeros, the smallest first.
func sizes(numbers []float64) (all []float64) {
	for _, x := range numbers {
		if x != 0 {
			all = append(all, math.Abs(x))
		}
	}
	slices.Sort(all)
	return all
}

// formatFor returns the format for some finite numbers and their errors.
func formatFor(numbers, errors []float64) (f numberFormat) {
	all, errs := sizes(numbers), sizes(errors)
	if len(all) == 0 {
		all = errs
	}
	if len(all) == 0 {
		return f
	}
	low, high := ticks.Magnitude(all[0]), ticks.Magnitude(all[len(all)-1])
	if f.isScientific = high-low > 6 || max(high, -low) > 290; f.isScientific {
		return f
	}
	if high < -3 || high > 8 {
		f.power = int(math.Floor(float64(high)/3)) * 3
	}

	last := min(high-largestDigits, low-smallestDigits) + 1
	if spread := slices.Max(append(numbers, -math.MaxFloat64)) - slices.Min(append(numbers, math.MaxFloat64)); spread > 0 {
		last = min(last, ticks.Magnitude(spread)-smallestDigits+1)
	} else {
		last = math.MinInt // one value keeps its digits
	}
	if len(errs) > 0 {
		last = ticks.Magnitude(errs[0]) - errorDigits + 1
	}
	given := math.MaxInt // no zeros are added that no number has
	for _, x := range slices.Concat(all, errs) {
		given = min(given, lastDigit(x))
	}
	f.decimals = max(0, f.power-max(last, given, high-15))
	return f
}

// text writes the power of ten in each cell, and not above the column. So a number can be typed into the filter as it is shown.
func (f numberFormat) text(x float64) string {
	if f.isScientific {
		return strconv.FormatFloat(x, 'e', smallestDigits-1, 64)
	}
	text := strconv.FormatFloat(x/math.Pow10(f.power), 'f', f.decimals, 64)
	if f.power == 0 {
		return text
	}
	return text + "e" + strconv.Itoa(f.power)
}
