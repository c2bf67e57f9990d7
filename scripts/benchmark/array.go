package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// measureArray compares an array of trivial tasks under "consort sbatch" with the same array under sbatch.
func measureArray(ctx context.Context, b *bench) (err error) {
	tasks := choose(b.quick, 100, 500)
	t := &trial{bench: b, isPersonal: true}
	t.sites = []sitePlan{{name: "own", cores: 32, settings: centreSettings}}
	defer func() { err = errors.Join(err, t.tearDown()) }()
	if err := t.setUp(ctx); err != nil {
		return err
	}
	if _, err := t.consort(ctx, "run", "--memory", "64MiB", "true"); err != nil { // the site is online then
		return err
	}

	cluster := t.clusters[0]
	programs := filepath.Join(cluster.state, "bin")
	options := func(name string) []string {
		return []string{
			"--job-name=" + name, fmt.Sprint("--array=1-", tasks), "--mem=64M", "--time=5", "--output=/dev/null",
			"--chdir=" + t.dir, "--wrap=echo >>" + name,
		}
	}
	direct, err := t.timeTasks("direct", tasks, func() error {
		_, err := cluster.run(ctx, append([]string{filepath.Join(programs, "sbatch"), "--wait"}, options("direct")...)...)
		return err
	})
	if err != nil {
		return err
	}

	begun := time.Now()
	own, err := t.timeTasks("consort", tasks, func() error {
		_, err := t.consort(ctx, append([]string{"sbatch", "--wait"}, options("consort")...)...)
		return err
	})
	if err != nil {
		return err
	}
	whole := time.Since(begun)

	ids, err := cluster.run(ctx, filepath.Join(programs, "squeue"),
		"--noheader", "--states=all", "--name=consort", "--format=%F")
	if err != nil {
		return err
	}
	submissions := map[string]bool{}
	for id := range strings.FieldsSeq(ids) {
		submissions[id] = true
	}
	b.table.addFigure(fmt.Sprintf("submissions for %d tasks", tasks), count(len(submissions)))
	addMultiple(&b.table, "from the submit to the end of the last task, against sbatch", own, direct, seconds)
	addMultiple(&b.table, "the same until Consort has recorded all ends", whole, direct, seconds)
	return nil
}

// timeTasks returns the time from the call of run to the last line that the tasks write to a file.
func (t *trial) timeTasks(file string, tasks int, run func() error) (time.Duration, error) {
	begun := time.Now()
	if err := run(); err != nil {
		return 0, err
	}
	path := filepath.Join(t.dir, file)
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	if ran := strings.Count(string(text), "\n"); ran != tasks {
		return 0, fmt.Errorf("%d tasks have run, want %d", ran, tasks)
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return info.ModTime().Sub(begun), nil
}
