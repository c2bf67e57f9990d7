package worldtest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

// TestReleases lets the programs of each released commit do real work, and replaces them by those of today.
func TestReleases(t *testing.T) {
	t.Parallel()
	for _, release := range testenv.Releases(t) {
		t.Run(release.Version()+" on one node", func(t *testing.T) {
			t.Parallel()
			upgradeOneNode(t, release)
		})
		t.Run(release.Version()+" on three nodes", func(t *testing.T) {
			t.Parallel()
			upgradeThreeNodes(t, release)
		})
	}
}

func upgradeOneNode(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release)
	s := o.fill()
	backup := filepath.Join(o.dir, "consort.backup")
	o.asOperator("cluster", "backup", backup)
	before := o.oldAnswers(s.questions(o))
	o.coordinator.stop()

	t.Log("the new programs restore the backup; the new client uses the saved login")
	o.programs, o.client = o.today, o.today.Consort
	data, kept := filepath.Join(o.dir, "coordinator"), filepath.Join(o.dir, "kept")
	restore := func() {
		o.asOperator("cluster", "restore", backup, "--data", data)
		o.startCoordinator(t, "")
	}
	o.must(os.Rename(data, kept))
	restore()
	o.wantAnswers(before)
	o.coordinator.stop()

	t.Log("the new coordinator opens the data folder; the agents and the client are still old")
	o.must(os.RemoveAll(data))
	o.must(os.Rename(kept, data))
	o.startCoordinator(t, "")
	o.client = o.old.Consort
	o.wantAnswers(before)
	o.continueWithOldPrograms(s)

	t.Log("the new agents open the journals")
	o.client = o.today.Consort
	for _, site := range o.sites {
		site.agent.stop()
		o.startSite(site, o.today)
	}
	o.continueWithNewPrograms(s)
	o.raiseLevel()
	o.wantCounted(s.completed)
	o.wantAnswers(before.about(s.completed, s.chained, s.failed, s.aborted, s.archived))

	if changed := o.differences(before.about(s.draft)); !strings.Contains(strings.Join(changed, ""), "PENDING") {
		t.Errorf("the comparison must find that the draft has run, but it found only %q", changed)
	}

	t.Log("a job runs from the restored backup, with its file and its secret")
	o.coordinator.stop()
	o.must(errors.Join(os.RemoveAll(data), os.RemoveAll(filepath.Join(o.dir, s.draft))))
	restore()
	o.runDraft(s.draft)
}

func (o *observatory) runDraft(job string) {
	o.wantPhase(job, uws.Pending)
	o.asAda("job", "run", job)
	o.wantResult(job, fmt.Sprintf("passed\n%s%x  -\n", note, sha256.Sum256([]byte(password+"\n"))))
}

func (o *observatory) continueWithOldPrograms(s *stored) {
	o.finish(s.running[0])
	o.runDraft(s.draft)
	o.wantResult(o.submitAt("local", "gate", "-f", "note=consort:"+s.completed+"/summary"), "best period")

	if again := o.submitPeriodogram("--key", idempotencyKey); again != s.completed {
		o.Errorf("the idempotency key of job %s made the job %s", s.completed, again)
	}
	reused := o.submitPeriodogram("--reuse")
	if text := o.asAda("prov", "export", reused, "--format", "n"); !strings.Contains(text, s.completed) {
		o.Errorf("REUSE did not find job %s:\n%s", s.completed, text)
	}
}

func (o *observatory) continueWithNewPrograms(s *stored) {
	o.finish(s.running[1])
	o.slurm.Run("scontrol", "resume", o.batchID(s.suspended))
	o.finish(s.suspended)

	o.asAda("job", "run", s.held)
	o.wantResult(s.held, "passed")
	o.asOperator("site", "resume", "meudon")
	o.wantResult(s.queued, "passed")

	o.logIn() // with the stored password
	for _, job := range []string{s.completed, s.chained, s.running[0], s.running[1]} {
		o.asAda("prov", "verify", job)
	}
}

// raiseLevel ends an upgrade. From then on, new jobs name the version of the coordinator.
func (o *observatory) raiseLevel() {
	eventually(o, "the feature level is raised", func() error {
		_, err := o.run(operatorToken, "", "cluster", "upgrade")
		return err
	})
	job := o.submitAt("local", "gate")
	o.wantResult(job, "passed")
	want := fmt.Sprintf(`"Coordinator", fed:softwareVersion=%q`, testenv.Version)
	if text := o.asAda("prov", "export", job, "--format", "n"); !strings.Contains(text, want) {
		o.Errorf("the provenance of a new job lacks %s:\n%s", want, text)
	}
}

// upgradeThreeNodes follows "Restart and upgrade" in docs/operators/upgrade.md, while an old agent runs a job.
func upgradeThreeNodes(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release, clusterConfig(t))
	first := o.standalone
	nodes := []*standalone{first, o.addNode(), o.addNode()}
	o.addUsers()
	o.publish()
	o.addSite("local", "local")
	ended := o.submitPeriodogram("--wait")
	running := o.startGate("local")
	before := o.oldAnswers(o.questionsAbout(ended, running))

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

	o.client = o.today.Consort
	o.raiseLevel()
	o.finish(running)
	o.wantAnswers(before.about(ended))
	o.asOperator("cluster", "verify")
}
