package scripttest

import (
	"os"
	"os/exec"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
)

// writer overwrites its plot twice. A file "go-N" in its directory ends each pause.
const writer = `await() { until [ -e go-$1 ]; do sleep 0.1; done; rm go-$1; }
echo 1 >plot.txt; mkdir -p figs __pycache__; echo b >figs/b; echo up >../above; echo c >__pycache__/c
echo login >~/token; echo t >$TMPDIR/t; ln -s ~/token link; ln -s figs linked; ln -s given inner; mkfifo pipe
pwd >place; await 1
echo 2 >plot.txt; touch second; await 2
echo 3 >plot.txt; rm link linked inner pipe ../above`

// startWriter returns the job, and its directory at the site.
func (u *user) startWriter() (job, place string) {
	job = u.ok("echo private >given; echo the old plot >plot.txt; cat >writer.sh <<'END'\n" + writer + "\nEND\n" +
		submitStep + "writer.sh")
	u.until("consort job files " + job + " place --to - | grep -q /")
	return job, u.ok("consort -q job files " + job + " place --to -")
}

// watchWriter checks that snapshots are current, replace nothing, and do not count as reads by the script.
func (u *user) watchWriter(job, place string, release func(file string)) {
	files := "consort job files " + job
	u.ok("grep -x 1 $(" + files + " ./plot.txt)")
	release(place + "/go-1")
	u.until(files + " | grep -q second")
	u.ok(files+" plot.txt; cat plot.txt snapshots-*/plot{,-2}.txt", "plot-2.txt\nthe old plot\n1\n2\n")

	release(place + "/go-2")
	u.ok("consort job wait " + job)
	u.wantAccess(job, map[string]string{"writer.sh": "read"})
}

func TestFilesOfRunningJob(t *testing.T) {
	f := newFederation(t)
	u := f.alice
	f.allow("--scripts --key " + u.ok("consort -q key"))
	job, place := u.startWriter()
	files := "consort job files " + job

	u.ok(files + " | awk 'NR > 1 {print $NF}' | sort | xargs | grep -x '../above figs/b place plot.txt'")
	u.ok(files+" figs/", "figs/b", "!plot.txt")
	u.ok(files+" ../above --to -", "up")
	for _, hidden := range []string{"given", "link", "linked/b", "inner", "pipe", "../../../../../../../../../home/token", place + "/given"} {
		u.want(1, files+" "+hidden, "has not written")
	}
	u.ok(files+" figs/b --to new/", "new/b")
	u.want(1, files+" plot.txt --to given", "never overwrites")
	u.until("consort job get " + job + " | grep -q 'now, peak'")

	for _, route := range []string{"/use", "/files", "/files/content?path=place"} {
		got := f.Do(coordtest.Request{Method: "GET", Path: "/api/v1/jobs/" + job + route, Token: coordtest.Bob})
		if got.Status != 404 {
			t.Errorf("another user gets the status %d for %s, want 404", got.Status, route)
		}
	}

	u.ok("truncate -s 1025M " + place + "/large")
	u.until(files + " | grep -q large")
	u.want(1, files+" large", "the limit for a snapshot is 1 GiB")
	u.ok("rm " + place + "/large")

	u.watchWriter(job, place, func(file string) { u.ok("touch " + file) })
	u.want(1, files, "has ended", "job results get")
	u.ok("consort run --dry-run writer.sh", "snapshots of a running job")
}

func TestSiteHidesRunningFiles(t *testing.T) {
	t.Parallel()
	u := newSiteOwner(t)
	u.enrolOwnSite("--batch local")
	u.ok("sed -i '1i hide_running_files = true' ~/site/agent.toml")
	u.startOwnSite(runOwnAgent)

	job := u.ok(submitStep + "sh -c 'echo a >a; sleep 600'")
	u.until("consort job get " + job + " | grep -q 'now, peak'")
	u.want(1, "consort job files "+job, "turned off")
	u.want(1, "consort job files "+job+" a", "turned off")
	u.ok("consort job abort " + job)
	u.until("consort job get " + job + " | grep -q cancelled")
}

// TestWatchLongFit has the user and the site at different followers, so that all questions and bytes are passed on.
func TestWatchLongFit(t *testing.T) {
	testenv.Soak(t)
	node := testenv.Need(t, "node", "chromium-headless-shell")[0]
	if exec.Command("/usr/bin/python3", "-c", "import emcee, h5py, matplotlib").Run() != nil {
		testenv.Skip(t, "needs python3-emcee, python3-h5py and python3-matplotlib")
	}
	if _, err := os.Stat(testenv.RepositoryPath("scripts/browser/node_modules")); err != nil {
		testenv.Skip(t, "needs Playwright: run npm ci in scripts/browser")
	}
	t.Parallel()
	nodes := coordtest.NewCluster(t, 3)
	c := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1})
	u := newUser(t, "SLURM_CONF="+c.ConfFile, "CONSORT_SERVER="+nodes[1].URL, "CONSORT_TOKEN="+coordtest.Operator)
	u.enrolOwnSite("--batch slurm --work ~/jobs")
	u.startOwnSite(runOwnAgent)
	u.env = append(u.env, "CONSORT_SERVER="+nodes[2].URL, `CONSORT_TOKENS={"operator":"`+coordtest.Operator+`"}`)

	scripts := testenv.RepositoryPath("cmd/consort/scripttest/testdata/emcee")
	job := u.ok("cp " + scripts + "/fit.py .; consort -q run --detach --memory 400MiB --duration 100s " +
		"--checkpoint chain.h5 --env ENOUGH=$HOME/enough fit.py")
	u.ok("CONSORT_JOB=" + job + " " + node + " --test-reporter=spec " + testenv.RepositoryPath("scripts/browser/watch.mjs"))

	u.ok("touch ~/enough; consort run --attach " + job + " >/dev/null; test -s figs/trace.png")
	u.ok("consort job get "+job, "COMPLETED", "stopped")
	u.ok("for ((n = 1; ; n++)); do consort job logs --attempt $n " + job + " || break; done | /usr/bin/python3 " + scripts + "/check.py")
}
