package worldtest

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/agent"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/uws"
)

// TestSlurmSite runs jobs through a coordinator and an agent in a real Slurm. The codes report what they got.
func TestSlurmSite(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{Nodes: 2, GPUs: 2, Lines: []string{"AccountingStorageTRES=gres/gpu"}})
	w := newSite(t, agent.EnrolConfig{
		Work: filepath.Join(cluster.Dir, "work"), Batch: slurmBatch(cluster),
	})

	t.Run("GPU", func(t *testing.T) {
		u := w.userIn(t)
		job := u.run("gpu", definition.ResourcePrefix+"gpus", "2")
		u.wait(job, uws.Completed)
		if got := u.mustGet(jobPath(job, "/results/result")); got != "GPUs: 0,1\n" {
			t.Errorf("the code got %q", got)
		}
	})

	t.Run("MPI", func(t *testing.T) {
		u := w.userIn(t)
		job := u.run("mpi")
		u.wait(job, uws.Completed)
		nodes := map[string]int{}
		for rank := range 4 {
			text := u.mustGet(jobPath(job, fmt.Sprintf("/results/ranks/ranks/%d.txt", rank)))
			node, found := strings.CutPrefix(text, fmt.Sprintf("rank %d of 4 on ", rank))
			if !found {
				t.Errorf("process %d wrote %q", rank, text)
			}
			nodes[node]++
		}
		if len(nodes) != 2 || slices.Max(slices.Collect(maps.Values(nodes))) != 2 {
			t.Errorf("processes on each node: %v, want two on two nodes", nodes)
		}
	})

	t.Run("refusal", func(t *testing.T) {
		u := w.userIn(t)
		job := u.run("gpu", "EXECUTIONDURATION", "7200")
		eventually(u, "the job says why it waits", func() error {
			if text := u.mustGet(jobPath(job, "")); !strings.Contains(text, "here: wall time 2 h is over its limit of 1 h") {
				return errors.New(text)
			}
			return nil
		})
		if err := u.client.Abort(u.Context(), job); err != nil {
			t.Fatal(err)
		}
	})

	t.Run("sums", func(t *testing.T) { w.userIn(t).compareSumsWith(cluster.For(t)) })

	t.Run("more memory", func(t *testing.T) {
		cluster.NeedCgroups(t)
		u := w.userIn(t)
		job := u.run("hungry", setting.MoreMemoryField, "true")
		u.wait(job, uws.Completed)
		attempts, got := u.job(job).Attempts, u.mustGet(jobPath(job, "/results/result"))
		if got != "128\n" || len(attempts) != 2 || attempts[0].MemoryBytes != 64<<20 {
			t.Errorf("the code completed with %q MiB in the attempts %+v, want 128 after a kill with 64", got, attempts)
		}
	})
}
