package sweeppage

import (
	"math"
	"strconv"
	"strings"
	"testing"

	"consort/coordinator/sweeps"
	"consort/shared/returned"
	"consort/shared/ticks"
)

func TestNumbersOfAColumn(t *testing.T) {
	for _, c := range []struct {
		numbers, errors []float64
		want            string // the numbers and the errors
	}{
		{[]float64{10.99912345, 5.25}, nil, "10.999 5.250"},
		{[]float64{1.5, 2}, nil, "1.5 2.0"},
		{[]float64{39.7312e-12, 0.9234e-12}, []float64{1.714e-12, 0.213e-12}, "39.73e-12 0.92e-12 1.71e-12 0.21e-12"},
		{[]float64{2459000.512345, 2459000.712345}, nil, "2459000.512 2459000.712"},
		{[]float64{2459000.512345}, nil, "2459000.512345"},
		{[]float64{1e-30, 0.02}, nil, "1.00e-30 2.00e-02"},
		{[]float64{-3.2e33, 1.25e34}, nil, "-3.2e33 12.5e33"},
		{[]float64{0, 0}, nil, "0 0"},
		{[]float64{-math.MaxFloat64, math.MaxFloat64}, nil, "-1.80e+308 1.80e+308"},
		{nil, []float64{0.25}, "0.25"},
	} {
		f := formatFor(c.numbers, c.errors)
		var got []string
		for _, x := range append(c.numbers, c.errors...) {
			got = append(got, f.text(x))
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%v ± %v: got %q, want %q", c.numbers, c.errors, got, c.want)
		}
	}
}

func TestLabelsKeepWholeDigits(t *testing.T) {
	got := strings.Join(ticks.Short([]string{"1.23456", "7001.25", "7002.25", "3.00512e-15"}, labelDigits), " ")
	if want := "1.23 7001 7002 3.01e-15"; got != want {
		t.Errorf("got the labels %q, want %q", got, want)
	}
}

func TestTicksOfAnAxis(t *testing.T) {
	for _, c := range []struct {
		cells string
		isLog bool
		want  string
	}{
		{"0 10", false, "0 2 4 6 8 10"},
		{"-0.3 0.1 NaN", false, "-0.3 -0.2 -0.1 0.0 0.1"},
		{"59000.11 59000.15", false, "59000.11 59000.12 59000.13 59000.14 59000.15"},
		{"1e-12 5e-12", false, "1e-12 2e-12 3e-12 4e-12 5e-12"},
		{"0.1 0 -1 1000", true, "0.1 1 10 100 1000"},
		{"2 50", true, "2 5 10 20 50"},
		{"0 0", false, "-1.0 -0.5 0.0 0.5 1.0"},
		{"Inf", true, "1 2 5 10"},
	} {
		cells := strings.Fields(c.cells)
		cell := func(row int) string { return cells[row] }
		numbers := &column{Column: sweeps.Column{Type: returned.Number, Cell: cell}}
		var got []string
		for _, tick := range newAxis(numbers, sample(len(cells)), c.isLog).ticks() {
			got = append(got, tick.label)
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s, logarithmic %v: got the labels %q, want %q", c.cells, c.isLog, got, c.want)
		}
	}
}

// The page of the largest sweep reads as few cells as that of a small one, and still meets all values of a column.
func TestSampleOfALargeSweep(t *testing.T) {
	rows, met := sample(100_000), map[string]bool{}
	for _, row := range rows {
		met[strconv.Itoa(row%5)] = true
	}
	if len(rows) != maxPoints || len(met) != 5 || rows[len(rows)-1] < 99_900 {
		t.Errorf("got %d rows up to %d with %d of 5 values, want %d rows from the whole sweep with all values",
			len(rows), rows[len(rows)-1], len(met), maxPoints)
	}
}
