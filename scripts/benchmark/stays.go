package main

import (
	"context"
	"errors"
	"time"

	"consort/shared/siteapi"
)

// measureStays has results sent one after the other, at a site that keeps few, and at one that keeps many.
func measureStays(ctx context.Context, b *bench) error {
	few, many := choose(b.quick, 30, 100), choose(b.quick, 1500, siteapi.MaxStays)
	return b.withFarSite(ctx, 0, func(f *farSite) error {
		var node, site [2]time.Duration
		for i, n := range []int{few, many} {
			jobs, err := f.keep(ctx, n, cargo{n: 1, size: 100})
			if err := errors.Join(err, f.waitUntilIdle(ctx), f.agent.waitUntilIdle(ctx)); err != nil {
				return err
			}
			nodeBefore, _ := f.cpu()
			siteBefore, _ := f.agent.cpu()
			for _, job := range jobs[:few] {
				if err := f.fetchKept(ctx, job, false); err != nil {
					return err
				}
			}
			nodeAfter, _ := f.cpu()
			siteAfter, _ := f.agent.cpu()
			node[i], site[i] = (nodeAfter-nodeBefore)/time.Duration(few), (siteAfter-siteBefore)/time.Duration(few)
		}
		among := " CPU to send one of " + count(many) + " results; against " + count(few)
		addMultiple(&b.table, "coordinator's"+among, node[1], node[0], ms)
		addMultiple(&b.table, "agent's"+among, site[1], site[0], ms)
		return nil
	})
}
