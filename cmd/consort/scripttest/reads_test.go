package scripttest

import (
	"maps"
	"strings"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

func needTracing(t *testing.T) {
	testenv.Need(t, "strace", "gcc", "python3", "unshare")
	testenv.NeedRoot(t, "for mounts")
}

// newSiteOwner returns the operator of a server that has no site yet.
func newSiteOwner(t *testing.T, env ...string) *user {
	return newUser(t, append(env, "CONSORT_SERVER="+coordtest.New(t).URL, "CONSORT_TOKEN="+coordtest.Operator)...)
}

func (u *user) withoutRoot() *user {
	other := u.otherAccount()
	u.ok("cp $(command -v consort-agent) " + other.home)
	return other
}

const runOwnAgent = "consort-agent run --config ~/site/agent.toml"

// enrolOwnSite creates a site that accepts the user's scripts.
func (u *user) enrolOwnSite(flags string) {
	u.ok(`consort -q site add -o json rome | sed -n 's/.*"token": "\([^"]*\)".*/\1/p' |
		consort-agent enroll --server $CONSORT_SERVER --token-file - --dir ~/site ` + flags + `
		consort-agent --config ~/site/agent.toml allow --yes --wait 0 --scripts --key $(consort key)`)
}

func (u *user) startOwnSite(line string) {
	u.serve(line)
	u.until("consort site ls | grep -q online && consort run --memory 200MiB --dry-run true")
}

func TestReadsOnDisks(t *testing.T) {
	needTracing(t)
	testenv.Need(t, "mkfs.ext4", "mkfs.xfs")
	t.Parallel()
	for name, c := range map[string]struct {
		mount string
		site  siteQuality
	}{
		"ext4":    {"/sbin/mkfs.ext4 -q -N 9000 -J size=4 ~/disk; mount ~/disk", localDisk},
		"noatime": {"mount -t tmpfs -o noatime,size=20G tmpfs", onlyWatcher},
		"reflink": {"/sbin/mkfs.xfs -q ~/disk; mount ~/disk", onlyWatcher},
	} {
		t.Run(name, func(t *testing.T) {
			u := newSiteOwner(t)
			u.ok("mkdir ~/jobs; truncate -s 20G ~/disk")
			u.enrolOwnSite("--batch local --work ~/jobs/work")
			u.startOwnSite("unshare -m sh -ec '" + c.mount + " ~/jobs; exec " + runOwnAgent + "'")
			u.compareWithStrace("", c.site)
		})
	}
}

const apptainerDir = "/opt/consort-tests/apptainer/bin"

func TestReadsInContainer(t *testing.T) {
	needTracing(t)
	testenv.Need(t, apptainerDir+"/apptainer")
	t.Parallel()

	t.Run("noatime", func(t *testing.T) {
		u := newSiteOwner(t).withoutRoot()
		u.mountJobs("noatime")
		u.compareInContainer(onlyWatcher)
	})
	t.Run("disk", func(t *testing.T) {
		testenv.Soak(t)
		newSiteOwner(t).withoutRoot().compareInContainer(localDisk)
	})
}

// The image borrows its programs from this machine.
func (u *user) compareInContainer(site siteQuality) {
	u.enrolOwnSite("--batch local --work ~/jobs/work")
	u.ok(`cd; mkdir -p root/{usr,etc,tmp,var/tmp}; ln -s usr/{bin,lib,lib64} root; touch root/etc/{passwd,group}
		PATH=` + apptainerDir + `:$PATH apptainer build image.sif root
		printf '[software.apptainer]\npath = ["` + apptainerDir + `"]
		environment = { APPTAINER_UNSQUASH = "1", APPTAINER_BIND = "/usr:/usr:ro" }\n' >>site/policy.toml`)
	u.startOwnSite(runOwnAgent)
	u.compareWithStrace("--image ~/image.sif", site)
}

func TestReadsInSlurm(t *testing.T) {
	testenv.Soak(t)
	needTracing(t)
	t.Parallel()
	c := slurmtest.Start(t, slurmtest.Options{NoAccounting: true})

	t.Run("packed", func(t *testing.T) {
		newSiteOwner(t, "SLURM_CONF="+c.ConfFile).comparePacked(localDisk)
	})
	t.Run("packed on noatime", func(t *testing.T) {
		u := newSiteOwner(t, "SLURM_CONF="+c.ConfFile)
		u.mountJobs("noatime")
		u.comparePacked(onlyWatcher)
	})
	t.Run("packed with cached times", func(t *testing.T) {
		u := newSiteOwner(t, "SLURM_CONF="+c.ConfFile)
		u.mountCachingJobs()
		u.comparePacked(onlyWatcher)
	})

	t.Run("personal", func(t *testing.T) {
		u := newUser(t, "SLURM_CONF="+c.ConfFile)
		u.startDev("--batch slurm --work ~/jobs")
		u.until("consort site ls | grep -q online")

		job := u.ok(`echo a | tee a b >log; printf '#!/bin/sh\n#SBATCH -o log -t 2\ncat a\n' >job.sh; ` + submitStep + "job.sh")
		u.ok("consort run --attach " + job)
		u.wantAccess(job, map[string]string{"job.sh": "read", "a": "read"})

		job = u.ok(`printf '#!/bin/sh\n#SBATCH -t 9\nsleep 500\n' >idle.sh; ` + submitStep + "idle.sh")
		u.until("consort job get " + job + " | grep -q 'of 200 MiB now, peak'") // from sstat
		u.ok("consort job abort " + job)

		// Only the first attempt runs the step.
		p := u.generateProject(*readsSeed)
		step := p.addStep(stepLanguages[0])
		job = p.do(submitStep + `sh -c '[ ! -e begun ] || exit 0; sh step.sh; touch begun
			echo $SLURMD_NODENAME >~/node; sleep 600'`)
		u.until("[ -s ~/node ]")
		u.ok("scontrol update nodename=$(cat ~/node) state=down reason=test; consort job wait " + job)

		site := localDisk
		if _, document := u.recordedAccess(job); strings.Contains(document, "not observed") { // Slurm has killed the wrapper
			site.unobserved = "ended before"
		}
		p.compare(job, step, site)
	})
}

func (u *user) comparePacked(site siteQuality) {
	u.enrolOwnSite("--batch slurm --work ~/jobs/work")
	u.startOwnSite(runOwnAgent)
	for i := range *readsProjects {
		p := u.generateProject(*readsSeed + i)
		language := stepLanguages[p.random.IntN(len(stepLanguages))]
		step := p.addStep(language)
		p.do("consort run --memory 200MiB --duration 5m --name $(basename ${PWD,,}) --each n=1,2,3,4 " +
			language.command + " {n}")
		for job := range strings.FieldsSeq(u.ok("consort job ls | awk 'NR > 1 && NR <= 5 {print $1}'")) {
			p.compare(job, step, site)
		}
	}
	u.ok("squeue -t all -ho %j,%Z,%o | grep -F ~/", "consort-pack")
}

func TestReadsOnNFS(t *testing.T) {
	if *readsProjects == 1 {
		t.Skip("only with -reads-projects")
	}
	needTracing(t)
	testenv.Build{Failpoints: true}.Programs(t)

	sitetest.OnSharedFS(t, nil, func(t *testing.T, fs *sitetest.SharedFS) {
		c := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Daemons: fs.Enter(sitetest.Node)})
		for name, system := range map[string]string{"same client": "local", "other client": "slurm"} {
			t.Run(name, func(t *testing.T) {
				u := newSiteOwner(t, "SLURM_CONF="+c.ConfFile).withoutRoot()
				u.enrolOwnSite("--batch " + system + " --work " + fs.Folder(system, "nobody"))
				u.startOwnSite(runOwnAgent)
				u.compareWithStrace("", siteQuality{seesReads: true, doubtsRewritten: true})
			})
		}
	})
}

func (u *user) wantAccess(job string, want map[string]string) {
	u.Helper()
	if got, _ := u.recordedAccess(job); !maps.Equal(got, want) {
		u.Errorf("the inputs are %v, want %v", got, want)
	}
}

func TestReadsAtEachEnd(t *testing.T) {
	t.Parallel()
	u := newSiteOwner(t)
	u.enrolOwnSite("--batch local")
	u.ok("echo 1 | tee a b ../c >../d; git init -q ..; git add ..")
	want := map[string]string{"a": "read", "../c": "read"}

	// The agent dies after it has hashed and moved the files.
	u.startOwnSite("sh -c 'CONSORT_FAILPOINT=agent-before-seal " + runOwnAgent + "; exec " + runOwnAgent + "'")
	for _, end := range []string{"exit 3", "exit 0"} {
		job := u.ok(submitStep + "sh -c 'cat a ../c >out; " + end + "'")
		u.ok("consort job wait " + job + " || true; consort prov verify " + job)
		u.wantAccess(job, want)
	}

	job := u.ok(submitStep + "sh -c 'cat a ../c; touch begun; sleep 600'")
	u.until("find ~/site -name begun | grep -q .")
	u.ok("consort job abort " + job)
	u.until("consort job get -o json " + job + ` | grep -q '"reads"'`)
	u.wantAccess(job, want)

	job = u.ok(submitStep + "sh -c 'ln -s b out'")
	u.ok("consort run --attach " + job)
	u.wantAccess(job, map[string]string{"b": "unknown"})

	job = u.ok("mkdir old; echo 2 >old/f; " + submitStep + "sh -c 'mv ol? new; ln -s new old'")
	u.ok("consort job wait " + job)
	u.wantAccess(job, map[string]string{"old/f": "unknown"})
}
