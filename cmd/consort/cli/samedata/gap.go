package samedata

import (
	"fmt"
	"math"
	"strconv"
)

// Gap is a number of one file, and the number in its place in another. The zero value is no difference.
type Gap struct{ a, b number }

// number is exact also for integers of 64 bits, such as nanoseconds and ids.
type number struct {
	value   float64
	rest    int64
	isWhole bool // it can be an id or a count
	isDate  bool // it can be a Julian date
}

func whole(n int64) number { return number{value: float64(n &^ 0xfff), rest: n & 0xfff, isWhole: true} }

// double takes whole values for integers, because NumPy and pandas often store ids as floating-point numbers.
func double(x float64) number {
	return number{value: x, isWhole: x == math.Trunc(x) && math.Abs(x) < 1<<63, isDate: x > 2.4e6 && x < 2.5e6}
}

// single is for 32 bits, in which rounding alone makes larger values whole.
func single(x float64) number {
	return number{value: x, isWhole: x == math.Trunc(x) && math.Abs(x) < 1<<16}
}

func (n number) float() float64 { return n.value + float64(n.rest) }

func (n number) String() string {
	if n.rest != 0 {
		return strconv.FormatInt(int64(n.value)+n.rest, 10)
	}
	return strconv.FormatFloat(n.value, 'g', -1, 64)
}

func (g Gap) size() float64 {
	if g.a == g.b || math.IsNaN(g.a.value) && math.IsNaN(g.b.value) {
		return 0
	} else if d := math.Abs(g.a.value - g.b.value + float64(g.a.rest-g.b.rest)); !math.IsNaN(d) {
		return d
	}
	return math.Inf(1)
}

// Exceeds compares the absolute differences.
func (g Gap) Exceeds(other Gap) bool { return g.size() > other.size() }

// String returns the difference and both numbers.
func (g Gap) String() string { return fmt.Sprintf("%.3g (%v, now %v)", g.size(), g.a, g.b) }

// gaps sums up the numbers that differ.
type gaps struct {
	largest  Gap
	relative float64
	exact    string // a kind of changed numbers to which no tolerance applies
}

// add takes two numbers whose bytes differ. Their values can be equal, like those of 0 and -0.
func (s *gaps) add(a, b number) {
	const second = 1.0 / 86400
	gap := Gap{a, b}
	if gap.Exceeds(s.largest) {
		s.largest = gap
	}

	size := gap.size()
	magnitude := max(math.Abs(a.float()), math.Abs(b.float()))
	switch {
	case a.isWhole && b.isWhole && magnitude > 0:
		s.exact = "whole numbers"
	case a.isDate && b.isDate && size > second/2:
		s.exact = "Julian dates"
	case math.IsInf(size, 0):
		s.exact = "NaN and infinity"
	case size > 0:
		s.relative = max(s.relative, size/magnitude)
	}
}
