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

// measureTrivialRows measures jobs that do nearly nothing, on two slots.
func measureTrivialRows(ctx context.Context, b *bench) error {
	const slots = 2
	rows := choose(b.quick, 100, 200)
	hq, err := installHyperQueue(ctx)
	if err != nil {
		return err
	}

	return b.withCostSite(ctx, slots, func(site *costSite) error {
		medians, err := costsInTurns(choose(b.quick, 1, 3),
			func() (cost, error) { return site.sweep(ctx, "trivial", rows) },
			func() (cost, error) { return hq.run(ctx, b, trivialLine, rows, slots) },
			func() (cost, error) { return runWithXargs(ctx, b, trivialLine, rows, slots) })
		if err != nil {
			return err
		}

		cpu := func(c cost) time.Duration { return c.cpu / time.Duration(rows) }
		perSecond := func(c cost) string { return rate(float64(rows) / c.wall.Seconds()) }
		own := medians[0]
		for i, peer := range []string{"HyperQueue", "xargs, bwrap and sync"} {
			other := medians[i+1]
			addMultiple(&b.table, "CPU time for each trivial row; ceiling: "+peer, cpu(own), cpu(other), ms)
			b.table.addWithCeiling("trivial rows, 2 slots", perSecond(own), perSecond(other)+" by "+peer,
				other.wall.Seconds()/own.wall.Seconds())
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

	return b.withCostSite(ctx, slots, func(site *costSite) error {
		medians, err := costsInTurns(1,
			func() (cost, error) { return site.sweep(ctx, "second", rows) },
			func() (cost, error) { return hq.run(ctx, b, secondLine, rows, slots) })
		if err != nil {
			return err
		}

		share := func(c cost) string { return fmt.Sprintf("%.2f", float64(rows)/slots/c.wall.Seconds()) }
		b.table.add(row{
			figure:  fmt.Sprintf("%d jobs of 1 s on %d slots, share of the ideal", rows, slots),
			value:   share(medians[0]),
			ceiling: share(medians[1]) + " by HyperQueue",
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

	var all costs
	for range choose(b.quick, 1, 3) {
		err := b.withCostSite(ctx, 2, func(site *costSite) error { // a new server, which does not have the input
			used, err := site.runLargeJob(ctx, input)
			all = append(all, used)
			return err
		})
		if err != nil {
			return err
		}
	}

	median := all.median()
	b.table.addFigure("job with "+decimalBytes(size)+" in and out", ms(median.wall))
	b.table.addFigure("its CPU time", ms(median.cpu))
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
	help := func() (cost, error) { return costOfCommand(ctx, b.dir, nil, filepath.Join(b.bin, "consort"), "--help") }
	medians, err := costsInTurns(choose(b.quick, 21, 51), help)
	if err != nil {
		return err
	}
	b.table.addFigure("consort --help", ms(medians[0].wall))
	return nil
}
