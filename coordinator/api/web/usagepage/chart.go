package usagepage

import (
	"fmt"
	"math"
	"slices"

	"consort/coordinator/api/page"
	"consort/coordinator/state"
	"consort/coordinator/usage"
)

const (
	colours   = 5   // further rows share one
	baseline  = 250 // y of no use, in pixels
	topMargin = 20  // above the highest bar, for its sum
	maxLabels = 12  // of months
)

// chart has a stacked bar of core hours for each month.
type chart struct {
	Legend []series
	Ticks  []tick
	Bars   []bar
	Width  string // of a bar
}

type series struct {
	Name, Class string
	monthlyMs   []int64
}

type tick struct{ Y, Text string }

type bar struct {
	X, Middle  string
	Label      string // "" if there is no room
	OnPhones   bool   // the label is shown there, too
	Sum, SumY  string
	IsUnderWay bool
	Parts      []barPart
}

type barPart struct{ Class, Y, Height, Title string }

// colour returns the class of the row with an index.
func colour(i int) string {
	if i >= colours {
		return "d0"
	}
	return fmt.Sprint("d", i+1)
}

// newChart returns the chart of rows that are sorted by size, or nil if they have no core hours.
func newChart(rows []*usage.Row, by string, first, now state.Month) *chart {
	if len(rows) == 0 || rows[0].Use[state.SumCoreMs] == 0 {
		return nil
	}
	c, months := new(chart), len(rows[0].MonthlyMs)
	totals := make([]int64, months)
	for i, r := range rows {
		if i < colours {
			c.Legend = append(c.Legend, series{r.Names[usage.Dimensions[by]], colour(i), make([]int64, months)})
		} else if i == colours {
			c.Legend = append(c.Legend, series{othersText(len(rows)-i, by), colour(i), make([]int64, months)})
		}
		for m, ms := range r.MonthlyMs {
			c.Legend[min(i, colours)].monthlyMs[m] += ms
			totals[m] += ms
		}
	}

	hours := func(ms int64) float64 { return float64(ms) / state.MsPerHour }
	most := hours(slices.Max(totals))
	scale := (baseline - topMargin) / most
	for h, step := 0.0, tickStep(most); h <= most; h += step {
		c.Ticks = append(c.Ticks, tick{pixels(baseline - h*scale), page.Hours(h)})
	}

	slot, every := 100/float64(months), (months+maxLabels-1)/maxLabels
	c.Width = percent(slot / 2)
	for m, total := range totals {
		month := first + state.Month(m)
		name := month.Start().Format("Jan 2006")
		b := bar{X: percent(slot * (float64(m) + .25)), Middle: percent(slot * (float64(m) + .5)), IsUnderWay: month == now}
		if fromEnd := months - 1 - m; fromEnd%every == 0 {
			b.Label, b.OnPhones = name, fromEnd%(4*every) == every || months <= 3
		}
		y := float64(baseline)
		for _, s := range c.Legend {
			if h := hours(s.monthlyMs[m]); h > 0 {
				y -= h * scale
				title := fmt.Sprintf("%s, %s: %s core hours", s.Name, name, page.Hours(h))
				b.Parts = append(b.Parts, barPart{s.Class, pixels(y), pixels(h * scale), title})
			}
		}
		if total > 0 && every == 1 {
			b.Sum, b.SumY = page.Hours(hours(total)), pixels(y-6)
		}
		c.Bars = append(c.Bars, b)
	}
	return c
}

// tickStep returns 1, 2 or 5 times a power of ten, so that at most five steps reach a value.
func tickStep(most float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(most/5)))
	for _, factor := range []float64{1, 2, 5} {
		if 5*factor*power >= most {
			return factor * power
		}
	}
	return 10 * power
}

func pixels(x float64) string  { return fmt.Sprintf("%.1f", x) }
func percent(x float64) string { return fmt.Sprintf("%.2f%%", x) }
