// Command simulator runs the queue of the coordinator (package coordinator/scheduler/queue) with invented sites, users
// and jobs, and with invented time. It prints how fast and how fair the queue is. With --busy, it prints how
// long jobs wait on clusters that other people fill.
//
// It has no rule of its own about who gets what: all decisions are those of the queue.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

// options are the sizes of a simulation.
type options struct {
	sites, jobs, owners, shapes int
	days                        float64
	seed                        uint64
	json, busy                  bool
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "simulate:", err)
		os.Exit(1)
	}
}

func run() error {
	var o options
	flags := flag.NewFlagSet("simulate", flag.ContinueOnError)
	flags.IntVar(&o.sites, "sites", 2000, "`number` of sites")
	flags.IntVar(&o.jobs, "jobs", 200_000, "`number` of jobs in the queue, which is refilled")
	flags.IntVar(&o.owners, "owners", 1000, "`number` of users with jobs")
	flags.IntVar(&o.shapes, "shapes", 500, "`number` of different kinds of jobs")
	flags.Float64Var(&o.days, "days", 7, "simulated `days`")
	flags.Uint64Var(&o.seed, "seed", 1, "`number` from which all random choices are made")
	flags.BoolVar(&o.json, "json", false, "print one JSON object")
	flags.BoolVar(&o.busy, "busy", false, "measure the waits at six clusters that other people fill; takes --days and --seed")
	if err := flags.Parse(os.Args[1:]); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return nil
		}
		return err
	}
	if min(o.sites, o.shapes) < 1 || o.owners < busyGroups || o.jobs < o.owners || o.days <= 0 {
		return fmt.Errorf("at least 1 site, 1 shape, %d owners, as many jobs as owners, and more than 0 days are needed",
			busyGroups)
	}

	if o.busy {
		return compareWaits(os.Stdout, o)
	}

	began := time.Now()
	report := newWorld(o).run(func(day int) {
		fmt.Fprintf(os.Stderr, "day %d of %g after %s\n", day, o.days, time.Since(began).Round(time.Second))
	})
	if o.json {
		return json.NewEncoder(os.Stdout).Encode(report)
	}
	report.print(os.Stdout)
	return nil
}
