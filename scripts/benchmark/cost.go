package main

import (
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"time"
)

// costs are the rounds of one measurement.
type costs []cost

func (all costs) median() cost {
	var wall, cpu times
	for _, c := range all {
		wall = append(wall, c.wall)
		cpu = append(cpu, c.cpu)
	}
	return cost{wall: wall.quantile(0.5), cpu: cpu.quantile(0.5)}
}

// costsInTurns returns the median cost of each kind of work. The speed of a shared machine changes, so they take turns.
func costsInTurns(rounds int, works ...func() (cost, error)) ([]cost, error) {
	all := make([]costs, len(works))
	for range rounds {
		for i, work := range works {
			used, err := work()
			if err != nil {
				return nil, err
			}
			all[i] = append(all[i], used)
		}
	}

	var medians []cost
	for _, rounds := range all {
		medians = append(medians, rounds.median())
	}
	return medians, nil
}

// addTarget adds a time, the release's time, and their ratio with its target.
func (t *table) addTarget(figure string, today, released time.Duration, atMost float64) {
	ratio := fmt.Sprintf("%.2f; target: at most %g", float64(today)/float64(released), atMost)
	t.add(row{figure, ms(today), ms(released) + " by " + release, ratio})
}

// measureTrivialRows measures jobs that do nearly nothing, on two slots.
func measureTrivialRows(ctx context.Context, b *bench) error {
	const slots = 2
	rows := choose(b.quick, 100, 200)
	hq, err := installHyperQueue(ctx)
	if err != nil {
		return err
	}

	return b.withCostSites(ctx, slots, func(sites [2]*costSite) error {
		medians, err := costsInTurns(choose(b.quick, 1, 3),
			func() (cost, error) { return sites[0].sweep(ctx, "trivial", rows) },
			func() (cost, error) { return sites[1].sweep(ctx, "trivial", rows) },
			func() (cost, error) { return hq.run(ctx, b, trivialLine, rows, slots) },
			func() (cost, error) { return runWithXargs(ctx, b, trivialLine, rows, slots) })
		if err != nil {
			return err
		}

		cpu := func(c cost) time.Duration { return c.cpu / time.Duration(rows) }
		perSecond := func(c cost) string { return rate(float64(rows) / c.wall.Seconds()) }
		today := medians[0]
		b.table.addTarget("CPU time for each trivial row", cpu(today), cpu(medians[1]), 0.6)
		for i, peer := range []string{"HyperQueue", "xargs, bwrap and sync"} {
			addMultiple(&b.table, "CPU time for each trivial row; ceiling: "+peer, cpu(today), cpu(medians[i+2]), ms)
		}
		for i, peer := range []string{release, "HyperQueue", "xargs, bwrap and sync"} {
			other := medians[i+1]
			b.table.addWithCeiling("trivial rows, 2 slots", perSecond(today), perSecond(other)+" by "+peer,
				other.wall.Seconds()/today.wall.Seconds())
		}
		return nil
	})
}

// measureSlotUse measures which share of the time the slots run jobs.
func measureSlotUse(ctx context.Context, b *bench) error {
	const slots = 20
	rows := choose(b.quick, 60, 200)
	hq, err := installHyperQueue(ctx)
	if err != nil {
		return err
	}

	return b.withCostSites(ctx, slots, func(sites [2]*costSite) error {
		medians, err := costsInTurns(1,
			func() (cost, error) { return sites[0].sweep(ctx, "second", rows) },
			func() (cost, error) { return sites[1].sweep(ctx, "second", rows) },
			func() (cost, error) { return hq.run(ctx, b, secondLine, rows, slots) })
		if err != nil {
			return err
		}

		share := func(c cost) string { return fmt.Sprintf("%.2f", float64(rows)/slots/c.wall.Seconds()) }
		b.table.add(row{
			figure:  fmt.Sprintf("%d jobs of 1 s on %d slots, share of the ideal", rows, slots),
			value:   share(medians[0]),
			ceiling: fmt.Sprintf("%s by %s, %s by HyperQueue", share(medians[1]), release, share(medians[2])),
			ratio:   "target for 200 jobs: at least 0.9",
		})
		return nil
	})
}

// measureLargeJob measures a job that copies its input, from the upload until the output is at the client.
func measureLargeJob(ctx context.Context, b *bench) error {
	size := choose[int64](b.quick, 200e6, 500e6)
	dir, err := makeFiles(b, outputs{n: 1, size: size})
	if err != nil {
		return err
	}
	input := filepath.Join(dir, "000001.dat")

	var all [2]costs
	for range choose(b.quick, 1, 3) {
		err := b.withCostSites(ctx, 2, func(sites [2]*costSite) error { // new servers, which do not have the input
			for i, s := range sites {
				used, err := s.runLargeJob(ctx, input)
				if err != nil {
					return err
				}
				all[i] = append(all[i], used)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	today, released := all[0].median(), all[1].median()
	b.table.addTarget("job with "+decimalBytes(size)+" in and out", today.wall, released.wall, 0.7)
	addMultiple(&b.table, "its CPU time; ceiling: "+release, today.cpu, released.cpu, ms)
	return nil
}

func (s *costSite) runLargeJob(ctx context.Context, input string) (cost, error) {
	const (
		lines = `job=$("$0" job submit large -f "in=@$1"); "$0" job wait "$job"; "$0" job results get "$job" -d large`
		check = `echo x | cat "$0" - | cmp - "$(find large -name out.txt)" >&2`
	)

	syscall.Sync() // so that the job does not wait for the writes of the job before it
	used, err := s.shell(ctx, lines, input)
	if err != nil {
		return cost{}, err
	}
	_, err = commandOutput(ctx, s.home, nil, "sh", "-ec", check, input)
	return used, err
}

// measureHelp measures the start of the client, which each step of a pipeline pays.
func measureHelp(ctx context.Context, b *bench) error {
	builds, err := b.builds(ctx)
	if err != nil {
		return err
	}
	help := func(bin string) func() (cost, error) {
		return func() (cost, error) { return costOfCommand(ctx, b.dir, nil, filepath.Join(bin, "consort"), "--help") }
	}

	medians, err := costsInTurns(choose(b.quick, 21, 51), help(builds[0]), help(builds[1]))
	if err != nil {
		return err
	}
	b.table.addTarget("consort --help", medians[0].wall, medians[1].wall, 0.4)
	return nil
}
