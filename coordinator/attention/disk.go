package attention

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/coordinator/sftpserver"
	"consort/shared/config"
	"consort/shared/userapi"
)

const (
	kindDiskTrend = "disk-trend"
	kindRoom      = "room"

	day         = 24 * time.Hour
	sampleEvery = time.Hour
	// trendOver is how far the trend looks back, and ahead. It needs at least a day, because files come and expire.
	trendOver = 7 * day
)

// DiskTrend predicts when the disk of a node is full. The zero value is ready, and safe for concurrent use.
type DiskTrend struct {
	mu      sync.Mutex
	samples []diskSample // the oldest first
}

type diskSample struct {
	time time.Time
	free uint64
}

// Lines takes the free bytes of the node, and returns a line if they last for less than a week.
func (d *DiskTrend) Lines(node string, free uint64, now time.Time) []userapi.Attention {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.samples = slices.DeleteFunc(d.samples, func(s diskSample) bool { return now.Sub(s.time) > trendOver })
	if len(d.samples) == 0 || now.Sub(d.samples[len(d.samples)-1].time) >= sampleEvery {
		d.samples = append(d.samples, diskSample{now, free})
	}
	first := d.samples[0]
	if now.Sub(first.time) < day || first.free <= free {
		return nil
	}
	perDay := float64(first.free-free) * float64(day) / float64(now.Sub(first.time))
	days := float64(free) / perDay
	if days >= float64(trendOver/day) {
		return nil
	}
	return []userapi.Attention{{
		Kind: kindDiskTrend, Urgency: userapi.Soon, Node: node, Link: "/help/operators/files#free-disk-space",
		Title: fmt.Sprintf("the disk of node %s will be full in about %s", node, roughly(time.Duration(days*float64(day)))),
		Effect: fmt.Sprintf("The disk has %.1f GiB free, and fills by %.1f GiB a day. When it is full, the node "+
			"accepts no new jobs or files.",
			float64(free)/(1<<30), perDay/(1<<30)),
		Action: "Enlarge the disk, delete jobs, or lower the users' quotas.",
	}}
}

// RoomLines returns a line if a node keeps refusing the outputs of jobs. They are given with the largest first.
func RoomLines(node string, waiting []sftpserver.Waiting) []userapi.Attention {
	if len(waiting) == 0 {
		return nil
	}
	const named = 5
	var others []string
	for _, w := range waiting[1:min(len(waiting), named)] {
		others = append(others, fmt.Sprintf("%s (%s)", w.Job, config.Size(w.Bytes).Decimal()))
	}
	if len(waiting) > named {
		others = append(others, fmt.Sprintf("and %d more", len(waiting)-named))
	}

	first := waiting[0]
	line := userapi.Attention{
		Kind: kindRoom, Urgency: userapi.Now, Node: node, Link: "/help/operators/files#a-result-that-does-not-fit",
		Title: fmt.Sprintf("node %s has no room for the outputs of job %s (%s)",
			node, first.Job, config.Size(first.Bytes).Decimal()),
		Effect: fmt.Sprintf("The outputs stay at their site, and the job cannot complete: %v.", first.Reason),
		Action: fmt.Sprintf(`Delete old jobs, enlarge the disks, or give up these outputs with "consort job abort %s".`,
			first.Job),
	}
	if len(others) > 0 {
		line.Effect += " These jobs wait too: " + strings.Join(others, ", ") + "."
	}
	return []userapi.Attention{line}
}
