package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// readsProject is a server, a site, and a project whose script reads half of its files.
type readsProject struct{ author }

func (p readsProject) shell(ctx context.Context, lines string) error {
	_, err := p.command(ctx, "sh", "-ec", "mkdir -p work; cd work; "+lines, p.program)
	return err
}

func (b *bench) withReadsProject(ctx context.Context, files int, ignoreReads bool, use func(readsProject) error) (err error) {
	p := readsProject{author{program: filepath.Join(b.bin, "consort")}}
	if p.dir, err = b.scratch("reads"); err != nil {
		return err
	}
	if p.server, err = b.dev(p.dir); err != nil { // enrols the site
		return err
	}
	err = p.shell(ctx, fmt.Sprintf(`mkdir stars; seq -f %%07.0f %d | split -d -a 5 -l 100 - stars/
		echo 'cat stars/*[02468] | cksum >sum.txt' >sum.sh
		printf '[[allow]]\nscripts = true\nkeys = ["%%s"]\n' "$("$0" key)" >>../agent/policy.toml
		sed -i '1i ignore_reads = %t' ../agent/agent.toml`, 100*files, ignoreReads))
	if err := errors.Join(err, p.stop()); err != nil {
		return err
	}

	if p.server, err = b.dev(p.dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.stop()) }()
	if err := p.shell(ctx, `mkdir ../empty; cd ../empty; "$0" run true`); err != nil { // waits for the site
		return err
	}
	return use(p)
}

const runSum = `"$0" run --yes sum.sh`

// measureObservation measures what it costs to record which files a script has read.
func measureObservation(ctx context.Context, b *bench) error {
	err := b.withReadsProject(ctx, 1000, false, func(observed readsProject) error {
		return b.withReadsProject(ctx, 1000, true, func(ignored readsProject) error {
			return compareObservation(ctx, b, observed, ignored)
		})
	})
	if err != nil {
		return err
	}

	files := choose(b.quick, 100, 1000)
	if err := compareGrowth(ctx, b, projectSize{10 * files, 1}, projectSize{files, 1}); err != nil {
		return err
	}
	rows := choose(b.quick, 3, 30)
	return compareGrowth(ctx, b, projectSize{100, 10 * rows}, projectSize{100, rows})
}

func compareObservation(ctx context.Context, b *bench, observed, ignored readsProject) error {
	var with, without times
	for range choose(b.quick, 7, 41) {
		if err := observed.timeRun(ctx, &with); err != nil {
			return err
		}
		if err := ignored.timeRun(ctx, &without); err != nil {
			return err
		}
	}
	addMultiple(&b.table, "consort run with 1,000 files, median; ceiling: reads not observed",
		with.quantile(0.5), without.quantile(0.5), ms)
	return nil
}

// timeRun also waits for the site's clean-up, which would otherwise slow down the other site's run.
func (p readsProject) timeRun(ctx context.Context, all *times) error {
	if err := all.add(func() error { return p.shell(ctx, runSum) }); err != nil {
		return err
	}
	return p.waitUntilIdle(ctx)
}

type projectSize struct{ files, rows int }

func (s projectSize) String() string {
	if s.rows == 1 {
		return fmt.Sprintf("a job with %d files", s.files)
	}
	return fmt.Sprintf("%d rows with %d files", s.rows, s.files)
}

func compareGrowth(ctx context.Context, b *bench, large, small projectSize) error {
	var took [2]time.Duration
	var stored [2]int64
	for i, size := range []projectSize{large, small} {
		err := b.withReadsProject(ctx, size.files, false, func(p readsProject) (err error) {
			took[i], stored[i], err = p.costOf(ctx, size.rows)
			return err
		})
		if err != nil {
			return err
		}
	}

	what := fmt.Sprintf("%s; ceiling: %s", large, small)
	addMultiple(&b.table, "time of "+what, took[0], took[1], ms)
	addMultiple(&b.table, "stored bytes of "+what, stored[0], stored[1], func(n int64) string { return fmt.Sprint(n) })
	return nil
}

func (p readsProject) costOf(ctx context.Context, rows int) (took time.Duration, stored int64, err error) {
	line := runSum
	if rows > 1 {
		line = fmt.Sprintf(`"$0" run --yes --name sums --each n=$(seq -s , %d) sum.sh {n}`, rows)
	}

	before, err := p.backupSize(ctx)
	if err != nil {
		return 0, 0, err
	}
	if took, err = timed(func() error { return p.shell(ctx, line) }); err != nil {
		return 0, 0, err
	}
	after, err := p.backupSize(ctx)
	return took, after - before, err
}

// backupSize covers the state and the files, without the space that the databases reserve on disk.
func (p readsProject) backupSize(ctx context.Context) (int64, error) {
	backup := filepath.Join(p.dir, "backup")
	if _, err := p.command(ctx, p.program, "cluster", "backup", backup); err != nil {
		return 0, err
	}
	defer os.Remove(backup)
	return sizeOf(backup)
}
