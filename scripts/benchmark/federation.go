package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// measureBusySite compares a busy and an idle site together with the better one alone.
func measureBusySite(ctx context.Context, b *bench) error {
	works := []work{
		{rows: 1, each: 10 * time.Second},
		{rows: 24, each: 10 * time.Second},
		{rows: 40, each: 5 * time.Second},
	}
	for _, w := range choose(b.quick, works[1:2], works) {
		if err := compareBusySites(ctx, b, w); err != nil {
			return err
		}
	}
	return nil
}

func compareBusySites(ctx context.Context, b *bench, w work) error {
	small := sitePlan{name: "small", cores: 4}
	full := sitePlan{name: "big", cores: 32, taken: 32}
	nearlyFull := sitePlan{name: "big", cores: 32, taken: 31}
	slow := sitePlan{name: "big", cores: 32, isSlow: true}

	var all []*trial
	at := func(plan trial, sites ...sitePlan) *trial {
		plan.work = w
		plan.sites = sites
		all = append(all, &plan)
		return &plan
	}
	smallAlone := at(trial{}, small)
	untilSlower := trial{endsWith: smallAlone}
	personal := trial{isPersonal: true}

	cases := []struct {
		name             string
		both, small, big *trial // a full site alone would start nothing
	}{
		{"big is full", at(trial{}, full, small), smallAlone, nil},
		{"big has one free core", at(trial{}, nearlyFull, small), smallAlone, at(untilSlower, nearlyFull)},
		{"big is slow to start jobs", at(trial{}, slow, small), smallAlone, at(untilSlower, slow)},
		{"personal sites, big is full", at(personal, full, small), at(personal, small), nil},
	}
	if err := b.runTrials(ctx, all...); err != nil {
		return err
	}

	for _, c := range cases {
		best := c.small
		if c.big != nil && c.big.isComplete() && c.big.took < best.took {
			best = c.big
		}
		alone := fmt.Sprintf("%s at %s alone", seconds(best.took), best.sites[0].name)
		b.table.addWithCeiling(fmt.Sprintf("%v; %s", w, c.name), c.both.summary(), alone,
			c.both.took.Seconds()/best.took.Seconds())
	}
	return nil
}

// measureTurns measures three sites at which other people leave some cores free in turn. A runner keeps its core for
// ten minutes, so a site fills again only with a code that is not packed. The packed code gets more rows for that reason.
func measureTurns(ctx context.Context, b *bench) error {
	var sites []sitePlan
	for i, name := range [turnSites]string{"first", "second", "third"} {
		turn := turns{length: choose(b.quick, 60*time.Second, 100*time.Second), own: i}
		sites = append(sites, sitePlan{name: name, cores: 8, taken: 8 - turnCores, turns: turn})
	}

	var groups [][]*trial // the federation, and then each site alone
	for _, w := range []work{
		{rows: choose(b.quick, 18, 60), each: 20 * time.Second, isUnpacked: true},
		{rows: choose(b.quick, 36, 150), each: 20 * time.Second},
	} {
		group := []*trial{{work: w, sites: sites}}
		for _, s := range sites {
			group = append(group, &trial{work: w, sites: []sitePlan{s}, endsWith: group[0]})
		}
		groups = append(groups, group)
	}
	if err := b.runTrials(ctx, slices.Concat(groups...)...); err != nil {
		return err
	}

	for _, group := range groups {
		all := group[0]
		b.table.addWithCeiling(fmt.Sprintf("%v; three sites are free in turn", all.work), all.summary(),
			seconds(all.ideal)+" on the free cores", all.ideal.Seconds()/all.took.Seconds())
		for _, alone := range group[1:] {
			b.table.addFigure("the same at the "+alone.sites[0].name+" site alone", alone.summary())
		}
	}
	return nil
}

// measureDistantSite measures the gaps between short jobs at a new site on another continent.
func measureDistantSite(ctx context.Context, b *bench) error {
	t := &trial{
		work:      work{rows: choose(b.quick, shortJobs/2, shortJobs), each: shortTime},
		sites:     []sitePlan{{name: "far", cores: shortCores}},
		roundTrip: 250 * time.Millisecond,
	}
	if err := b.runTrials(ctx, t); err != nil {
		return err
	}

	ideal := t.work.total() / shortCores
	took := slices.Max(t.ends) - slices.Min(t.starts)
	figure := fmt.Sprintf("%v on %d cores, round trip %v; first start to last end", t.work, shortCores, t.roundTrip)
	b.table.addWithCeiling(figure, seconds(took), seconds(ideal), ideal.Seconds()/took.Seconds())
	b.table.addFigure("the same from the submit to COMPLETED", seconds(t.took))
	return nil
}

// measureOneWait measures when packed rows start that all fit into a cluster with a long queue.
func measureOneWait(ctx context.Context, b *bench) error {
	t := &trial{
		work:  work{rows: 32, each: choose(b.quick, 20*time.Second, 100*time.Second)},
		sites: []sitePlan{{name: "big", cores: 32, isSlow: true}},
	}
	if err := b.runTrials(ctx, t); err != nil {
		return err
	}

	figure := fmt.Sprintf("%v on 32 cores, batch jobs wait 30 s; last start against the first", t.work)
	addMultiple(&b.table, figure, slices.Max(t.starts), slices.Min(t.starts), seconds)
	return nil
}
