package main

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"consort/scripts/simulator/busy"
)

// compareWaits runs the same jobs on busy clusters in each mode, and prints how long they wait.
func compareWaits(w io.Writer, o options) error {
	names := []string{busy.WithoutReports: "without_reports", busy.WithoutMoves: "without_moves", busy.WithMoves: "with_moves"}
	length := time.Duration(o.days * float64(24*time.Hour))

	results := map[string]busy.Result{}
	for mode, name := range names {
		results[name] = busy.Run(busy.Mode(mode), length, o.seed)
	}
	if o.json {
		return json.NewEncoder(w).Encode(results)
	}

	fmt.Fprintln(w, "                   jobs  wait_p50_s  wait_p95_s  wait_mean_s  moves_per_job  delayed_by_move")
	for _, name := range names {
		r := results[name]
		fmt.Fprintf(w, "%-15s %7d %11.0f %11.0f %12.0f %14.3f %16.3f\n",
			name, r.Jobs, r.WaitP50, r.WaitP95, r.WaitMean, r.MovesPerJob, r.Delayed)
	}
	return nil
}
