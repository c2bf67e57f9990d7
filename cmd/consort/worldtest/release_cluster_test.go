package worldtest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/coordtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// upgradeNodeByNode follows the rolling upgrade of docs/operators/upgrade.md, in the middle of a job and of a sweep.
func upgradeNodeByNode(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release, clusterConfig(t))
	first := o.standalone
	nodes := []*standalone{first, o.addNode(), o.addNode()}
	o.addUsers()
	o.publish()
	o.addSite("local", "local")
	ended := o.submitPeriodogram("--wait")
	running := o.startGate("local")
	rows := o.beginGates()
	before := o.oldAnswers(o.questionsAbout(ended, running, rows["done"]))
	o.useNewClientTooEarly()

	install := func(node *standalone, programs testenv.Programs) {
		node.coordinator.stop()
		node.programs = programs
		node.startCoordinator(t, "")
		o.lead(node)
		for _, asked := range nodes {
			o.server = asked.url
			o.wantResult(o.submitAt("local", "gate"), "passed")
		}
		o.server = first.url
		if first.programs == o.today { // answers contain the address of the node, so only this one can be compared
			o.wantAnswers(before)
		}
		o.asOperator("cluster", "verify")
	}
	install(nodes[0], o.today)
	install(nodes[1], o.today)
	install(nodes[0], o.old) // the old program reads what a new leader has written
	install(nodes[0], o.today)
	install(nodes[2], o.today)

	o.raiseLevel()
	o.finish(running)
	o.upgradeAgentsAndClient()
	o.finishGates(rows)
	o.wantExamples()
	o.wantAnswers(before.about(ended, rows["done"]))
	o.asOperator("cluster", "verify")
}

// beginGates leaves a sweep with a completed, a running and a waiting row. It returns the jobs of the first two.
func (o *observatory) beginGates() map[string]string {
	writeFile(o, filepath.Join(o.dir, "gates.csv"), "row,closed\ndone,false\nrunning,true\nwaiting,false\n")
	o.asAda("sweep", "submit", "gate", "--name", "gates", "--rows", "gates.csv", "--parallel", "1")
	return map[string]string{
		"done":    o.wantRow("gates", "done", uws.Completed),
		"running": o.wantRow("gates", "running", uws.Executing),
	}
}

func (o *observatory) finishGates(begun map[string]string) {
	for _, row := range o.rowsOf("gates") {
		if row.Name == "waiting" && row.Phase == string(uws.Completed) {
			o.Errorf("the last row has completed, want it to wait for the running one: %+v", row)
		}
	}

	o.finish(begun["running"])
	o.asAda("sweep", "wait", "gates")
	o.finish(o.wantRow("gates", "waiting", uws.Completed))
	o.wantKeptRows("gates", begun)
}

// useNewClientTooEarly uses today's client with the release's servers. Only the commands for the upgrade work.
func (o *observatory) useNewClientTooEarly() {
	o.client = o.today.Consort
	defer func() { o.client = o.old.Consort }()

	jobs := o.get("/rest/gate")
	_, err := o.run(o.adaToken, "", "job", "submit", "gate")
	if err == nil || !strings.Contains(err.Error(), "install") {
		o.Errorf("a submit to an older server gave the error %v, want the command that installs that server's client", err)
	}
	if got := o.get("/rest/gate"); got != jobs {
		o.Errorf("after the refused submit the jobs are %s, want %s", got, jobs)
	}

	if status := o.clusterStatus(o.standalone); len(status.Nodes) != 3 {
		o.Errorf("the status is %+v, want three nodes", status)
	}
	o.asOperator("cluster", "backup", "before.backup")
	o.asOperator("cluster", "check-backup", "before.backup")
}

// clusterStatus waits until a node gives the status of its cluster.
func (o *observatory) clusterStatus(node *standalone) (status userapi.Cluster) {
	o.Helper()
	eventually(o, "the node gives the status of the cluster", func() error {
		text, err := o.run(operatorToken, "", "cluster", "status", "-o", "json", "--server", node.url)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(text), &status)
	})
	return status
}

// upgradeClusterBelowFloor upgrades three nodes that cannot serve together with today's program. One of them has missed
// all work, so today's program applies the log that the release has written. Another one dies before its upgrade.
func upgradeClusterBelowFloor(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release, clusterConfig(t))
	if !o.isBelowFloor() {
		o.beginBelowFloor()
	}
	first := o.standalone
	dead := o.addNode()
	behind := o.addNode()
	o.lead(first)
	firstID := o.clusterStatus(first).SeenBy
	deadID := o.clusterStatus(dead).SeenBy
	behindID := o.clusterStatus(behind).SeenBy

	behind.coordinator.kill()
	o.addUsers()
	o.publish()
	o.addSite("local", "local")
	o.addSite("meudon", "local")
	s := &stored{}
	o.addEndedJobs(s)
	running := o.startGate("local")
	before := o.oldAnswers(o.questionsAbout(s.completed, s.reused, s.chained, s.many, s.failed, s.aborted))

	o.client = o.today.Consort
	behind.programs = o.today
	behind.launchCoordinator(t, "")
	o.wantWaitingFor(behind, firstID, deadID)
	o.waitCaughtUp(first)
	if strings.Contains(behind.coordinator.log.String(), "Installed remote snapshot") { // a message of hashicorp/raft
		t.Error("the node that was off has got a snapshot, want it to apply the log")
	}

	t.Log("the waiting node gives the leadership back, so jobs still start")
	eventually(t, "the waiting node has been the leader", func() error {
		_, err := o.run(operatorToken, "", "cluster", "transfer", behindID)
		if strings.Contains(behind.coordinator.log.String(), "entering leader state") { // a message of hashicorp/raft
			return nil
		}
		return fmt.Errorf("it has not led; transfer: %v", err)
	})
	o.client = o.old.Consort
	o.wantResult(o.submitAt("local", "gate"), "passed")
	o.client = o.today.Consort

	dead.coordinator.kill()
	first.coordinator.stop()
	first.programs = o.today
	first.launchCoordinator(t, "")
	o.wantWaitingFor(first, deadID)
	if level := o.clusterStatus(first).Level; level >= command.LevelFloor {
		t.Errorf("the cluster has the level %d, want that of the release while a node has its program", level)
	}

	o.asOperator("cluster", "remove", deadID)
	first.coordinator.waitReady()
	behind.coordinator.waitReady()
	if status := o.clusterStatus(behind); status.Level != command.KnownLevel || len(status.Nodes) != 2 {
		t.Errorf("the status is %+v, want two nodes at the level %d", status, command.KnownLevel)
	}
	o.asOperator("cluster", "verify")
	o.wantAnswers(before)

	o.finish(running)
	o.upgradeAgentsAndClient()
	o.wantExamples()
	o.wantCounted(s.completed)
	o.asOperator("cluster", "verify")
}

// beginBelowFloor gives the current release the level that it has on the day after its own upgrade.
func (o *observatory) beginBelowFloor() {
	backup := filepath.Join(o.dir, "empty.backup")
	writeFile(o, backup, string(coordtest.BackupAtLevel(o, &command.FeatureLevel{Level: command.LevelFloor - 1})))
	o.coordinator.stop()
	o.must(os.RemoveAll(o.dataFolder()))
	o.restore(backup)
}

// wantWaitingFor waits until a node refuses /readyz and a user's request, and names one of some nodes as the reason.
func (o *observatory) wantWaitingFor(node *standalone, ids ...string) {
	o.Helper()
	for _, path := range []string{"/readyz", "/api/v1/jobs"} {
		eventually(o, fmt.Sprintf("%s gives 503, and names one of the nodes %q", path, ids), func() error {
			request, err := http.NewRequestWithContext(o.Context(), http.MethodGet, node.url+path, nil)
			o.must(err)
			request.Header.Set("Authorization", "Bearer "+o.adaToken)
			response, err := o.world.http.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			o.must(err)

			isNamed := func(id string) bool { return strings.Contains(string(body), id) }
			if response.StatusCode != http.StatusServiceUnavailable || !slices.ContainsFunc(ids, isNamed) {
				return fmt.Errorf("it gives %d %s", response.StatusCode, body)
			}
			return nil
		})
	}
}

// waitCaughtUp waits until all nodes have applied what one of them has applied now.
func (o *observatory) waitCaughtUp(node *standalone) {
	o.Helper()
	var applied uint64
	for _, n := range o.clusterStatus(node).Nodes {
		applied = max(applied, n.Applied)
	}

	eventually(o, fmt.Sprintf("all nodes have applied entry %d", applied), func() error {
		for _, n := range o.clusterStatus(node).Nodes {
			if n.Applied < applied {
				return fmt.Errorf("node %s is at entry %d", n.ID, n.Applied)
			}
		}
		return nil
	})
}
