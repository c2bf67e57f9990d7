package state

import (
	"fmt"
	"testing"

	"consort/coordinator/command"
)

// stopWith stops the attempt of job 1 after 10 seconds, with a checkpoint of one file unless content is empty.
func (w *testStore) stopWith(epoch uint64, content string) {
	w.t.Helper()
	w.stopBecause(epoch, content, "", "")
}

func (w *testStore) stopBecause(epoch uint64, content, code, message string) {
	w.t.Helper()
	id, site := jobID(1), w.head(jobID(1)).Site
	stop := &command.FailAttempt{Job: id, Epoch: epoch, Site: site, Stop: new(command.Stop), Code: code, Message: message,
		Facts: &command.Facts{Usage: &command.Usage{WallSeconds: 10}}}
	if content != "" {
		files := []*command.File{{Output: ".checkpoint", Path: "state", Sha256: sha(content), Size: 1000}}
		stop.Stop.Checkpoint = &command.Checkpoint{Epoch: epoch, Sha256: sha(content), Size: 1000, Files: 1}
		stop.Stop.Manifest = &command.Manifest{Parts: 1, Hash: command.ManifestHash([][]byte{command.PartHash(files)})}
		w.expect(command.Result_INCOMPLETE, stop)
		w.ok(&command.StageManifest{Job: id, Epoch: epoch, Site: site, Files: files})
	}
	w.ok(stop)
	w.ok(stop) // repeated
	w.purgeAll(1000)
}

// TestCheckpointIsKept: only the newest checkpoint has references, and only until the job ends.
func TestCheckpointIsKept(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	wantKept := func(when, want string) {
		t.Helper()
		w.view(func(v *View) error {
			for _, content := range []string{"first", "second"} {
				if c, err := v.Content(sha(content)); (err == nil && c.Refs > 0) != (content == want) {
					t.Errorf("%s: the file %s is %v, want references only to %q", when, content, c, want)
				}
			}
			return nil
		})
	}

	w.stopWith(w.running(1), "first")
	w.stopWith(w.lease(1), "")
	wantKept("after a part that has not saved", "first")
	w.stopWith(w.lease(1), "second")
	wantKept("after a new checkpoint", "second")

	for _, content := range []string{"second", "", "second"} {
		w.phase(jobID(1), "QUEUED")
		w.stopWith(w.lease(1), content)
	}
	wantKept("when the job is held", "second")
	if j := w.phase(jobID(1), "HELD"); j.Checkpoint.GetEpoch() != 3 || j.StoppedPartsMs != 60_000 ||
		StoredBytes(j) != j.InputBytes+1000 {
		t.Errorf("the job is %v, want the checkpoint of attempt 3 in its bytes, and 60 s", j)
	}

	w.ok(&command.AbortJob{Id: jobID(1)})
	w.purgeAll(1000)
	wantKept("after an abort", "")
}

// TestCheckpointHasOnlyCheckedParts: the coordinator checks the files before it proposes the stop. A part that is
// staged between the two could name any hash, and the next attempt could download that file.
func TestCheckpointHasOnlyCheckedParts(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	epoch := w.running(1)
	id, site := jobID(1), w.head(jobID(1)).Site
	own := []*command.File{{Output: ".checkpoint", Path: "state", Sha256: sha("own"), Size: 3}}
	late := []*command.File{{Output: ".checkpoint", Path: "late", Sha256: sha("foreign"), Size: 7, Stayed: true}}
	w.ok(&command.StageManifest{Job: id, Epoch: epoch, Site: site, Files: own})
	w.ok(&command.StageManifest{Job: id, Epoch: epoch, Site: site, Part: 1, Files: late})
	w.expect(command.Result_INCOMPLETE, &command.FailAttempt{Job: id, Epoch: epoch, Site: site, Stop: &command.Stop{
		Checkpoint: &command.Checkpoint{Epoch: epoch, Sha256: sha("own"), Size: 3, Files: 1},
		Manifest:   &command.Manifest{Parts: 1, Hash: command.ManifestHash([][]byte{command.PartHash(own)})},
	}})
}

// Each part of a script has the whole run limit, so the limit of its owner must end the parts.
func TestPartsOfAScriptShareTheLimitOfTheOwner(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelNextRelease})
	w.ok(&command.SaveGroup{Name: GroupUsers, MaxRunSeconds: new(int64(25))})
	c := createJob(1)
	c.RunLimitSeconds = 10
	w.ok(c)

	for part, want := range []string{"QUEUED", "ABORTED"} {
		epoch, sum := w.lease(1), sha(fmt.Sprint(part))
		w.ok(&command.ReportAttempt{Job: c.Id, Epoch: epoch, Site: "obs", State: AttemptRunning})
		files := []*command.File{{Output: ".checkpoint", Path: "state", Sha256: sum, Size: 1}}
		manifest := &command.Manifest{Parts: 1, Hash: command.ManifestHash([][]byte{command.PartHash(files)})}
		saved := &command.Checkpoint{Epoch: epoch, Sha256: sum, Size: 1, Files: 1, Site: "obs", Results: manifest}
		w.ok(&command.StageManifest{Job: c.Id, Epoch: epoch, Site: "obs", Files: files})
		w.ok(&command.FailAttempt{
			Job: c.Id, Epoch: epoch, Site: "obs", Stop: &command.Stop{Checkpoint: saved, Manifest: manifest},
			Facts: &command.Facts{Usage: &command.Usage{WallSeconds: 10}},
		})
		if j := w.head(c.Id); j.Phase != want {
			t.Fatalf("after part %d of 10 s, with 25 s for the owner: the job is %s (%s), want %s", part+1, j.Phase, j.Reason, want)
		}
	}
}
