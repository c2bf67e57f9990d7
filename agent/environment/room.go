package environment

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// isRubbish reports whether no job will use an installation, unless one has a link to it.
func (in *Installation) isRubbish() bool {
	return in.State == Changed || in.State == siteapi.Installing && !in.mayHaveBatchJob() && time.Since(in.Used) > time.Hour
}

// mayHaveBatchJob reports whether only RemoveUnwanted may remove an installation.
func (in *Installation) mayHaveBatchJob() bool { return in.State == siteapi.Installing && in.Job != "" }

// RemoveRubbish removes what kills have left. What cannot be removed stays for the next time.
func (f Folder) RemoveRubbish() {
	entries, _ := os.ReadDir(f.Dir)
	for _, entry := range entries {
		name := strings.TrimSuffix(entry.Name(), ".gone")
		if !validName.MatchString(name) {
			continue
		}
		if in, err := f.read(name); errors.Is(err, fs.ErrNotExist) || err == nil && in.isRubbish() {
			_ = f.Remove(name)
		} else if in.State == siteapi.InstallFailed {
			_ = f.removeFiles(name)
		}
	}
}

// keepFailures is how long the log of a failure is kept.
const keepFailures = 7 * 24 * time.Hour

// makeRoom removes unused installations, the oldest first, until all fit the limits together with next. If that is not
// enough, it removes none, and fails with ErrInUse.
func (f Folder) makeRoom(next *Installation, limits *packages.Offer) error {
	f.RemoveRubbish()
	all, err := f.List("")
	users, usersErr := f.Users()
	if err := errors.Join(err, usersErr); err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(in Installation) bool { return in.Name == next.Name })
	bytes, files := next.Bytes, next.Files
	for _, in := range all {
		bytes, files = bytes+in.Bytes, files+in.Files
	}

	var chosen []string
	for _, in := range all {
		isFailed, isOld := in.State == siteapi.InstallFailed, time.Since(in.Used) > keepFailures
		isUnused := !isFailed && users[in.Name] == 0 && !in.mayHaveBatchJob()
		if isFailed && (in.ID == next.ID || isOld) || isUnused && limits.Excess(bytes, files) != "" {
			chosen, bytes, files = append(chosen, in.Name), bytes-in.Bytes, files-in.Files
		}
	}
	if limits.Excess(bytes, files) != "" {
		return ErrInUse
	}
	for _, name := range chosen {
		if err := f.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

var fullDiskWords = lazyregexp.New(`(?i)no space left|quota|failure writing output|write failed|disk (is|may have been) full`)

// isDiskFull reports whether an installation has failed for lack of room. Installers do not always say so.
func (f Folder) isDiskFull(err error) bool {
	if lack, isShort := errors.AsType[*room.Shortage](err); isShort {
		return !lack.Never
	}
	failure, isFailure := errors.AsType[*Failure](err)
	if !isFailure {
		return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
	}
	var disk unix.Statfs_t
	return failure.Log != "" && fullDiskWords.MatchString(failure.Problem+failure.Log[max(0, len(failure.Log)-1000):]) ||
		unix.Statfs(f.Dir, &disk) == nil && (disk.Bavail == 0 || disk.Files > 0 && disk.Ffree == 0)
}

// freeDisk removes unused environments of at least the size of next, because the disk can be smaller than the limits. It
// reports whether there was one.
func (f Folder) freeDisk(next *Installation) (hasFreed bool) {
	all, _ := f.List("") // then there is nothing to free
	var freed int64
	for _, in := range all {
		if freed < next.Bytes && in.State == siteapi.Installed && f.Remove(in.Name) == nil {
			freed, hasFreed = freed+in.Bytes, true
		}
	}
	return hasFreed
}
