package worldtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestHistory runs studies with uploads, sweeps, chains, checkpoints and results that stay, on three coordinators and
// two real agents. Each study meets a fault, and the last one a restore. All sums and all records must be right.
func TestHistory(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t)
	w.addAgent("north", 0)
	w.addAgent("south", 1)
	w.awaitSite("north")
	w.awaitSite("south")
	faults := []func(site string){w.killLeader, w.freezeLeader, w.killAgent, w.cutLine, w.loseState}
	random, studies := rand.New(rand.NewPCG(*seed, 3)), 1
	if testenv.SoakTier() {
		studies = 6 * len(faults)
	}

	for n, fault := range random.Perm(studies) {
		site, after := []string{"north", "south"}[random.IntN(2)], random.IntN(2*studyRows)
		t.Logf("study %d: fault %d at %s, after %d jobs", n, fault%len(faults), site, after)
		after += len(w.allJobs("COMPLETED"))
		last := w.submitStudy(n)
		eventually(t, "the study advances", func() error {
			if len(w.allJobs("COMPLETED")) < after {
				return fmt.Errorf("these jobs wait: %+v", w.allJobs("QUEUED", "EXECUTING", "HELD", "ERROR"))
			}
			return nil
		})
		faults[fault%len(faults)](site)
		w.wantSum(last, studySum)
	}
	w.restoreDuringStudy(studies)

	for _, j := range w.allJobs() {
		w.verify(j.ID)
	}
	for name, p := range w.agents {
		if p.hasEnded() {
			t.Errorf("the agent of %s has ended: %v", name, p.err)
		}
	}
}

const studyRows, studySum = 4, (1 + 2 + 3 + 4) + 4*(1000+100)

// submitStudy returns the job that gathers a chain of two sweeps. The results change their site at each step.
func (w *clusterWorld) submitStudy(n int) string {
	writeFile(w, filepath.Join(w.dir, "upload"), "1000\n"+strings.Repeat(fmt.Sprint(n%10), 6<<20))
	w.cli("sweep submit add --name first%d --each n=1,2,3,4 -f data=@upload --site north", n)
	w.cli("sweep submit add --name second%d --each data=sweep:first%d/kept -p n=100 --site south", n, n)
	return w.cli("job submit add -f data=sweep:second%d/kept --site north", n)
}

func (w *clusterWorld) allJobs(phases ...string) []userapi.Summary {
	list, err := w.client.Jobs(w.Context(), userapi.JobQuery{Limit: 500, Phases: phases})
	if err != nil {
		w.Fatal(err)
	}
	return list.Jobs
}

// freezeLeader leaves the last poll of an agent in the socket of a stopped node, if the agent uses that node.
func (w *clusterWorld) freezeLeader(site string) {
	frozen := w.leader()
	leader := w.nodes[frozen].cmd.Process
	err := leader.Signal(syscall.SIGSTOP)
	err = errors.Join(err, w.agents[site].cmd.Process.Signal(os.Interrupt))
	w.agents[site].wait() // longer than a usual stop, because it waits for the frozen node
	w.startAgent(site)
	other := *w.world
	other.url = w.nodes[(frozen+1)%len(w.nodes)].farURL
	u := other.userIn(w.T)
	u.wait(u.run("add", "RUNSITE", site), uws.Completed)
	if err := errors.Join(err, leader.Signal(syscall.SIGCONT)); err != nil {
		w.Fatal(err)
	}
}

// awaitSite returns when a site works, and so knows the addresses of all nodes.
func (w *clusterWorld) awaitSite(site string) { w.wantSum(w.run("add", "RUNSITE", site).ID, 0) }

func (w *clusterWorld) killLeader(string) {
	leader := w.leader()
	w.nodes[leader].kill()
	w.startNode(leader)
}

func (w *clusterWorld) killAgent(site string) {
	w.agents[site].kill()
	w.startAgent(site)
}

func (w *clusterWorld) cutLine(string) {
	w.line.Cut()
	w.line.Restore()
}

func (w *clusterWorld) loseState(site string) {
	w.agents[site].kill()
	eventually(w, "the state is removed", func() error { return os.RemoveAll(filepath.Join(w.dir, site, "state")) })
	w.startAgent(site)
}

// restoreDuringStudy goes back to a backup in which jobs run that their site has since finished and removed.
func (w *clusterWorld) restoreDuringStudy(n int) {
	writeFile(w, w.startLog+".hold", "")
	last := w.submitStudy(n)
	testenv.WaitFor(w, "the first rows run", func() bool { return len(w.allJobs("EXECUTING")) == studyRows })
	w.cli("cluster backup backup.tar")
	err := os.Remove(w.startLog + ".hold")
	w.wantSum(last, studySum)

	for _, node := range w.nodes {
		node.kill()
		err = errors.Join(err, os.RemoveAll(node.data))
	}
	if err != nil {
		w.Fatal(err)
	}
	w.cli("cluster restore backup.tar --data node0")
	w.formCluster()
	w.wantSum(last, studySum)
}

// TestManyAgents: all sites send a checkpoint and a result at the same time. Idle, they write nothing to the log.
func TestManyAgents(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	w, jobs := newClusterWorld(t), make([]userapi.Ref, 100)
	writeFile(w, w.startLog+".hold", "")
	for i := range jobs {
		w.addAgent(fmt.Sprint("site", i), i%len(w.nodes))
		jobs[i] = w.run("add", "n", "1", "RUNSITE", fmt.Sprint("site", i))
	}
	if err := os.Remove(w.startLog + ".hold"); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	for _, job := range jobs {
		w.wantSum(job.ID, 1)
		w.verify(job.ID)
	}
	t.Logf("%d sites: %v, at most %d MiB at the leader", len(jobs), time.Since(begun).Round(time.Second),
		peakMemory(t, w.nodes[w.leader()].cmd.Process.Pid)>>20)
	w.wantQuietLog()
}

// wantQuietLog waits for a time without a new entry in which each site has polled.
func (w *clusterWorld) wantQuietLog() {
	var applied uint64
	var since time.Time
	eventuallyWithin(w, 3*waitLimit, "the log is quiet", func() error {
		status, err := w.client.Cluster(w.Context())
		if err != nil {
			return err
		}
		if now := status.Nodes[0].Applied; now != applied {
			applied, since = now, time.Now()
		}
		if time.Since(since) <= siteapi.MaxPollWait+time.Second {
			return fmt.Errorf("entry %d was written at %v", applied, since)
		}
		return nil
	})
}
