package sweeppage

import (
	"math"
	"slices"

	"consort/shared/returned"
	"consort/shared/ticks"
)

// axis places the values of a column between 0 and 1.
type axis struct {
	*column
	isLog     bool
	low, high float64        // its ends; their logarithms on a logarithmic axis
	places    map[string]int // of texts, in the order in which they come
	texts     []string
}

// tick is a label of an axis.
type tick struct {
	at    float64
	label string
}

// newAxis returns an axis on which all values of some rows fit, with their errors.
func newAxis(c *column, rows []int, isLog bool) *axis {
	a := &axis{column: c, isLog: isLog && c.isNumber(), low: math.Inf(1), high: math.Inf(-1), places: map[string]int{}}
	if !c.isNumber() {
		for _, row := range rows {
			if text := c.Cell(row); text != "" && a.places[text] == 0 {
				a.texts = append(a.texts, text)
				a.places[text] = len(a.texts)
			}
		}
		return a
	}

	for _, row := range rows {
		x, ok := c.number(row)
		err, _ := c.err.number(row)
		for _, end := range []float64{x, x - err, x + err} {
			if end, fits := a.scaled(end); ok && fits {
				a.low, a.high = min(a.low, end), max(a.high, end)
			}
		}
	}
	if a.low > a.high {
		a.low, a.high = 0, 1
	}
	margin := (a.high - a.low) * 0.04
	if margin <= math.Abs(a.low)*1e-14 || margin < 1e-300 { // all are the same
		margin = max(math.Abs(a.low)*0.1, 1e-300)
		if a.low == 0 || a.isLog {
			margin = 1
		}
	}
	a.low, a.high = a.low-margin, a.high+margin
	return a
}

// scaled returns a number as the axis measures it, or false if it has no place there.
func (a *axis) scaled(x float64) (float64, bool) {
	if a.isLog {
		return math.Log10(x), x > 0 && x < 1e300
	}
	return x, math.Abs(x) < 1e300
}

// at returns the place of a number. What lies beyond an end gets that end.
func (a *axis) at(x float64) float64 {
	scaled, fits := a.scaled(x)
	if !fits {
		return max(0, math.Copysign(1, x-1))
	}
	return min(1, max(0, (scaled-a.low)/(a.high-a.low)))
}

// place returns the place of a row, or false if it has none.
func (a *axis) place(row int) (float64, bool) {
	if !a.isNumber() {
		n := a.places[a.Cell(row)]
		return (float64(n) - 0.5) / float64(max(1, len(a.texts))), n > 0
	}
	x, ok := a.number(row)
	_, fits := a.scaled(x)
	return a.at(x), ok && fits
}

func (a *axis) ticks() (all []tick) {
	if !a.isNumber() {
		for i := 0; i < len(a.texts); i += (len(a.texts) + ticks.Wanted - 1) / ticks.Wanted {
			all = append(all, tick{(float64(i) + 0.5) / float64(len(a.texts)), shorten(a.texts[i])})
		}
		return all
	}

	choose, minStep := ticks.Linear, 0.0
	if a.isLog {
		choose = ticks.Log
	}
	if a.Type == returned.Whole {
		minStep = 1
	}
	for _, t := range choose(a.low, a.high, minStep) {
		all = append(all, tick{a.at(t.Value), t.Label})
	}
	return all
}

// shorten keeps the end of a long label, where names of files differ.
func shorten(text string) string {
	const longest = 13
	if runes := []rune(text); len(runes) > longest {
		return "…" + string(runes[len(runes)-longest+1:])
	}
	return text
}

// spansDecades reports whether the numbers of some rows are easier to read on a logarithmic axis: all are positive,
// and most of them would be crowded at the low end of a linear one.
func spansDecades(c *column, rows []int) bool {
	var numbers []float64
	for _, row := range rows {
		if x, ok := c.number(row); ok {
			numbers = append(numbers, x)
		}
	}
	slices.Sort(numbers)
	n := len(numbers)
	return c.isNumber() && n > 2 && numbers[0] > 0 && numbers[n-1] > 50*numbers[0] && numbers[n-1] > 6*numbers[n/2]
}
