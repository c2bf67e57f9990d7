// Package slurmtest adds the settings and commands of Slurm to package sitetest.
package slurmtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/shared/testenv"
)

// Options are the settings of a cluster. The zero value is usable.
type Options struct {
	Nodes        int      // 0: 2
	Cores        int      // of each node; 0: 4. They are simulated
	GPUs         int      // of each node. They are simulated
	NoAccounting bool     // saves some seconds
	Lines        []string // further lines of slurm.conf
	Suite        string   // of Debian, whose Slurm is downloaded; empty: the installed one
	Confine      bool     // a step can use only its own cores and GPUs. The cores must be real
	Daemons      []string // as in sitetest.Options
}

// Cluster is a running Slurm cluster. It has the partitions main, in which a job can run for an hour, and low, without a
// limit. Its methods fail the test if something goes wrong.
type Cluster struct {
	*sitetest.Site
	ConfFile string // path of slurm.conf
}

// The daemons of a cluster. Node returns the names of the others.
const (
	Controller = "slurmctld"
	Accounting = "slurmdbd"
)

// Node returns the name of the daemon of a node, from 1.
func Node(i int) string { return fmt.Sprintf("slurmd.%d", i) }

// Start starts a cluster, and ends it with the test. It skips the test only if Slurm is not installed.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	settings := []string{"EXTRA=" + strings.Join(o.Lines, "\n"), "SUITE=" + o.Suite}
	for name, n := range map[string]int{"NODES": o.Nodes, "CPUS": o.Cores, "GPUS": o.GPUs} {
		if n > 0 {
			settings = append(settings, fmt.Sprintf("%s=%d", name, n))
		}
	}
	if o.Confine {
		settings = append(settings, "CONFINE=1")
	}
	if o.NoAccounting {
		settings = append(settings, "ACCT=0")
	}

	site := sitetest.Start(t, sitetest.Slurm, sitetest.Options{Settings: settings, Daemons: o.Daemons})
	return &Cluster{site, filepath.Join(site.Dir, "etc/slurm.conf")}
}

// For returns the cluster for a subtest. Its methods fail the subtest if something goes wrong.
func (c *Cluster) For(t testing.TB) *Cluster { return &Cluster{c.Site.For(t), c.ConfFile} }

// NodePrefix returns what the names of the nodes have before their number.
func (c *Cluster) NodePrefix() string {
	return strings.TrimSuffix(strings.Fields(c.Run("sinfo", "--noheader", "--Node", "--format=%N"))[0], "1")
}

// SetPartition sets the state of a partition: UP, DOWN, DRAIN or INACTIVE.
func (c *Cluster) SetPartition(name, state string) {
	c.Run("scontrol", "update", "PartitionName="+name, "State="+state)
}

// NeedCgroups skips a test unless the cluster finds the processes of a job by control groups. Otherwise it loses those
// whose parent has ended.
func (c *Cluster) NeedCgroups(t testing.TB) {
	t.Helper()
	if !strings.Contains(c.For(t).Run("cat", c.ConfFile), "proctrack/cgroup") {
		testenv.Skip(t, "needs root and control groups of version 1, for Slurm to end all processes of a job")
	}
}

// IdleSteps counts the steps that are ready for the start of a grace time.
func (c *Cluster) IdleSteps() (n int) {
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range processes {
		if command, _ := os.ReadFile(p + "/cmdline"); string(command) != "sleep\x002000000000\x00" {
			continue
		}
		if variables, _ := os.ReadFile(p + "/environ"); strings.Contains(string(variables), "="+c.ConfFile+"\x00") {
			n++
		}
	}
	return n
}
