package preview

import (
	"errors"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"

	"consort/shared/ticks"
)

// The plot has a fixed height in pixels. Its width is that of the page, so positions across are in per cent.
const (
	plotTop, plotHeight = 28.0, 244.0
	plotLeft, plotWidth = 15.0, 82.0

	plotColumns = 2000 // the line has the lowest and the highest point of each
	maxMarks    = 100  // a spectrum with more points is only a line
)

const plotStart = `<svg xmlns="http://www.w3.org/2000/svg" font-family="sans-serif" font-size="12" fill="#171a21">` +
	`<style>@media (max-width: 500px) { .x:nth-of-type(even) { display: none } svg { font-size: 10px } }</style>`

// scale places numbers between 0 and 1.
type scale struct {
	low, high float64 // logarithms if isLog
	isLog     bool
}

// newScale returns a scale for some values, which must not be empty. margin is a part of their range.
func newScale(values []float64, mayBeLog bool, margin float64) scale {
	s := scale{low: slices.Min(values), high: slices.Max(values)}
	if s.isLog = mayBeLog && s.low > 0 && s.high > 30*s.low; s.isLog {
		s.low, s.high = math.Log10(s.low), math.Log10(s.high)
	}
	room := (s.high - s.low) * margin
	if s.high-s.low <= max(math.Abs(s.low)*1e-13, 1e-290) { // all are the same
		room = math.Abs(s.low) / 10
		if room < 1e-290 {
			room = 1
		}
	}
	s.low, s.high = s.low-room, s.high+room
	return s
}

// at returns the place of a number. What lies beyond an end gets that end.
func (s scale) at(v float64) float64 {
	if s.isLog {
		v = math.Log10(max(v, 0))
	}
	return min(1, max(0, (v-s.low)/(s.high-s.low)))
}

func (s scale) ticks() []ticks.Tick {
	if s.isLog {
		return ticks.Log(s.low, s.high, 0)
	}
	return ticks.Linear(s.low, s.high, 0)
}

// plot draws a spectrum.
type plot struct {
	strings.Builder
	*spectrum
	across, up scale
}

func isDrawn(v float64) bool { return math.Abs(v) < 1e290 }

func (s *spectrum) has(i int) bool { return isDrawn(s.x[i]) && isDrawn(s.y[i]) }

// drawPlot returns a spectrum as SVG, or the reason why there is none.
func drawPlot(s *spectrum, problem error) string {
	var xs, ys []float64
	for i := 0; problem == nil && i < len(s.x); i++ {
		if s.has(i) {
			xs, ys = append(xs, s.x[i]), append(ys, s.y[i])
		}
	}
	if problem == nil && xs == nil {
		problem = errors.New("the spectrum has no values")
	}
	if problem != nil {
		return plotStart + `<text x="12" y="24">` + html.EscapeString(sentence("no plot: "+problem.Error())) + "</text></svg>"
	}

	isCrowded := xs[len(xs)/2] < (slices.Min(xs)+slices.Max(xs))/4 // at the low end of a linear axis
	p := &plot{spectrum: s, across: newScale(xs, isCrowded, 0.02)}
	p.up = newScale(ys, p.across.isLog, 0.08)
	p.WriteString(plotStart)
	p.drawAxes()
	p.drawLine()
	if len(xs) <= maxMarks {
		p.drawMarks()
	}
	return p.String() + "</svg>"
}

func (p *plot) left(x float64) string {
	return fmt.Sprintf("%.2f%%", plotLeft+plotWidth*p.across.at(x))
}

func (p *plot) top(y float64) float64 { return plotTop + plotHeight*(1-p.up.at(y)) }

func (p *plot) drawAxes() {
	const grid = `<line x1="%v" x2="%v" y1="%.1f" y2="%.1f" stroke="#dfe2e8"/>`
	start, end, bottom := fmt.Sprint(plotLeft, "%"), fmt.Sprint(plotLeft+plotWidth, "%"), plotTop+plotHeight
	for _, t := range p.across.ticks() {
		x := p.left(t.Value)
		fmt.Fprintf(p, grid, x, x, plotTop, bottom)
		fmt.Fprintf(p, `<text class="x" x="%s" y="%v" text-anchor="middle">%s</text>`, x, bottom+17, t.Label)
	}
	for _, t := range p.up.ticks() {
		y := p.top(t.Value)
		fmt.Fprintf(p, grid, start, end, y, y)
		fmt.Fprintf(p, `<text x="%s" dx="-5" y="%.1f" text-anchor="end">%s</text>`, start, y+4, t.Label)
	}
	fmt.Fprintf(p, `<rect x="%s" y="%v" width="%v%%" height="%v" fill="none" stroke="#858d9b"/>`,
		start, plotTop, plotWidth, plotHeight)
	fmt.Fprintf(p, `<text x="%s" y="18">%s</text>`, start, html.EscapeString(cleanLine(p.yTitle)))
	fmt.Fprintf(p, `<text x="%s" y="%v" text-anchor="end">%s</text>`,
		end, bottom+37, html.EscapeString(cleanLine(p.xTitle)))
}

// drawLine joins the lowest and the highest point of each column, so that no narrow line of the spectrum is lost. It
// leaves a gap where a column has only missing values.
func (p *plot) drawLine() {
	var columns [plotColumns + 1]struct {
		low, high       float64
		hasValue, isGap bool
	}
	for i, x := range p.x {
		if !isDrawn(x) {
			continue
		}
		switch c, y := &columns[int(p.across.at(x)*plotColumns+0.5)], p.y[i]; {
		case !isDrawn(y):
			c.isGap = true
		case c.hasValue:
			c.low, c.high = min(c.low, y), max(c.high, y)
		default:
			c.low, c.high, c.hasValue = y, y, true
		}
	}

	fmt.Fprintf(p, `<svg x="%v%%" width="%v%%" viewBox="0 0 %d 320" height="320" preserveAspectRatio="none">`+
		`<path fill="none" stroke="#2a4bd0" stroke-linecap="round" stroke-linejoin="round" `+
		`vector-effect="non-scaling-stroke" d="`, plotLeft, plotWidth, plotColumns)
	move := "M"
	for x, c := range columns {
		if c.hasValue {
			fmt.Fprintf(p, "%s%d %.1fV%.1f", move, x, p.top(c.low), p.top(c.high))
			move = "L"
		} else if c.isGap {
			move = "M"
		}
	}
	p.WriteString(`"/></svg>`)
}

func (p *plot) drawMarks() {
	for i, y := range p.y {
		if !p.has(i) {
			continue
		}
		x := p.left(p.x[i])
		if p.errors != nil && isDrawn(p.errors[i]) {
			fmt.Fprintf(p, `<line x1="%s" x2="%[1]s" y1="%.1f" y2="%.1f" stroke="#2a4bd0"/>`,
				x, p.top(y-p.errors[i]), p.top(y+p.errors[i]))
		}
		fmt.Fprintf(p, `<circle cx="%s" cy="%.1f" r="3" fill="#2a4bd0"/>`, x, p.top(y))
	}
}
