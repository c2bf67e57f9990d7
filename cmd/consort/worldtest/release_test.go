package worldtest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

// TestReleases lets the programs of each released commit do real work, and replaces them by those of today. Without
// -soak, it builds only the oldest and the newest release.
func TestReleases(t *testing.T) {
	t.Parallel()
	all := testenv.Releases(t)
	oldest := all[0]
	newest := all[len(all)-1]

	scenarios := []struct {
		name       string
		slow, soak []testenv.Release // the releases in each tier
		upgrade    func(*testing.T, testenv.Release)
		early      bool // with -soak it waits for minutes, so it must not queue behind all other tests
	}{
		{"one node", []testenv.Release{oldest, newest}, all, upgradeOneNode, true},
		{"three nodes", []testenv.Release{newest}, all, upgradeThreeNodes, false},
		{"study", nil, all[1:], upgradeStudy, false},
		{"scripts", []testenv.Release{newest}, all[2:], upgradeScripts, false},
		{"projects", []testenv.Release{newest}, all[3:], upgradeProjects, false},
	}

	if testenv.SoakTier() {
		for _, s := range scenarios {
			t.Run(s.name, func(t *testing.T) {
				if !s.early {
					t.Parallel()
				}
				upgradeEach(t, s.soak, s.upgrade)
			})
		}
		return
	}

	// These few upgrades mostly wait, so they share one of the places of -parallel.
	var running sync.WaitGroup
	for _, s := range scenarios {
		running.Go(func() {
			t.Run(s.name, func(t *testing.T) { upgradeEach(t, s.slow, s.upgrade) })
		})
	}
	running.Wait()
}

// upgradeEach upgrades from all given releases at the same time.
func upgradeEach(t *testing.T, releases []testenv.Release, upgrade func(*testing.T, testenv.Release)) {
	var running sync.WaitGroup
	for _, release := range releases {
		running.Go(func() {
			t.Run(release.Version(), func(t *testing.T) { upgrade(t, release) })
		})
	}
	running.Wait()
}

func upgradeOneNode(t *testing.T, release testenv.Release) {
	o := newObservatory(t, release)
	s := o.fill()
	backup := filepath.Join(o.dir, "consort.backup")
	o.asOperator("cluster", "backup", backup)
	before := o.oldAnswers(s.questions(o))
	o.upgradeCoordinator(backup, before, before)
	o.continueWithOldPrograms(s)

	o.upgradeAgentsAndClient()
	o.continueWithNewPrograms(s)
	o.raiseLevel()
	o.wantExamples()
	o.wantCounted(s.completed)
	o.wantAnswers(before.about(s.completed, s.chained, s.failed, s.aborted, s.expiring))

	if changed := o.differences(before.about(s.draft)); !strings.Contains(strings.Join(changed, ""), "PENDING") {
		t.Errorf("the comparison must find that the draft has run, but it found only %q", changed)
	}

	t.Log("a job runs from the restored backup, with its file and its secret")
	o.coordinator.stop()
	o.must(errors.Join(os.RemoveAll(o.dataFolder()), os.RemoveAll(filepath.Join(o.dir, s.draft))))
	o.restore(backup)
	o.runDraft(s.draft)
}

func (o *observatory) dataFolder() string { return filepath.Join(o.dir, "coordinator") }

func (o *observatory) restore(backup string) {
	o.asOperator("cluster", "restore", backup, "--data", o.dataFolder())
	o.startCoordinator(o, "")
}

// upgradeCoordinator checks today's coordinator with a backup of the release, and then with its data folder.
func (o *observatory) upgradeCoordinator(backup string, inBackup, inFolder answers) {
	o.Log("the new programs restore the backup; the new client uses the saved login")
	o.coordinator.stop()
	o.programs, o.client = o.today, o.today.Consort
	kept := filepath.Join(o.dir, "kept")
	o.must(os.Rename(o.dataFolder(), kept))
	o.restore(backup)
	o.wantAnswers(inBackup)
	o.coordinator.stop()

	o.Log("the new coordinator opens the data folder; the agents and the client are still old")
	o.must(os.RemoveAll(o.dataFolder()))
	o.must(os.Rename(kept, o.dataFolder()))
	o.startCoordinator(o, "")
	o.client = o.old.Consort
	o.wantAnswers(inFolder)
}

func (o *observatory) upgradeAgentsAndClient() {
	o.Log("the new agents open the journals")
	o.client = o.today.Consort
	for _, site := range o.sites {
		site.agent.stop()
		o.startSite(site, o.today)
	}
}

// wantOutput waits until a command of the operator prints a text, as output or as a message.
func (o *observatory) wantOutput(want string, args ...string) {
	o.Helper()
	argv := append([]string{"sh", "-c", `exec "$0" "$@" 2>&1`, o.client, "--token", operatorToken}, args...)
	eventually(o, fmt.Sprintf("%q prints %q", args, want), func() error {
		got, err := o.execute("", argv...)
		o.must(err)
		if !strings.Contains(got, want) {
			return fmt.Errorf("it prints %s", got)
		}
		return nil
	})
}

// isBeforeThirdRelease reports whether the release has older examples, agents with silent faults, and wider rights.
func (o *observatory) isBeforeThirdRelease() bool {
	return slices.Index(testenv.Releases(o), o.release) < 2
}

// isBeforeFourthRelease reports whether the release cannot limit the trust in a crate to some sites.
func (o *observatory) isBeforeFourthRelease() bool {
	return slices.Index(testenv.Releases(o), o.release) < 3
}

// wantExamples checks that the site "local" still runs the examples. Its policy allows only those of the release.
func (o *observatory) wantExamples() {
	if o.isBeforeThirdRelease() {
		o.wantOutput("(waits for local", "definition", "ls")
	}
	o.submitAt("local", "probe", "--wait")
	o.submitPeriodogram("--wait")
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
	o.wantExamples()
	if o.isBeforeThirdRelease() {
		o.wantOutput("site local has an old agent, version "+release.Version(), "cluster", "attention")
		o.wantOutput("web.public_codes is not set", "cluster", "attention")
	}
	o.finish(running)
	o.wantAnswers(before.about(ended))
	o.asOperator("cluster", "verify")
}
