package steps

import (
	"errors"
	"strings"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// TestResultAfterFullDisk: the disk has room again when the job ends.
func TestResultAfterFullDisk(t *testing.T) {
	saved := &job.Failure{Class: definition.ClassStopped, HasCheckpoint: true}
	for name, c := range map[string]struct {
		result               error
		removed              int64 // bytes that the job had when the disk was full
		isInPlace, wasQueued bool
		want                 definition.Class
	}{
		"a success":         {want: definition.ClassSiteTransient},
		"a checkpoint":      {result: saved, want: definition.ClassSiteTransient},
		"above its scratch": {removed: 1 << 30, want: definition.ClassDefinition},
		"in place":          {isInPlace: true},
		"before its start":  {wasQueued: true},
	} {
		e := newEnded(t)
		jobtest.MarkStarted(t, e.Job)
		e.End, e.Facts.Started = batch.Record{Ended: true, Cause: batch.Exited}, time.Now()
		size := c.removed
		e.Room = e.Disk.Add(func() int64 { return size })
		e.Room.Peak()
		size = 0
		e.Disk.Observe(room.Disk{Size: 1 << 30})
		e.Disk.Observe(room.Disk{Size: 1 << 30, Free: 1 << 30})
		if c.wasQueued {
			e.Facts.Started = time.Now()
		}
		if c.isInPlace {
			e.Start = new(inplace.Start)
		}

		var class definition.Class
		err := New(e.Job, nil, nil).blameDisk(e, c.result)
		if f, ok := errors.AsType[*job.Failure](err); ok && strings.Contains(f.Message, "may be incomplete") {
			class = f.Class
		}
		if class != c.want || (err == nil) != (c.want == "") {
			t.Errorf("%s: got %#v, want the class %q", name, err, c.want)
		}
		notes := e.Notes.All()
		if hasDoubt := len(notes) > 0 && notes[0].Code == siteapi.NoteDoubt; hasDoubt != c.isInPlace {
			t.Errorf("%s: got the notes %v, want a doubt only in place", name, notes)
		}
	}
}
