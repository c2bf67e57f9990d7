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
// -soak, it builds only the current release.
func TestReleases(t *testing.T) {
	t.Parallel()
	all := testenv.Releases(t)
	older := all[:len(all)-1]
	current := all[len(all)-1:]

	scenarios := []struct {
		name       string
		slow, soak []testenv.Release // the releases in each tier
		upgrade    func(*testing.T, testenv.Release)
		early      bool // with -soak it waits for minutes, so it must not queue behind all other tests
	}{
		{"one node", current, all, upgradeOneNode, true},
		{"rolling", current, current, upgradeNodeByNode, false},
		{"old cluster", current, all, upgradeClusterBelowFloor, false},
		{"old agent", nil, older, upgradeAgentBelowFloor, false},
		{"values", nil, all[:1], upgradeRoundedValues, false},
		{"study", nil, all[1:], upgradeStudy, false},
		{"opus", current, current, upgradeImportOfLists, false},
		{"scripts", current, all[2:], upgradeScripts, false},
		{"projects", current, all[3:], upgradeProjects, false},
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
		if len(s.slow) == 0 {
			continue
		}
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
	if release == testenv.Releases(t)[0] {
		o.chargeSeriesOnce(before)
	}
	o.upgradeCoordinator(backup, before, before)
	o.finish(s.running[0])

	if o.isBelowFloor() {
		o.upgradeAgentsAndClient()
		o.useStoredJobs(s)
	} else {
		o.useStoredJobs(s)
		o.upgradeAgentsAndClient()
	}

	o.continueOpenJobs(s)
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

	o.Log("the new coordinator opens the data folder; the agents are still old")
	o.must(os.RemoveAll(o.dataFolder()))
	o.must(os.Rename(kept, o.dataFolder()))
	o.startCoordinator(o, "")
	if !o.isBelowFloor() {
		o.client = o.old.Consort
	}
	o.wantAnswers(inFolder)
}

func (o *observatory) upgradeAgentsAndClient() {
	o.Log("the new agents open the journals")
	o.client = o.today.Consort
	for _, site := range o.sites {
		site.agent.stop()
		o.must(keepScriptsOutside(site.dir))
		o.startSite(site, o.today)
	}
}

// keepScriptsOutside is the upgrade step of a site whose users' scripts write to a shared folder, as those of these
// tests do with their log of starts.
func keepScriptsOutside(siteDir string) error {
	path := filepath.Join(siteDir, "policy.toml")
	text, err := os.ReadFile(path)
	if err != nil || strings.Contains(string(text), "sandbox = false") {
		return err
	}
	return os.WriteFile(path, []byte(strings.ReplaceAll(string(text), "scripts = true\n", "scripts = true\nsandbox = false\n")), 0o600)
}

// wantShown waits until a command with a token prints a text, as output or as a message.
func (o *observatory) wantShown(want, token string, args ...string) {
	o.Helper()
	argv := append([]string{"sh", "-c", `exec "$0" "$@" 2>&1`, o.client, "--token", token}, args...)
	eventually(o, fmt.Sprintf("%q prints %q", args, want), func() error {
		got, err := o.execute("", argv...)
		o.must(err)
		if !strings.Contains(got, want) {
			return fmt.Errorf("it prints %s", got)
		}
		return nil
	})
}

// isBelowFloor reports whether only the data of the release are supported, and not its programs.
func (o *observatory) isBelowFloor() bool { return o.release != testenv.CurrentRelease(o) }

// isBeforeThirdRelease reports whether the release has older examples and wider rights.
func (o *observatory) isBeforeThirdRelease() bool {
	return slices.Index(testenv.Releases(o), o.release) < 2
}

// isBeforeFifthRelease reports whether the release lacks the watcher, project records and whole Slurm arrays.
func (o *observatory) isBeforeFifthRelease() bool {
	return slices.Index(testenv.Releases(o), o.release) < 4
}

// wantExamples checks that the site "local" still runs the examples. Its policy allows only those of the release.
func (o *observatory) wantExamples() {
	if o.isBeforeThirdRelease() {
		o.wantShown("(waits for local", operatorToken, "definition", "ls")
	}
	o.submitAt("local", "probe", "--wait")

	job := o.submitPeriodogram("--wait")
	if summary := o.get("/rest/periodogram/" + job + "/results/summary"); !showsSolarCycle(summary) {
		o.Errorf("a new periodogram has the summary %q, want a best period of about 11 years", summary)
	}
}

func (o *observatory) runDraft(job string) {
	o.wantPhase(job, uws.Pending)
	o.asAda("job", "run", job)
	o.wantResult(job, fmt.Sprintf("passed\n%s%x  -\n", note, sha256.Sum256([]byte(password+"\n"))))
}

// useStoredJobs starts new jobs, which need what the release has stored.
func (o *observatory) useStoredJobs(s *stored) {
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

func (o *observatory) continueOpenJobs(s *stored) {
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
