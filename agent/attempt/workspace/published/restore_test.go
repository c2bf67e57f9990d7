package published

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

func TestRestoredTimes(t *testing.T) {
	a, at := jobtest.New(t), func(ms int64) time.Time { return time.UnixMilli(1e12 + ms) }
	a.Lease.Created = at(-5000)
	for name, ms := range map[string]int64{"old": 0, "d/a": 9001, "d/b": 9002, "d/e/": 9002} {
		a.Lease.Checkpoint = append(a.Lease.Checkpoint, siteapi.SavedFile{
			File: siteapi.File{Path: name}, FileState: siteapi.FileState{Mode: 0o600, ModifiedNs: at(ms).UnixNano()},
		})
	}
	for name, c := range map[string]struct {
		restored  time.Time
		old, a, b int64
	}{
		"clocks that agree":         {at(9003), 0, 9001, 9002},
		"the first clock was ahead": {at(5000), 0, 3000, 4000},
		"an older agent":            {time.Time{}, -5000, -5000, -5000},
	} {
		want := map[string]time.Time{"old": at(c.old), "d/a": at(c.a), "d/b": at(c.b), "d/e/": at(c.b), "d/": at(c.b)}
		if diff := cmp.Diff(want, restoredTimes(a, c.restored)); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}

func TestCheckpointWithoutTimesHasANote(t *testing.T) {
	a := jobtest.New(t)
	a.Lease.Checkpoint = []siteapi.SavedFile{{File: siteapi.File{Path: "state/"}}}
	d := &definition.Definition{Format: 2, Checkpoint: &definition.Checkpoint{Files: []string{"state"}}}
	restored, err := placeCheckpoint(t.Context(), &workspace.OnDisk{Job: a}, d)
	notes := a.Notes.All()
	if err != nil || !restored.IsZero() || len(notes) != 1 || !strings.Contains(notes[0].Text, "lost their modification times") {
		t.Errorf("got the time %v, the notes %q and %v; want no time, and a note about the times", restored, notes, err)
	}
}

// TestInputsAreJustOlderThanTheCheckpoint: they must stay newer than what an earlier job has left in a cache.
func TestInputsAreJustOlderThanTheCheckpoint(t *testing.T) {
	a := jobtest.New(t)
	jobtest.Write(t, a.Dir.MetaFile(jobdir.ParamsFile), "")
	a.Lease.Created = time.Now().Add(-3 * time.Hour)
	first := a.Lease.Created.Add(time.Hour)
	for i, saved := range []time.Time{first.Add(time.Hour), first, time.Unix(1, 0)} {
		a.Lease.Checkpoint = append(a.Lease.Checkpoint, siteapi.SavedFile{
			File: siteapi.File{Path: strconv.Itoa(i)}, FileState: siteapi.FileState{Mode: 0o600, ModifiedNs: saved.UnixNano()},
		})
	}
	empty := &workspace.Empty{OnDisk: workspace.OnDisk{Job: a}, Bundle: &definition.Bundle{Definition: new(definition.Definition)}}
	r := &workspace.Described{Filled: &workspace.Filled{Empty: empty, Inputs: new(inputs.Placed)}}
	if _, err := dateBeforeCheckpoint(r); err != nil || !r.InputTime.Before(first) || first.Sub(r.InputTime) > time.Second {
		t.Errorf("got %v, %v; want a time just before %v", r.InputTime, err, first)
	}
}
