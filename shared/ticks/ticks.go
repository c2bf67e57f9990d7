// Package ticks chooses the round numbers with which the axes of plots are labelled.
package ticks

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Tick is a number with its label.
type Tick struct {
	Value float64
	Label string
}

// Wanted is about how many labels an axis has.
const Wanted = 6

// Log returns the ticks of a logarithmic axis from 10^low to 10^high. Ticks are at least minStep apart.
func Log(low, high, minStep float64) (all []Tick) {
	if high-low < 1 {
		return Linear(math.Pow(10, low), math.Pow(10, high), minStep)
	}
	digits, step := []int{1}, int(math.Ceil((high-low)/Wanted))
	if high-low < 2.5 {
		digits = []int{1, 2, 5}
	}
	for power := int(math.Floor(low/float64(step))) * step; float64(power) <= high; power += step {
		for _, digit := range digits {
			x, _ := strconv.ParseFloat(strconv.Itoa(digit)+"e"+strconv.Itoa(power), 64)
			if scaled := math.Log10(x); scaled >= low && scaled <= high {
				all = append(all, Tick{x, strconv.FormatFloat(x, 'g', -1, 64)})
			}
		}
	}
	return all
}

// Linear returns round numbers between two different numbers. They are at least minStep apart.
func Linear(low, high, minStep float64) (all []Tick) {
	rough := 0.75 * (high - low) / Wanted // the next round step is greater
	steps := []float64{1, 2, 5, 10, 20}
	unit := math.Pow10(Magnitude(rough))
	step := max(minStep, unit*steps[max(0, slices.IndexFunc(steps, func(s float64) bool { return s*unit >= rough }))])
	size, last := Magnitude(max(math.Abs(low), math.Abs(high))), Magnitude(step*1.01)
	for i := range 2 * Wanted {
		x := (math.Ceil(low/step)+float64(i))*step + 0 // not -0
		if x > high {
			break
		}
		label := strconv.FormatFloat(x, 'f', max(0, -last), 64)
		if size < -3 || size > 7 {
			label = strconv.FormatFloat(x, 'g', max(1, size-last+1), 64)
		}
		all = append(all, Tick{x, label})
	}
	return all
}

// Magnitude returns the power of ten of the first digit of a number.
func Magnitude(x float64) int {
	_, exponent, _ := strings.Cut(strconv.FormatFloat(x, 'e', -1, 64), "e")
	n, _ := strconv.Atoi(exponent)
	return n
}
