package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"consort/agent"
	"consort/shared/ids"
	"consort/shared/retry"
)

// measureCopies measures the time from the end of a job's code to COMPLETED with three nodes and with one, and when all
// nodes have the outputs.
func measureCopies(ctx context.Context, b *bench) error {
	for _, o := range []outputs{
		{"1 file of " + choose(b.quick, "64 MiB", "1 GiB"), 1, choose[int64](b.quick, 64<<20, 1<<30)},
		{"2,000 files of 4 KiB", 2000, 4 << 10},
	} {
		took := map[int]times{}
		var slowest time.Duration
		for range choose(b.quick, 1, 3) { // in turns, because the speed of a shared machine changes
			for _, nodes := range []int{1, 3} {
				push, copies, err := b.pushToNewCluster(ctx, nodes, o)
				if err != nil {
					return err
				}
				took[nodes], slowest = append(took[nodes], push), max(slowest, copies)
			}
		}
		one, three := took[1].quantile(0.5), took[3].quantile(0.5)
		b.table.addWithCeiling("push to 3 nodes and to 1 node: "+o.name, o.show(three), o.show(one),
			one.Seconds()/three.Seconds())
		b.table.addFigure("from COMPLETED to the third copy: "+o.name, seconds(slowest))
	}
	return nil
}

// pushToNewCluster runs one job. The cluster is new, because nodes do not copy files that they have already.
func (b *bench) pushToNewCluster(ctx context.Context, nodes int, o outputs) (push, copies time.Duration, err error) {
	c, err := b.startCluster(ctx, nodes)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	site, err := b.startAgent(ctx, c[0], "many", agent.Batch{})
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, site.stop()) }()

	_, ended, completed, err := runWithOutputs(ctx, c[0], o)
	if err != nil {
		return 0, 0, err
	}
	for _, s := range c {
		for s.countStored(o.size) < o.n {
			if retry.Sleep(ctx, 100*time.Millisecond) != nil || time.Since(completed) > 5*time.Minute {
				return 0, 0, errors.New("a node did not get its copies")
			}
		}
	}
	return completed.Sub(ended), time.Since(completed), nil
}

// countStored returns how many files of a size are in the content store on a node's disk.
func (s *server) countStored(size int64) (n int) {
	files, _ := filepath.Glob(filepath.Join(s.dir, "coordinator", "content", "sha256", "*", "*"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() == size && ids.ValidSHA256(info.Name()) {
			n++
		}
	}
	return n
}
