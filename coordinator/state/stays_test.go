package state

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// stayed completes a job whose result answer stays at the site.
func (w *testStore) stayed(n int) *command.File {
	epoch := w.running(n)
	f := &command.File{Output: "answer", Path: "answer.txt", Sha256: sha("cube"), Size: 4000, Stayed: true}
	w.ok(&command.StageManifest{Job: jobID(n), Epoch: epoch, Site: "obs", Files: []*command.File{f}})
	w.ok(&command.Commit{Job: jobID(n), Epoch: epoch, Site: "obs", Manifest: &command.Manifest{
		Parts: 1, Hash: command.ManifestHash([][]byte{command.PartHash([]*command.File{f})}),
		Outputs: []*command.Output{{Id: "answer", Sha256: f.Sha256, Size: f.Size, Stay: &command.Stay{KeepSeconds: 60}}},
	}})
	return f
}

func (w *testStore) isUsedFile(sha string) (used bool) {
	w.view(func(v *View) error {
		return v.EachUsedFile("", func(s string, _ int64) bool { used = used || s == sha; return true })
	})
	return used
}

func (w *testStore) jobsWithStays() (jobs []string) {
	w.view(func(v *View) (err error) { jobs, err = v.JobsWithStays("obs", 10); return err })
	return jobs
}

func TestChangesOfStay(t *testing.T) {
	w, n := newTestStore(t).setUp(), 0
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	rapid.Check(t, func(t *rapid.T) {
		n++
		f := w.stayed(n)
		var wanted, sent, lost, removed bool
		for _, change := range rapid.SliceOfN(rapid.Int32Range(0, 5), 1, 6).Draw(t, "changes") {
			c := &command.ChangeStay{Job: jobID(n), Output: "answer", Change: command.ChangeStay_Change(change)}
			w.ok(c)
			w.ok(c)
			if isOpen := !sent && !removed; c.Change == command.ChangeStay_REMOVE {
				removed, wanted = true, false
			} else if isOpen {
				sent = c.Change == command.ChangeStay_SEND
				lost = c.Change == command.ChangeStay_LOSE || lost && !sent && c.Change != command.ChangeStay_FIND
				wanted = (wanted || c.Change == command.ChangeStay_WANT) && !lost && !sent
			}

			var s Staying
			w.view(func(v *View) (err error) { s, err = v.Staying(jobID(n), "answer"); return err })
			counted := w.head(jobID(n)).ResultBytes == f.Size
			if s.Wanted != wanted || s.Sent != sent || s.Lost != lost || s.Removed != removed || counted != sent {
				t.Fatalf("after %v: %v, counted %v; want wanted %v, sent %v, lost %v, removed %v",
					c.Change, s.Stay, counted, wanted, sent, lost, removed)
			}
		}
		if isListed := slices.Contains(w.jobsWithStays(), jobID(n)); isListed == removed {
			t.Fatalf("listed for its site: %v, removed: %v", isListed, removed)
		}
		w.ok(&command.DeleteJobs{Ids: []string{jobID(n)}})
		w.purgeAll(1000)
		if left := w.jobsWithStays(); len(left) > 0 {
			t.Fatalf("after the purge, the site has results of %q", left)
		}
	})
}

func TestFileAtSiteIsUsedOnlyAfterItsArrival(t *testing.T) {
	for name, arrival := range map[string]func(*testStore, *command.File){
		"from the site": func(w *testStore, f *command.File) {
			w.ok(&command.ChangeStay{Job: jobID(1), Output: "answer", Change: command.ChangeStay_ARRIVE, Files: []*command.File{f}})
		},
		"as an upload": func(w *testStore, f *command.File) {
			c := createJob(2)
			c.Inputs = []*command.Input{{Name: "data", Sha256: f.Sha256, Size: f.Size, Upload: "u1"}}
			w.ok(c)
		},
	} {
		w := newTestStore(t).setUp()
		w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
		f := w.stayed(1)
		before := w.isUsedFile(f.Sha256)
		arrival(w, f)
		w.stayed(3)
		if after := w.isUsedFile(f.Sha256); before || !after {
			t.Errorf("%s: repair and backups see the file before: %v, after: %v; want only after", name, before, after)
		}
	}
}
