package worldtest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"consort/agent/batch/sitetest"
)

// slurmSetup is a way in which a site can have configured Slurm. Each has two nodes with 4 cores and 2 GPUs.
type slurmSetup struct {
	name     string
	settings []string                    // of slurm-up
	prepare  func(*testing.T, *slurmRun) // before the enrolment; may be nil
	lines    []string                    // that doctor must tell the administrator to add, in this order
	chosen   string                      // lines of [batch] that the administrator adds without advice

	noMemory   bool // Slurm does not know the memory of its nodes
	wholeNodes bool // Slurm names no GPUs to a job
	oneNode    bool // a job of two nodes must wait
	downloads  bool // slurm-up needs the network
}

const cpusOnly = "OMIT=RealMemory DefMemPerCPU SelectTypeParameters"

var slurmSetups = []slurmSetup{{
	name:     "defaults",
	settings: []string{cpusOnly + " SelectType PropagateResourceLimits EnforcePartLimits"},
	noMemory: true, wholeNodes: true,
}, {
	name:       "linear",
	settings:   []string{"EXTRA=SelectType=select/linear\nSelectTypeParameters=CR_Memory"},
	wholeNodes: true,
}, {
	name:     "cons_res",
	settings: []string{"EXTRA=SelectType=select/cons_res"},
}, {
	name:     "no memory",
	settings: []string{cpusOnly + " PropagateResourceLimits", "EXTRA=SelectTypeParameters=CR_CPU"},
	noMemory: true,
}, {
	name:     "forbids --mem",
	settings: []string{refuses("job.min_mem_per_node")},
	lines:    []string{`memory_option = "--mem-per-cpu"`},
}, {
	name:     "demands --mem",
	settings: []string{refuses("not job.min_mem_per_node")},
}, {
	name:     "forbids memory",
	settings: []string{refuses("job.min_mem_per_node or job.min_mem_per_cpu")},
	lines:    []string{`memory_option = "none"`},
}, {
	name:     "demands an account",
	settings: []string{refuses("not job.account"), "ACCT=1", "EXTRA=AccountingStorageEnforce=associations"},
	prepare:  addAccount,
	lines:    []string{`account = "survey"`},
}, {
	name: "demands a type of GPU",
	settings: []string{
		refuses(`job.tres_per_task or job.tres_per_node and not job.tres_per_node:find("a100")`), "GPUTYPE=a100",
	},
	lines: []string{`gpus_option = "--gres=gpu:a100"`},
}, {
	name: "threads and MaxMemPerCPU",
	settings: []string{
		refuses("job.min_mem_per_node"), "CPUS=8", "NODE=Sockets=1 CoresPerSocket=4 ThreadsPerCore=2",
		"MAIN=MaxMemPerCPU=250", "GPUTYPE=a100",
	},
	lines: []string{`memory_option = "--mem-per-cpu"`},
}, {
	name:     "forbids --cpus-per-task",
	settings: []string{refuses("job.cpus_per_task ~= slurm.NO_VAL16")},
	lines:    []string{`cores_option = "--mincpus"`},
}, {
	name:     "options by choice",
	settings: []string{"CPUS=8", "NODE=Sockets=1 CoresPerSocket=4 ThreadsPerCore=2"},
	chosen:   "memory_option = '--mem-per-gpu'\ncores_option = '--threads-per-core'\ngpus_option = '--gpus-per-node'",
}, {
	name:     "MaxNodes",
	settings: []string{"MAIN=MaxNodes=1"},
	oneNode:  true,
}, {
	name:     "two clusters",
	settings: []string{"ACCT=1"},
	prepare:  addCluster,
	lines:    []string{`cluster = "CLUSTER"`},
}, {
	name:     "configless",
	settings: []string{"EXTRA=SlurmctldParameters=enable_configless"},
	prepare:  removeConfiguration,
}, {
	name:    "own sbatch",
	prepare: addSbatch,
	lines:   []string{`SBATCH_PARTITION = "low"`},
}, {
	name:      "24.11",
	settings:  []string{"SUITE=trixie", "ACCT=1", "MAIN=MaxMemPerCPU=500"},
	downloads: true,
}, {
	name:      "26.05",
	settings:  []string{"SUITE=sid", "ACCT=1"},
	downloads: true,
}}

// refuses returns the setting for a filter that refuses the jobs of ordinary accounts under a condition in Lua. Its
// message does not say why.
func refuses(condition string) string {
	return fmt.Sprintf(`FILTER=function slurm_job_submit(job, partitions, uid)
	if uid ~= 0 and (%s) then
		slurm.log_user("read our manual")
		return slurm.ERROR
	end
	return slurm.SUCCESS
end
function slurm_job_modify() return slurm.SUCCESS end`, condition)
}

func addAccount(t *testing.T, r *slurmRun) {
	r.cluster.Run("sacctmgr", "-i", "add", "account", "survey")
	r.cluster.Run("sacctmgr", "-i", "add", "user", sitetest.Account, "account=survey")
	eventually(t, "the controller knows the account", func() error {
		return r.command("sbatch", "--test-only", "--account=survey", "--wrap=true").Run()
	})
}

// addCluster starts a second cluster, and selects it as a site's module does.
func addCluster(t *testing.T, r *slurmRun) {
	other := sitetest.Start(t, sitetest.Slurm, sitetest.Options{Settings: []string{"JOIN=" + r.cluster.Dir, "GPUS=2"}})
	r.clusterName = slurmValue(other, "ClusterName")
	r.enter = append(r.enter, "SLURM_CLUSTERS="+r.clusterName)
	eventually(t, "the database knows the second cluster", func() error { return r.command("sinfo").Run() })
	r.cluster.Run("scontrol", "update", "PartitionName=main", "State=INACTIVE")
}

// removeConfiguration leaves the commands only the address of the controller. Without a configuration, they look for
// munge in its usual place. So they get a folder /run of their own, with a link to the munge of the cluster.
func removeConfiguration(_ *testing.T, r *slurmRun) {
	const script = `mount -t tmpfs run /run && mkdir -m 755 /run/munge &&
		ln -s "$0" /run/munge/munge.socket.2 && exec "$@"`
	own := []string{"unshare", "--mount", "sh", "-c", script, filepath.Join(r.cluster.Dir, "munge/socket")}
	r.enter = append(append(own, r.enter...),
		"env", "--unset=SLURM_CONF", "SLURM_CONF_SERVER=127.0.0.1:"+slurmValue(r.cluster, "SlurmctldPort"))
}

// addSbatch puts an invented script in front of sbatch, which drops --parsable and answers only on standard error.
func addSbatch(t *testing.T, r *slurmRun) {
	const script = `#!/bin/sh
for word; do
	shift
	[ "$word" = --parsable ] || set -- "$@" "$word"
done
printf '\033[33mWelcome. Your project has 1200 hours left.\033[0m\n'
exec /usr/bin/sbatch "$@" >&2
`
	dir := filepath.Join(r.dir, "bin")
	r.cluster.Run("mkdir", "-m", "755", dir)
	writeFile(t, filepath.Join(dir, "sbatch"), script)
	r.cluster.Run("chmod", "755", filepath.Join(dir, "sbatch"))
	r.enter = append(r.enter, "PATH="+dir+":"+os.Getenv("PATH"), "SBATCH_PARTITION=low")
	r.cluster.Run("scontrol", "update", "PartitionName=main", "MaxTime=1")
}

func slurmValue(cluster *sitetest.Site, key string) string {
	return cluster.Run("sed", "-n", "s/^"+key+"=//p", filepath.Join(cluster.Dir, "etc/slurm.conf"))
}
