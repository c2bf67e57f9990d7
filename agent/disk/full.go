package disk

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/room"
)

const (
	// trialSize is more than the room that a wrapper frees for its report.
	trialSize = 64 << 10
	// trialGap is for how long a trial write speaks for further measurements that show a full disk.
	trialGap = time.Second
	// maxPeriods limits the memory. Older periods are joined, so that none is forgotten.
	maxPeriods = 1000
)

// period is a time in which writes may have failed: from the last sign of room to the last sign of none.
type period struct {
	from, to time.Time
	cause    error // ENOSPC or EDQUOT
}

// fullness is what the agent has seen of a full disk. The disk's mu guards it.
type fullness struct {
	watched

	periods []period  // the oldest first
	roomAt  time.Time // of the last sign of room
	isOpen  bool      // there was none since the last period

	triedAt               time.Time // of the trial write that isOpen rests on
	isCounted, isCounting bool      // the files of the attempts, in the last period
}

// watched has the arguments of Watch. It is zero for other disks than the work folder's.
type watched struct {
	dir, marker string
	measure     func() (room.Disk, error)
}

// Watch names a directory on the disk for trial writes. The time of the file marker tells the next process when the disk
// was last full, because setting it needs no room.
func (d *Disk) Watch(dir, marker string) {
	var earlier []period
	if info, err := os.Stat(marker); err == nil {
		earlier = []period{{to: info.ModTime(), cause: unix.ENOSPC}}
	} else if os.WriteFile(marker, nil, 0o600) == nil { // an agent must start on a full disk too
		_ = os.Chtimes(marker, time.Time{}, time.Unix(1, 0))
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.full.watched = watched{dir, marker, func() (room.Disk, error) { return room.Measure(dir) }}
	d.full.periods = append(earlier, d.full.periods...)
}

func (d *Disk) watched() watched {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full.watched
}

// isFull tolerates the few blocks that a wrapper frees for its report, and those that a large write has not got.
func isFull(now room.Disk) bool { return now.Free < min(1<<20, now.Size/100) }

// Observe is told a measurement, without the cache as free space. It can wait for the file system.
func (d *Disk) Observe(now room.Disk) {
	if now.Size == 0 {
		return
	}
	if !isFull(now) {
		d.sawRoom()
		return
	}

	d.mu.Lock()
	isTried, wasFull := time.Since(d.full.triedAt) < trialGap, d.full.isOpen
	d.mu.Unlock()
	switch {
	case !isTried:
		d.try(now)
	case wasFull:
		d.sawFull(unix.ENOSPC)
	}
}

// Look finds out whether the disk is full now. It writes, because a measurement shows neither quotas nor inodes.
func (d *Disk) Look() {
	if w := d.watched(); w.dir != "" {
		now, _ := w.measure() // zero after an error
		d.try(now)
	}
}

// Met is told an error of the agent that may be about this disk.
func (d *Disk) Met(err error) {
	cause := causeOf(err)
	if cause == nil {
		return
	}
	dir := d.watched().dir
	if of, ok := errors.AsType[*fs.PathError](err); ok && dir != "" && strings.HasPrefix(of.Path, dir+"/") {
		d.sawFull(cause)
		return
	}
	d.Look()
}

// causeOf returns ENOSPC, EDQUOT or nil.
func causeOf(err error) error {
	for _, cause := range []error{unix.ENOSPC, unix.EDQUOT} {
		if errors.Is(err, cause) {
			return cause
		}
	}
	return nil
}

// try checks a measurement with a write, and records the result.
func (d *Disk) try(before room.Disk) {
	after, err := d.watched().write()
	cause := causeOf(err)
	// Some file systems always show no free space. Their numbers stay the same while a write succeeds.
	if isFull(before) && (err != nil || after.Free != before.Free) {
		cause = cmp.Or(cause, error(unix.ENOSPC))
	}
	if cause != nil {
		d.sawFull(cause)
	} else if err == nil {
		d.sawRoom()
	}

	if isFull(before) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.full.triedAt = time.Now()
	}
}

// write writes a small file, and measures the disk while it exists.
func (w watched) write() (room.Disk, error) {
	if w.dir == "" {
		return room.Disk{}, errors.ErrUnsupported
	}
	f, err := os.CreateTemp(w.dir, ".room-")
	if err != nil {
		return room.Disk{}, err
	}
	removeErr := os.Remove(f.Name())
	data := make([]byte, trialSize)
	rand.Read(data) // a file system may compress
	_, writeErr := f.Write(data)
	now, measureErr := w.measure()
	return now, errors.Join(removeErr, writeErr, measureErr, f.Close())
}

func (d *Disk) sawRoom() {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.full
	if f.isOpen {
		f.triedAt = time.Time{}
	}
	f.roomAt, f.isOpen = time.Now(), false
}

func (d *Disk) sawFull(cause error) {
	d.mu.Lock()
	f, now := &d.full, time.Now()
	if !f.isOpen {
		f.periods = append(f.periods, period{from: f.roomAt, cause: cause})
		f.isOpen, f.isCounted = true, false
	}
	f.periods[len(f.periods)-1].to = now
	if len(f.periods) > maxPeriods {
		f.periods[1].from = f.periods[0].from
		f.periods = slices.Delete(f.periods, 0, 1)
	}
	if !f.isCounted && !f.isCounting {
		f.isCounted, f.isCounting = true, true
		go d.countPeaks()
	}
	marker := f.marker
	d.mu.Unlock()

	if marker != "" {
		_ = os.Chtimes(marker, time.Time{}, now) // this process knows it anyway
	}
}

// WasFull returns ENOSPC or EDQUOT if the disk has been seen full between two times, and otherwise nil.
func (d *Disk) WasFull(from, to time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range slices.Backward(d.full.periods) {
		if p.to.After(from) && p.from.Before(to) {
			return p.cause
		}
	}
	return nil
}
