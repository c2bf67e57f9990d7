package siteapi

import (
	"math"
	"testing"
	"time"
)

func TestPlaces(t *testing.T) {
	idle := []NodeKind{{Count: 3, Cores: 8, GPUs: 1, MemoryBytes: 100}}
	for name, c := range map[string]struct {
		queue BatchQueue
		job   Resources
		want  int
	}{
		"cores":           {job: Resources{Cores: 3}, want: 6},
		"memory":          {job: Resources{MemoryBytes: 40}, want: 6},
		"GPUs":            {job: Resources{GPUs: 1}, want: 3},
		"two nodes":       {job: Resources{Nodes: 2}, want: 1},
		"whole nodes":     {queue: BatchQueue{WholeNodes: true}, want: 3},
		"shorter blocked": {queue: BatchQueue{Blocked: []JobSize{{Cores: 1, Seconds: 30}}}, want: 0},
		"longer blocked":  {queue: BatchQueue{Blocked: []JobSize{{Cores: 1, Seconds: 90}}}, want: 24},
	} {
		c.queue.Idle = idle
		if got, _ := c.queue.Places(c.job.Demand(), 60); got != c.want {
			t.Errorf("%s: %d jobs would start, want %d", name, got, c.want)
		}
	}
}

func TestReportedWaitsFitDurations(t *testing.T) {
	r := PollRequest{Queues: []BatchQueue{{LongestWaitSeconds: math.MaxInt64, Starts: []JobStart{{AgeSeconds: -5}}}}}
	r.LimitQueues()
	if q := r.Queues[0]; time.Duration(q.LongestWaitSeconds)*time.Second <= 0 || q.Starts[0].AgeSeconds != 0 {
		t.Errorf("got %+v, want a positive duration and the age 0", q)
	}
}
