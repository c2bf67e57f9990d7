package sweeppage

import (
	"math"
	"slices"
	"strconv"

	"consort/shared/returned"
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

// wantedTicks is about how many labels an axis has.
const wantedTicks = 6

func (a *axis) ticks() (all []tick) {
	switch {
	case !a.isNumber():
		for i := 0; i < len(a.texts); i += (len(a.texts) + wantedTicks - 1) / wantedTicks {
			all = append(all, tick{(float64(i) + 0.5) / float64(len(a.texts)), shorten(a.texts[i])})
		}
		return all
	case !a.isLog:
		return a.evenTicks(a.low, a.high)
	case a.high-a.low < 1:
		return a.evenTicks(math.Pow(10, a.low), math.Pow(10, a.high))
	}

	digits, step := []int{1}, int(math.Ceil((a.high-a.low)/wantedTicks))
	if a.high-a.low < 2.5 {
		digits = []int{1, 2, 5}
	}
	for power := int(math.Floor(a.low/float64(step))) * step; float64(power) <= a.high; power += step {
		for _, digit := range digits {
			x, _ := strconv.ParseFloat(strconv.Itoa(digit)+"e"+strconv.Itoa(power), 64)
			if scaled := math.Log10(x); scaled >= a.low && scaled <= a.high {
				all = append(all, tick{a.at(x), strconv.FormatFloat(x, 'g', -1, 64)})
			}
		}
	}
	return all
}

// evenTicks returns round numbers between two numbers.
func (a *axis) evenTicks(low, high float64) (all []tick) {
	rough := 0.75 * (high - low) / wantedTicks // the next round step is greater
	steps := []float64{1, 2, 5, 10, 20}
	unit := math.Pow10(magnitude(rough))
	step := unit * steps[max(0, slices.IndexFunc(steps, func(s float64) bool { return s*unit >= rough }))]
	if a.Type == returned.Whole {
		step = max(step, 1)
	}
	size, last := magnitude(max(math.Abs(low), math.Abs(high))), magnitude(step*1.01)
	for i := range 2 * wantedTicks {
		x := (math.Ceil(low/step)+float64(i))*step + 0 // not -0
		if x > high {
			break
		}
		label := strconv.FormatFloat(x, 'f', max(0, -last), 64)
		if size < -3 || size > 7 {
			label = strconv.FormatFloat(x, 'g', max(1, size-last+1), 64)
		}
		all = append(all, tick{a.at(x), label})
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
