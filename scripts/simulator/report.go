package main

import (
	"fmt"
	"io"
	"slices"
	"time"
)

// report has the results.
type report struct {
	OfferP50  float64 `json:"offer_p50_ms"`
	OfferP99  float64 `json:"offer_p99_ms"`
	GrantP99  float64 `json:"grant_p99_ms"`
	Share     float64 `json:"share_error_max"`
	Starved   int     `json:"starved"`
	Used      float64 `json:"utilisation"`
	JobMemory float64 `json:"bytes_per_queued_job"`
	Leases    int     `json:"leases"`
}

func (r *report) print(w io.Writer) {
	for _, row := range []struct {
		name  string
		value any
		about string
	}{
		{"offer_p50_ms", r.OfferP50, "time to answer one offer of a site, median"},
		{"offer_p99_ms", r.OfferP99, "the same, 99 %"},
		{"grant_p99_ms", r.GrantP99, "from a new job to its lease when a site has room, 99 %"},
		{"share_error_max", r.Share, "greatest difference between the share that a busy group got and its due"},
		{"starved", r.Starved, "jobs that were next for 24 h while a site that accepts them started others"},
		{"utilisation", r.Used, "core time used, of that offered while jobs that fit were waiting"},
		{"bytes_per_queued_job", r.JobMemory, "memory"},
		{"leases", r.Leases, "jobs that were given to a site"},
	} {
		text := fmt.Sprint(row.value)
		if number, ok := row.value.(float64); ok {
			text = fmt.Sprintf("%.4g", number)
		}
		fmt.Fprintf(w, "%-21s %9s  %s\n", row.name, text, row.about)
	}
}

// timings are durations of calls.
type timings []time.Duration

// measure returns how long f takes.
func measure(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

// percentile returns the duration in milliseconds that so many percent of the calls do not exceed.
func (t timings) percentile(percent int) float64 {
	if len(t) == 0 {
		return 0
	}
	slices.Sort(t)
	return float64(t[(len(t)-1)*percent/100]) / float64(time.Millisecond)
}
