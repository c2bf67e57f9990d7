package slurm_test

import (
	"os"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
)

// fixture is a cluster that several tests share.
type fixture struct {
	cluster *slurmtest.Cluster
	dir     string
	system  batch.System
}

func (f *fixture) System() batch.System { return f.system }

func (f *fixture) Restart(*testing.T) batch.System {
	f.system = slurm.New(slurm.Config{ConfFile: f.cluster.ConfFile})
	return f.system
}

func (f *fixture) Dir() string              { return f.dir }
func (f *fixture) Cores() int               { return 20 }
func (f *fixture) Timeout() time.Duration   { return time.Minute }
func (f *fixture) ShortWall() time.Duration { return time.Minute }

func (f *fixture) NeedCleanEnds(t *testing.T) { f.cluster.NeedCgroups(t) }

func TestConformance(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{Nodes: 1, Cores: 32})
	batchtest.Run(t, func(t *testing.T) batchtest.Fixture {
		dir := t.TempDir()
		if err := os.Chmod(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		f := &fixture{cluster: cluster, dir: dir}
		f.Restart(t)
		return f
	})
}
