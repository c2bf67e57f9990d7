package slurm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
)

// TestAvoid avoids the first of two nodes while each has a job, and others wait. The policy excludes a third node.
func TestAvoid(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{Nodes: 3, Cores: 1, NoAccounting: true})
	s, n := slurm.New(slurm.Config{ConfFile: cluster.ConfFile}), cluster.NodePrefix()
	for name, pack := range map[string]bool{"arrays": false, "packed": true} {
		t.Run(name, func(t *testing.T) {
			work := t.TempDir()
			p, release := batchtest.NewPacker(t, s, work, pack), filepath.Join(work, "go")
			submit := func(count int, excluded string) []batchtest.Tracked {
				var specs []batch.Spec
				for range count {
					specs = append(specs, p.Spec(1, "echo up; until [ -e '"+release+"' ]; do sleep 0.1; done"))
					specs[len(specs)-1].Placement.Options = []string{"--exclude=" + n + excluded}
				}
				return p.SubmitAll(specs...)
			}
			waitExcluded := func(want string) {
				t.Helper()
				testenv.WaitFor(t, "all waiting jobs exclude "+want, func() bool {
					out := cluster.For(t).Run("squeue", "--noheader", "--states=PENDING", "--format=%x")
					return strings.Contains(out, want) && strings.TrimSpace(strings.ReplaceAll(out, want, "")) == ""
				})
			}
			wantNode := func(jobs []batchtest.Tracked, want string) {
				t.Helper()
				for _, j := range jobs {
					j.WaitState(batch.Ended)
					if r := j.Verdict().Record; !r.Succeeded() || r.Node != want {
						t.Errorf("%+v; want a success on %s", r, want)
					}
				}
			}

			for _, j := range submit(2, "3") {
				j.Output("up")
			}
			waiting := submit(3, "3")
			waitExcluded(n + "3")
			first := []batch.Avoidance{{Node: n + "1"}}
			for _, c := range []struct {
				avoid    []batch.Avoidance
				excluded string
			}{{first, n + "[1,3]"}, {nil, n + "3"}, {first, n + "[1,3]"}} {
				p.Avoid(c.avoid)
				waitExcluded(c.excluded)
				testenv.WaitFor(t, "the runners know what they avoid", func() bool {
					marks, _ := filepath.Glob(filepath.Join(work, "packs", "*", "*avoid*"))
					return !pack || len(marks) == len(c.avoid)
				})
			}
			waiting = append(waiting, submit(2, "3")...)
			if err := os.WriteFile(release, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			wantNode(waiting, n+"2")
			wantNode(submit(1, "[2-3]"), n+"1") // it cannot do without the node
		})
	}
}
