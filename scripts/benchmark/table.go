package main

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// row is one result in the table. Cells can be empty.
type row struct{ figure, value, ceiling, ratio string }

// table collects results. It also prints each one to standard error immediately.
type table struct{ rows []row }

func (t *table) add(r row) {
	t.rows = append(t.rows, r)
	fmt.Fprintf(os.Stderr, "  %s: %s  %s %s\n", r.figure, r.value, r.ceiling, r.ratio)
}

// addFigure adds a result that is compared with nothing.
func (t *table) addFigure(figure, value string) { t.add(row{figure: figure, value: value}) }

// addWithCeiling adds a result and the best that the machine can do.
func (t *table) addWithCeiling(figure, value, ceiling string, ratio float64) {
	t.add(row{figure: figure, value: value, ceiling: ceiling, ratio: fmt.Sprintf("%.2f", ratio)})
}

// addMultiple adds a result, and how many times as large as another one it is.
func addMultiple[T int64 | time.Duration](t *table, figure string, got, other T, show func(T) string) {
	t.addWithCeiling(figure, show(got), show(other), float64(got)/float64(other))
}

// addRoundTrips adds the times of some work with and without a delay, and their difference in round trips.
func (t *table) addRoundTrips(figure string, far, near, roundTrip time.Duration) {
	t.add(row{figure, seconds(far), seconds(near) + " without delay",
		fmt.Sprintf("%+.0f round trips", float64(far-near)/float64(roundTrip))})
}

// print writes the table in Markdown, with aligned columns.
func (t *table) print(w io.Writer) {
	cells := [][]string{{"figure", "measured", "ceiling", "ratio"}}
	for _, r := range t.rows {
		cells = append(cells, []string{r.figure, r.value, r.ceiling, r.ratio})
	}

	width := make([]int, len(cells[0]))
	for _, line := range cells {
		for i, c := range line {
			width[i] = max(width[i], len([]rune(c)))
		}
	}

	rule := make([]string, len(width))
	for i, n := range width {
		rule[i] = strings.Repeat("-", n)
	}

	for _, line := range slices.Insert(cells, 1, rule) {
		for i, c := range line {
			fmt.Fprintf(w, "| %s%s ", c, strings.Repeat(" ", width[i]-len([]rune(c))))
		}
		fmt.Fprintln(w, "|")
	}
}

func rate(perSecond float64) string { return fmt.Sprintf("%.0f/s", perSecond) }

func mibs(perSecond float64) string { return fmt.Sprintf("%.0f MiB/s", perSecond/(1<<20)) }

func mib(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

// decimalBytes formats a size with three digits.
func decimalBytes(bytes int64) string {
	size := float64(bytes)
	for _, unit := range []string{"B", "kB", "MB"} {
		if size < 999.5 {
			return fmt.Sprintf("%.3g %s", size, unit)
		}
		size /= 1000
	}
	return fmt.Sprintf("%.3g GB", size)
}

// ms formats a duration in milliseconds, with three digits, or a long one in seconds.
func ms(d time.Duration) string {
	if d >= 999*time.Millisecond {
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return strconv.FormatFloat(float64(d)/float64(time.Millisecond), 'g', 3, 64) + " ms"
}

func quantiles(p50, p99 time.Duration) string {
	return fmt.Sprintf("p50 %s, p99 %s", ms(p50), ms(p99))
}

// describeMachine returns the time, hardware, system and load of this measurement.
func describeMachine() []string {
	return []string{
		fmt.Sprintf("%s, %d cores (%s), %s, Linux %s, %s", time.Now().UTC().Format("2006-01-02 15:04 UTC"), runtime.NumCPU(),
			field("/proc/cpuinfo", "model name"), totalMemory(), firstWord("/proc/sys/kernel/osrelease"), runtime.Version()),
		"load average at the start: " + load(),
	}
}

func load() string { return firstWord("/proc/loadavg") }

func totalMemory() string {
	kib, _ := strconv.ParseInt(strings.TrimSuffix(field("/proc/meminfo", "MemTotal"), " kB"), 10, 64)
	return fmt.Sprintf("%.0f GiB", float64(kib)/(1<<20))
}

// field returns the first value of a name in a file with lines "name: value", or "".
func field(file, name string) string {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func firstWord(file string) string {
	text, _ := os.ReadFile(file)
	word, _, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	return word
}
