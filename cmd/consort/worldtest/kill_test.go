package worldtest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Failpoints at which the tests kill a program: "name", or "name:3" for the third time that the program gets there.
// "consort dev" has the failpoints of both programs.
//
// The job of the test has one big and 400 small outputs, so its manifest has two parts. It is the second job that is
// created.
var (
	agentPoints = []string{
		"agent-after-journal-before-submit",
		"local-before-start",
		"local-after-start",
		"agent-after-submit-before-record",
		"agent-after-started",
		"agent-after-exit-file",
		"staging-mid-upload",
		"staging-mid-upload:300",
		"agent-before-seal",
		"agent-after-seal",
		"agent-between-manifest-parts",
		"agent-between-manifest-parts:2",
		"agent-before-commit",
		"agent-after-commit-before-cleanup",
	}
	coordinatorPoints = []string{
		"coordinator-after-create:2",
		"coordinator-after-lease-commit",
		"content-mid-upload",
		"content-mid-upload:200",
		"content-after-rename-before-seal",
		"content-after-seal-before-move",
		"content-mid-move:100",
		"coordinator-between-manifest-parts",
		"coordinator-between-manifest-parts:2",
		"coordinator-before-commit",
		"coordinator-after-commit",
		"coordinator-after-commit-before-answer",
	}
)

const (
	killFiles = 400
	killSize  = 3 << 20
)

// TestKillMatrix kills a program at each failpoint and starts it again. No acknowledged change may be lost. The job
// must complete with correct outputs, and its code must be started only once.
func TestKillMatrix(t *testing.T) {
	t.Parallel()
	for _, point := range agentPoints {
		t.Run("agent/"+point, func(t *testing.T) {
			testenv.SoakExcept(t, point, "agent-after-submit-before-record", "agent-before-commit")
			t.Parallel()
			s := newStandalone(t, "", point)
			checkSurvivesKill(s.userIn(t), func() {
				s.agent.waitKilledAt(point)
				s.startAgent(t, "")
			})
		})
	}
	for _, point := range coordinatorPoints {
		t.Run("coordinator/"+point, func(t *testing.T) {
			testenv.SoakExcept(t, point, "content-mid-move:100", "coordinator-after-commit-before-answer")
			t.Parallel()
			s := newStandalone(t, point, "")
			checkSurvivesKill(s.userIn(t), func() {
				s.coordinator.waitKilledAt(point)
				s.startCoordinator(t, "")
			})
		})
	}
	for _, point := range slices.Concat(agentPoints, coordinatorPoints) {
		if name, passage, _ := strings.Cut(point, ":"); passage != "" &&
			slices.Contains(slices.Concat(agentPoints, coordinatorPoints), name) {
			continue // for "consort dev", one test for each failpoint is enough
		}
		t.Run("dev/"+point, func(t *testing.T) {
			testenv.SoakExcept(t, point, "agent-after-started")
			t.Parallel()
			d := newDev(t, point)
			checkSurvivesKill(d.userIn(t), func() {
				d.server.waitKilledAt(point)
				d.launch(t, "")
			})
		})
	}
}

// checkSurvivesKill submits a job while a program is killed and started again. It checks that nothing is lost and
// nothing is done twice.
func checkSurvivesKill(u *user, killAndRestart func()) {
	u.Helper()
	draft := submission("probe", "text", "a draft")
	draft.Draft, draft.Key = true, newKey()
	kept := u.submit(draft)
	work := submission("work", "files", strconv.Itoa(killFiles), "size", strconv.Itoa(killSize), "seconds", "0.2")
	work.Key = newKey()
	type answer struct {
		id  string
		err error
	}
	submitted := make(chan answer, 1)
	go func() { // the answer may come only after the restart
		made, err := u.client.Submit(u.Context(), work)
		submitted <- answer{made.ID, err}
	}()
	killAndRestart()
	var job answer
	select {
	case job = <-submitted:
	case <-time.After(waitLimit):
		u.Fatal("the submission got no answer")
	}
	if job.err != nil {
		u.Fatalf("submit: %v", job.err)
	}
	ref := userapi.Ref{Definition: "work", ID: job.id}
	doc := u.wait(ref, uws.Completed)
	u.checkStartedOnce(ref)
	u.checkWorkOutputs(ref)
	u.waitForNoProcess(ref)
	if again := u.submit(work); again != ref {
		u.Errorf("the same request made %s and %s", ref.ID, again.ID)
	}
	if again := u.submit(draft); again != kept {
		u.Errorf("the draft was %s and is %s", kept.ID, again.ID)
	}
	u.waitForPhase(kept, uws.Pending)
	if now := u.wait(ref, uws.Completed); !now.EndTime.Equal(doc.EndTime) || len(now.Results) != len(doc.Results) {
		u.Errorf("the job has changed after its end: %+v, before %+v", now, doc)
	}
	eventually(u, "the agent has cleaned up", func() error { return u.checkCleanedUp(ref) })
}

// checkWorkOutputs checks the outputs, logs and provenance of a job of the definition "work".
func (u *user) checkWorkOutputs(ref userapi.Ref) {
	u.Helper()
	for _, r := range u.job(ref).Results {
		switch r.ID {
		case "answer":
			if answer := u.readChecked(r.URL, r.SHA256, r.Size); answer != "done\n" {
				u.Errorf("the answer is %q", answer)
			}
		case "big":
			if big := u.readChecked(r.URL, r.SHA256, r.Size); len(big) != killSize || !strings.HasPrefix(big, ref.ID+"\n") {
				u.Errorf("the big file has %d bytes and begins with %.40q", len(big), big)
			}
		case "parts":
			u.checkSmallFiles(u.members(ref, r.ID))
		default:
			u.Errorf("there is a result %q", r.ID)
		}
	}
	if log := u.readLog(ref, "stdout"); log != "working\nfinished\n" {
		u.Errorf("the log is %q", log)
	}
	u.readProvenance(ref)
}

// checkSmallFiles checks that all small files exist, and reads the first and last ones of each part of the manifest.
func (u *user) checkSmallFiles(parts []userapi.Member) {
	u.Helper()
	if len(parts) != killFiles {
		u.Errorf("there are %d small files, want %d", len(parts), killFiles)
		return
	}
	for _, i := range []int{0, siteapi.MaxManifestPart - 2, siteapi.MaxManifestPart - 1, siteapi.MaxManifestPart,
		killFiles - 1} {
		if text := u.readChecked(parts[i].URL, parts[i].SHA256, parts[i].Size); text != fmt.Sprintln(i+1) {
			u.Errorf("small file %s is %q", parts[i].Path, text)
		}
	}
}
