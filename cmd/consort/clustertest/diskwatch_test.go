package clustertest

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// diskStall is the duration of a sync from which the machine's disk counts as stalled. A usual sync takes a few
// milliseconds.
const diskStall = 100 * time.Millisecond

// diskWatch measures syncs of a small file on the disk that all nodes share. While that disk stalls, the cluster cannot
// acknowledge a change, whatever the nodes do. The disks of virtual machines can stall several times a minute.
type diskWatch struct {
	mu      sync.Mutex // held during a sync
	longest time.Duration
}

func (l *load) watchDisk() *diskWatch {
	file, err := os.Create(filepath.Join(l.t.TempDir(), "probe"))
	must(l.t, err)

	w := &diskWatch{}
	l.spawn(1, func(ctx context.Context, _ int) {
		defer file.Close()
		for pause(ctx, 20*time.Millisecond) {
			if err := w.measureSync(file); err != nil {
				l.t.Errorf("measure the disk: %v", err)
				return
			}
		}
	})
	return w
}

func (w *diskWatch) measureSync(file *os.File) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	start := time.Now()
	if _, err := file.WriteAt([]byte("x"), 0); err != nil {
		return err
	}
	err := file.Sync()
	w.longest = max(w.longest, time.Since(start))
	return err
}

// takeLongest returns the longest sync since the last call.
func (w *diskWatch) takeLongest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	longest := w.longest
	w.longest = 0
	return longest
}

// sufferWithoutStall causes a fault at the leader and returns the outage. It repeats the fault if the disk has stalled
// meanwhile. The third outage counts in any case, so a fault that always stalls the disk is still measured.
func (l *load) sufferWithoutStall(f fault, disk *diskWatch) time.Duration {
	l.t.Helper()
	for try := 1; ; try++ {
		disk.takeLongest()
		outage := l.suffer(f, l.leader())
		longestSync := disk.takeLongest()
		if longestSync < diskStall || try == 3 {
			return outage
		}
		l.t.Logf("the outage of %v does not count, because the disk stalled for %v", outage, longestSync)
	}
}
