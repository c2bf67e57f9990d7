package scripttest

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"consort/shared/testenv"
)

// This file has the cases in which access times prove nothing, so that only the watcher can observe reads.

// mountJobs mounts a file system with these options at ~/jobs.
func (u *user) mountJobs(options string) {
	testenv.NeedRoot(u, "for mounts")
	u.ok("mkdir ~/jobs")
	mounter := *u
	mounter.as = nil
	mounter.ok("mount -t tmpfs -o size=20G,mode=700,uid=$(stat -c %u ~)," + options + " tmpfs ~/jobs")
	u.Cleanup(func() { _ = syscall.Unmount(u.home+"/jobs", syscall.MNT_DETACH) })
}

const cacheExpiry = time.Second

// mountCachingJobs mounts a file system like Lustre at ~/jobs.
func (u *user) mountCachingJobs() {
	if err := os.Mkdir(u.home+"/jobs", 0o700); err != nil {
		u.Fatal(err)
	}
	testenv.MountCachingFS(u.T, u.home+"/jobs", cacheExpiry)
}

func (u *user) startSiteInJobs() {
	u.enrolOwnSite("--batch local --work ~/jobs/work")
	u.startOwnSite(runOwnAgent)
}

// pauseInJob holds a job until the test calls resume.
const pauseInJob = "echo 1 >paused; echo has paused; until [ -e resumed ]; do sleep 0.1; done; rm paused resumed"

func (u *user) waitForPause(job string) {
	u.Helper()
	u.until("consort job logs " + job + " | grep -q 'has paused'")
}

func (u *user) resume(job string) {
	u.Helper()
	u.ok("touch $(find ~/jobs -path '*" + job + "*' -name paused -printf %h -quit)/resumed")
}

func TestReadsWithCachedTimes(t *testing.T) {
	needTracing(t)
	t.Parallel()
	u := newSiteOwner(t)
	u.mountCachingJobs()
	u.startSiteInJobs()

	t.Run("watched", func(t *testing.T) { u.in(t).eachStep(compareWatched) })
	t.Run("left alone", func(t *testing.T) {
		testenv.Soak(t)
		u.in(t).compareWithStrace("", onlyWatcher)
	})
	t.Run("in parts", func(t *testing.T) {
		testenv.Soak(t)
		u.in(t).compareInParts()
	})
}

// compareWatched lists the files of a job until the cached times of the probes have expired, while those of the inputs
// stay. It also downloads all that the job has written, including given files that were overwritten without a read.
func compareWatched(p generatedProject, command string, step tracedStep) {
	job := p.submit("sh -ec '" + command + "; " + pauseInJob + "'")
	list := "consort job files " + job
	p.until(list + " | grep -q paused")
	for start := time.Now(); time.Since(start) < cacheExpiry*3/2; {
		p.ok(list + " >/dev/null")
	}
	p.ok("cd $(mktemp -d ~/snapshots-XXXX); "+list+" | awk 'NR > 1 {print $NF}' | xargs -n 1 "+list+"; grep -r 1 */paused", "1")
	p.resume(job)

	p.do("consort run -q --attach " + job)
	p.compare(job, step, onlyWatcher)
}

// compareInParts runs the first lines of a step before a checkpoint, and the others after it. Both parts read files.
func (u *user) compareInParts() {
	for i := range *readsProjects {
		p := u.generateProject(*readsSeed + i)
		step := p.addStep(stepLanguages[0])
		job := p.submit(fmt.Sprintf(`--duration 9m --checkpoint saved sh -c '
			if [ -e saved ]; then sed 1,%[1]dd step.sh | sh -e; exit; fi
			sed %[1]dq step.sh | sh; echo 1 >saved; echo has paused; sleep 600'`, 2+p.random.IntN(7)))
		p.waitForPause(job)
		p.ok("echo downtime >$(find ~/jobs -path '*" + job + "*/meta/stop')")

		p.do("consort run -q --attach " + job)
		p.ok("consort job logs "+job, "this is the log of part 2")
		p.compare(job, step, onlyWatcher)
	}
}

func TestReadsWithoutAccessTimes(t *testing.T) {
	needTracing(t)
	testenv.Need(t, "pgrep")
	t.Parallel()
	u := newSiteOwner(t)
	u.mountJobs("noatime")
	u.startSiteInJobs()

	for name, check := range map[string]func(*user){
		"in parts": (*user).compareInParts, "watcher killed": losesWatcher, "group signalled": signalsOwnGroup,
	} {
		t.Run(name, func(t *testing.T) { check(u.in(t)) })
	}
}

var notObserved = siteQuality{unobserved: "not observed"}

// losesWatcher kills the watcher before the step, so that a report of what it has seen until then would be wrong.
func losesWatcher(u *user) {
	p := u.generateProject(*readsSeed)
	step := p.addStep(stepLanguages[0])
	job := p.submit("sh -ec '" + pauseInJob + "; sh step.sh'")
	p.waitForPause(job)
	p.ok(`kill -KILL $(pgrep -f "^[^ ]*consort-watcher watch-reads $HOME/.*` + job + `")`)
	p.resume(job)

	p.do("consort run -q --attach " + job)
	p.compare(job, step, notObserved)
}

func signalsOwnGroup(u *user) {
	p := u.generateProject(*readsSeed)
	step := p.addStep(stepLanguages[0])
	job := p.submit(`sh -ec 'for s in HUP USR1 TERM; do trap : $s; kill -s $s 0; done; sh step.sh'`)
	p.do("consort run -q --attach " + job)
	p.compare(job, step, onlyWatcher)
}

func TestReadsIfWatcherCannotStart(t *testing.T) {
	needTracing(t)
	t.Parallel()
	u := newSiteOwner(t)
	u.mountJobs("noatime,noexec")
	u.startSiteInJobs()

	p := u.generateProject(*readsSeed)
	step := p.addStep(stepLanguages[0])
	job := p.submit("sh step.sh")
	p.do("consort run -q --attach " + job)
	p.compare(job, step, notObserved)
}
