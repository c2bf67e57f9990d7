package queuestatus

import (
	"math"
	"testing"
	"time"

	"consort/shared/siteapi"
)

func TestStatusAndFreeRoom(t *testing.T) {
	const age = 30 * time.Second
	idle := []siteapi.NodeKind{{Count: 2, Cores: 3}}
	for _, c := range []struct {
		queue siteapi.BatchQueue
		slots int
		want  string
	}{
		{siteapi.BatchQueue{Idle: idle, Starts: make([]siteapi.JobStart, 1), UsualWaitSeconds: 2},
			6, "free: 6 of 64 cores idle, recent jobs waited 2 s"},
		{siteapi.BatchQueue{Partition: "long", Waiting: 1, LongestWaitSeconds: 10},
			0, "busy: 0 of 64 cores idle in long, a job has been waiting for 40 s"},
		{siteapi.BatchQueue{Idle: idle, Blocked: []siteapi.JobSize{{Cores: 1, Seconds: 60}}},
			0, "busy: 6 of 64 cores idle, but jobs do not start on them"},
		{siteapi.BatchQueue{Idle: idle, Blocked: []siteapi.JobSize{{Cores: 3}}},
			6, "free: 6 of 64 cores idle"},
		{siteapi.BatchQueue{IsIdleUnknown: true},
			10, "unknown: the batch system does not report idle cores"},
		{siteapi.BatchQueue{Partition: "long", IsIdleUnknown: true, IsResting: true},
			10, "unknown: idle cores in long are checked only while jobs are waiting"},
		{siteapi.BatchQueue{IsIdleUnknown: true, Waiting: 1, LongestWaitSeconds: math.MaxInt64},
			0, "busy: the batch system does not report idle cores, a job has been waiting for 366 d"},
		{siteapi.BatchQueue{Partition: "a\n\x1b", Idle: []siteapi.NodeKind{{Count: -1, Cores: -8}}},
			0, "busy: 0 of 64 cores idle in a\ufffd\ufffd"},
	} {
		c.queue.Cores = 64
		twice := []siteapi.BatchQueue{c.queue, c.queue}
		all := All(twice, age)
		if len(all) != 1 || all[0].State+": "+all[0].Text != c.want {
			t.Errorf("got %+v, want only %q", all, c.want)
		}
		if room := FreeRoom(siteapi.Capacity{Slots: 10}, twice, age); room.Slots != c.slots {
			t.Errorf("%s: %d slots are free, want %d", c.want, room.Slots, c.slots)
		}
	}
}
