package worldtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/policy"
	"consort/shared/setting"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// The steps of a move, in their order.
var (
	agentMovePoints = []string{
		"agent-recall-before-block", "agent-recall-after-block", "agent-recall-before-return", "agent-recall-after-return",
	}
	leaderMovePoints = []string{
		"coordinator-before-move", "coordinator-before-return-commit", "coordinator-after-return-commit",
		"coordinator-after-lease-commit",
	}
)

// TestMoves moves jobs of each kind from one site with Slurm to another, also while programs are killed.
func TestMoves(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 3})
	var running sync.WaitGroup // the cases mostly wait, so they share one place among the parallel tests
	for name, test := range map[string]func(*moveWorld){
		"killed agent":  (*moveWorld).killAgentAtEachStep,
		"killed leader": (*moveWorld).killLeaderAtEachStep,
		"array":         (*moveWorld).moveMembers,
		"packed rows":   (*moveWorld).movePackedRows,
		"personal site": (*moveWorld).leavePersonalSite,
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				testenv.SoakExcept(t, name, "killed agent")
				test(newMoveWorld(t, cluster, ""))
			})
		})
	}
	running.Wait()
}

// TestStartDuringMove is apart from TestMoves, because "make mutants" runs it.
func TestStartDuringMove(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1})
	newMoveWorld(t, cluster, "").startBeforeBlock()
}

// TestMovesWithNewLeader kills the leader of three nodes at one step of a move. The other nodes must finish the move.
func TestMovesWithNewLeader(t *testing.T) {
	testenv.Soak(t)
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1})
	for _, point := range leaderMovePoints {
		t.Run(point, func(t *testing.T) { newMoveWorld(t, cluster, "", clusterConfig(t)).loseLeaderAt(point) })
	}
}

// movesJobs is a part of TestNFS. The agent and the batch job have different views of the file that decides the race.
func (u nfsUser) movesJobs() {
	run := func(name string, test func(*moveWorld)) {
		u.Run(name, func(t *testing.T) {
			test(newMoveWorld(t, u.site.cluster, u.fs.For(t).Folder("moves-"+name, sitetest.Account)))
		})
	}

	run("agent", (*moveWorld).killAgentAtEachStep)
	run("start", (*moveWorld).startBeforeBlock)
	run("leader", (*moveWorld).killLeaderAtEachStep)
	run("array", (*moveWorld).moveMembers)
	run("packed", (*moveWorld).movePackedRows)
}

// killAgentAtEachStep also starts the batch job just after the recall has won the race.
func (w *moveWorld) killAgentAtEachStep() {
	job, batchID := w.beginMove(agentMovePoints[0])
	for _, point := range agentMovePoints[1:] {
		w.busy.start(point)
		w.busy.waitKilledAt(point)
		if point == "agent-recall-after-block" {
			w.startBatchJob(batchID)
			w.awaitGone(batchID)
		}
	}
	w.busy.start("")
	w.wantMoved(job)

	shown, _ := w.cli(0, "job", "get", job.ID)
	w.wantIn(shown, "\nMoves\n")
	w.readProvenance(job)
	provenance := w.mustGet(jobPath(job, "/provn"))
	w.wantIn(provenance, "fed:movedFrom")
	w.wantIn(provenance, `fed:attempts="1"`)
}

// startBeforeBlock starts the batch job after the agent has accepted the recall, and before it blocks the start.
func (w *moveWorld) startBeforeBlock() {
	hold := w.startLog + ".hold"
	writeFile(w, hold, "")
	job, batchID := w.beginMove("agent-recall-before-block")
	w.startBatchJob(batchID)
	w.awaitCodeStart(job)

	w.busy.start("")
	w.waitForPhase(job, uws.Executing)
	if err := os.Remove(hold); err != nil {
		w.Fatal(err)
	}
	w.wantStayed(job)
}

func (w *moveWorld) killLeaderAtEachStep() {
	job := w.run("work")
	w.busy.start("")
	w.awaitQueue(job, "busy")
	w.node.coordinator.stop()
	w.free.start("")

	for _, point := range leaderMovePoints {
		// The site could get its lease between the commit of the return and the kill, and the last point would be past.
		keepsSiteAway := point == "coordinator-after-return-commit"
		if keepsSiteAway {
			w.free.stop()
		}
		launch(w.T, point, w.node.coordinator.cmd.Args...).waitKilledAt(point)
		if keepsSiteAway {
			w.free.start("")
		}
	}
	w.node.startCoordinator(w.T, "")
	w.wantMoved(job)
}

func (w *moveWorld) loseLeaderAt(point string) {
	job := w.run("work")
	w.busy.start("")
	w.awaitQueue(job, "busy")

	w.node.coordinator.stop()
	w.node.startCoordinator(w.T, point)
	for range 2 {
		invitation, _ := w.cli(0, "cluster", "invite", "-q")
		newMoveNode(w.T, clusterConfig(w.T)).startCoordinator(w.T, "", "--join", invitation)
	}
	eventually(w, "three nodes vote", func() error {
		status, err := w.client.Cluster(w.Context())
		if err == nil && slices.ContainsFunc(status.Nodes, func(n userapi.Node) bool { return !n.Voter }) {
			err = fmt.Errorf("the nodes are %+v", status.Nodes)
		}
		return err
	})

	w.busy.stop() // its first poll tells it the new nodes
	w.busy.start("")
	w.free.start("")
	w.node.coordinator.waitKilledAt(point)
	w.awaitCodeStart(job)

	w.node.startCoordinator(w.T, "")
	w.wantMoved(job)
}

// moveMembers has an array of which one member is only for the busy site.
func (w *moveWorld) moveMembers() {
	pinned := w.run("work", setting.SiteField, "busy")
	others := []userapi.Ref{w.run("work"), w.run("work"), w.run("work")}
	w.busy.start("")
	pinnedID := w.awaitQueue(pinned, "busy")
	var batchIDs string
	for _, job := range others {
		batchIDs += " " + w.awaitQueue(job, "busy")
	}
	if !strings.Contains(batchIDs, "_") {
		w.Errorf("the batch ids are%s, want members of an array", batchIDs)
	}

	w.free.start("")
	for _, job := range others {
		w.wantMoved(job)
	}
	w.awaitWhy(pinned, "the site free is free, but the job is only for busy")
	w.awaitWhy(pinned, "in the batch queue of busy for ")
	w.startBatchJob(pinnedID)
	w.wantStayed(pinned)
}

func (w *moveWorld) movePackedRows() {
	w.busy.setPacking(true)
	w.free.setPacking(true)
	w.cli(0, "sweep", "submit", "work", "--name", "rows", "--duration", "10m", "--each", "files=1,2,3,4")
	var jobs []userapi.Ref
	eventually(w, "all rows have jobs", func() error {
		jobs = nil
		for row, err := range w.client.SweepRows(w.Context(), "rows", nil) {
			if err != nil || row.Job == "" {
				return fmt.Errorf("row %+v: %v", row, err)
			}
			jobs = append(jobs, userapi.Ref{Definition: "work", ID: row.Job})
		}
		return nil
	})

	w.busy.start("")
	for _, job := range jobs {
		w.awaitQueue(job, "busy")
	}
	if tickets := w.shell("find %s/busy-work/packs -name '*,*'", w.work); tickets == "" {
		w.Error("no row waits for a runner, want packed rows")
	}

	w.free.start("")
	var names string
	for _, job := range jobs {
		w.wantMoved(job)
		names += w.cluster.Run("squeue", "-h", "--states=all", "--format=%j", "--jobs="+lastAttempt(w.job(job)).BatchID)
	}
	w.wantIn(names, "consort-pack")
}

// leavePersonalSite has a partition that somebody else fills. Of two scripts, the one that names the partition stays.
func (w *moveWorld) leavePersonalSite() {
	node := w.cluster.NodePrefix() + "3"
	w.cluster.Run("scontrol", "create", "PartitionName=own", "Nodes="+node)
	w.cli(0, "site", "personal", "--limit", "1")
	w.free.allow(policy.Rule{Scripts: true, Keys: []string{w.shell("consort key")}})
	w.Cleanup(func() { w.Log(w.shell("cd .consort/*/desk.*; tail agent.log; ./consort-agent personal stop")) })
	w.shell(`echo "$(consort site add --personal desk) --batch slurm --partition own --restart none" >lines
		(eval "$(head -1 lines) cp $(which consort-agent) .")
		bash lines
		mkdir code
		echo 'echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>%s' >code/job.sh`, w.startLog)

	other := w.shell("sbatch --parsable --partition=own --exclusive --wrap 'touch full; sleep 3600'")
	testenv.WaitFor(w, "the other job fills the partition", func() bool {
		_, err := os.Stat(filepath.Join(w.dir, "home", "full"))
		return err == nil
	})
	submit := func(flags string) userapi.Ref {
		id := w.shell("cd code; consort run -q --detach --memory 50MiB --duration 10m %s sh job.sh", flags)
		job := w.job(userapi.Ref{ID: id}).Ref()
		w.awaitQueue(job, "desk.operator")
		return job
	}
	bound := submit("--site desk --partition own")
	movable := submit("")

	w.free.start("")
	w.wantMoved(movable)
	w.awaitWhy(bound, "the site free is free, but the job uses paths, modules or batch options of desk")
	eventually(w, "site status shows the full partition", func() error {
		if out, _ := w.cli(0, "site", "status", "desk"); !strings.Contains(out, "busy: 0 of 4 cores idle in own") {
			return fmt.Errorf("it prints %s", out)
		}
		return nil
	})

	eventually(w, "the agent's status shows the full partition", func() error {
		out := w.shell("cd .consort/*/desk.*; ./consort-agent status --config agent.toml")
		if !strings.Contains(out, "batch queue   busy: 0 of 4") {
			return fmt.Errorf("it prints %s", out)
		}
		return nil
	})

	w.cluster.Run("scancel", other)
	w.wantStayed(bound)
}
