package sweeps

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"consort/shared/returned"
)

// takeOldNumbers replaces the numbers of a range by those of the sweep that differ only by rounding. NumPy computes
// 0.30000000000000004 where lin: has 0.3, and the user means the same row.
func (e *expansion) takeOldNumbers() {
	if e.old == nil || e.definition.IsPrivate() { // its numbers are signed
		return
	}
	for _, a := range e.axes {
		for column, name := range a.columns {
			place := slices.Index(e.old.plan.Columns, name)
			if place < 0 || typeOf(e.definition, name) != returned.Number || e.meter.Err() != nil {
				continue
			}
			asked := numbersIn(len(a.choices), func(i int) string { return a.choices[i].cells.at(column).Text })
			old := numbersIn(e.old.Len(), func(i int) string { return e.old.plan.Rows[i].Cells.at(place).Text })
			e.replaceNumbers(a, column, roundedTo(asked, old))
		}
	}
}

func (e *expansion) replaceNumbers(a *axis, column int, by map[string]string) {
	if len(by) == 0 {
		return
	}
	for i, c := range a.choices {
		if items := c.cells.items(); by[items[column].Text] != "" {
			items[column].Text = by[items[column].Text]
			a.choices[i].cells = pack(items...)
		}
	}
	example := slices.Min(slices.Collect(maps.Keys(by)))
	e.note(fmt.Sprintf("%s differs from the existing sweep only by rounding in %s, such as %s and %s; these count "+
		"as the same values, so the sweep keeps its numbers and rows",
		a.columns[column], count(len(by), "value"), example, by[example]))
}

// numbersIn returns the texts of some cells by their numbers.
func numbersIn(cells int, text func(i int) string) map[float64]string {
	numbers := map[float64]string{}
	for i := range cells {
		if x, err := strconv.ParseFloat(text(i), 64); err == nil {
			numbers[x] = text(i)
		}
	}
	return numbers
}

// roundedTo returns the old texts for those asked texts that differ from one only by rounding.
func roundedTo(asked, old map[float64]string) map[string]string {
	all, known, by := slices.Sorted(maps.Keys(asked)), slices.Sorted(maps.Keys(old)), map[string]string{}
	for i, x := range all {
		at, isKnown := slices.BinarySearch(known, x)
		for _, near := range known[max(at-1, 0):min(at+1, len(known))] {
			if !isKnown && math.Abs(x-near) <= roundingError(all, i) {
				by[asked[x]] = old[near]
			}
		}
	}
	return by
}

// roundingError returns by how much two programs can differ in one of the sorted numbers of a range. It is far below the
// step, and 0 for a single number: a study of chaos changes the last digits on purpose.
func roundingError(sorted []float64, i int) float64 {
	const (
		lastBit   = 0x1p-52
		linDigits = 5e-15 // half of the 15th digit
		logDigits = 6e-12 // half of the 12th, and the error of exp
		ofStep    = 1e-6
	)
	n, x := len(sorted), math.Abs(sorted[i])
	if n < 3 {
		return min(2*lastBit*x, ofStep*(sorted[n-1]-sorted[0]))
	}
	middle := min(max(i, 1), n-2)
	a, b, c := sorted[middle-1], sorted[middle], sorted[middle+1]
	step, allowed := min(b-a, c-b), (linDigits+4*lastBit)*x
	if math.Abs(a+c-2*b) < ofStep*step { // numpy.arange adds up the error of its step
		allowed += float64(n) * lastBit * max(-sorted[0], sorted[n-1])
	} else if math.Abs(a/b*c/b-1) < 4*logDigits {
		allowed = logDigits * x
	}
	return min(allowed, ofStep*step)
}
