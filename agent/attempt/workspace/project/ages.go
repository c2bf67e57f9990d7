package project

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/workspace"
	"consort/agent/jobfile"
	"consort/agent/partrecord"
	"consort/shared/retry"
	"consort/shared/script"
)

// This file keeps the order by age where the copying would destroy it, so that a script finds the same "newest" file.

// maxTicking is how long a job waits in all for the clock of the file system to advance between its newest files.
const maxTicking = 100 * time.Millisecond

type agedEntry struct {
	path               string
	accessed, modified time.Time
}

// orderChangeTimes gives files and directories change times in the order of their modification times. A change time
// cannot be set, so each entry gets its present times again, the oldest first. A failure only spoils the order.
func orderChangeTimes(ctx context.Context, r *workspace.Ready) {
	root, err := r.Dir.OpenFolder(path.Join(r.Dir.Work(), script.CatchingDirs))
	if err != nil {
		return
	}
	defer root.Close()
	touchInOrder(ctx, root, listByAge(root))
}

func listByAge(root *os.Root) (all []agedEntry) {
	_ = fs.WalkDir(jobfile.FS(root), ".", func(p string, entry fs.DirEntry, err error) error {
		if err != nil || p == "." || !entry.IsDir() && !entry.Type().IsRegular() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			all = append(all, agedEntry{path: p, accessed: accessTime(info), modified: info.ModTime()})
		}
		return nil
	})
	slices.SortStableFunc(all, func(a, b agedEntry) int { return a.modified.Compare(b.modified) })
	return all
}

func accessTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Atim.Unix())
}

func touchInOrder(ctx context.Context, root *os.Root, all []agedEntry) {
	pause := clockTick() + time.Millisecond
	firstApart := len(all) - int(maxTicking/pause)

	var previous time.Time
	for i, e := range all {
		if ctx.Err() != nil {
			return
		}
		if root.Chtimes(e.path, e.accessed, e.modified) != nil || i < firstApart-1 {
			continue
		}

		changed := changeTime(root, e.path)
		isNewer := i > 0 && e.modified.After(all[i-1].modified)
		hasOnlySeconds := changed.Nanosecond() == 0 // then no pause is long enough
		if isNewer && !changed.After(previous) && !hasOnlySeconds && retry.Sleep(ctx, pause) == nil {
			_ = root.Chtimes(e.path, e.accessed, e.modified) // the same call has just succeeded
			changed = changeTime(root, e.path)
		}
		previous = changed
	}
}

// clockTick returns the step in which the kernel's time for files advances.
func clockTick() time.Duration {
	tick := unix.NsecToTimespec(int64(10 * time.Millisecond)) // the longest that Linux has
	_ = unix.ClockGetres(unix.CLOCK_REALTIME_COARSE, &tick)
	return time.Duration(tick.Nano())
}

func changeTime(root *os.Root, p string) time.Time {
	info, err := root.Lstat(p)
	if err != nil {
		return time.Time{}
	}
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}

// findDirectories returns the times of all directories, which restoring their files would change.
func findDirectories(work fs.FS) (dirs []partrecord.File) {
	_ = fs.WalkDir(work, ".", func(p string, entry fs.DirEntry, err error) error { // MatchOutputs names what is unreadable
		if err != nil || !entry.IsDir() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			dirs = append(dirs, partrecord.File{Name: []byte(p), Modified: info.ModTime().UnixNano()})
		}
		return nil
	})
	return dirs
}

func dateDirectories(work *os.Root, dirs []partrecord.File) error {
	for _, dir := range dirs {
		err := work.Chtimes(string(dir.Name), time.Now(), time.Unix(0, dir.Modified))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
