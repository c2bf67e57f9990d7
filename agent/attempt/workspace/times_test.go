package workspace

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestPassedOnAfterPowerCut: an output that nobody has synced must not replace the user's file.
func TestPassedOnAfterPowerCut(t *testing.T) {
	boot, err := batch.BootID()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		boot          string
		job, modified time.Duration // after the fence
		isLost        bool
	}{
		"no restart":   {boot, time.Second, -time.Second, false},
		"given file":   {"earlier", time.Second, -time.Second, true},
		"written file": {"earlier", 2 * time.Second, time.Second, false},
		"long job":     {"earlier", time.Hour, -time.Second, false},
	} {
		a := Ended{OnDisk: OnDisk{Job: jobtest.New(t)}}
		a.Fence = Fence{Time: time.Now().Add(-c.job), Boot: c.boot}
		output := filepath.Join(a.Work(), "out")
		err := errors.Join(a.Dir.Create(), a.Dir.Write(a.Dir.MetaFile(batch.ExitFile), nil), a.Dir.Write(output, nil),
			os.Chtimes(output, time.Time{}, a.Fence.Time.Add(c.modified)))
		if err != nil {
			t.Fatal(err)
		}

		err = a.syncPassedOn([]job.Output{{ManifestFile: siteapi.ManifestFile{Path: "out"}}})
		failure, failed := errors.AsType[*job.Failure](err)
		if (err != nil) != c.isLost || failed && failure.Class != definition.ClassLost {
			t.Errorf("%s: got %v; want a lost attempt: %v", name, err, c.isLost)
		}
	}
}
