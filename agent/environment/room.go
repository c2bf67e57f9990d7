package environment

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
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

// RemoveRubbish removes what kills have left, and the layers of wheels that no environment has. What cannot be removed
// stays for the next time.
func (f Folder) RemoveRubbish() { f.removeRubbish(new(Installation)) }

// removeRubbish spares the layers of next, which may have no record yet.
func (f Folder) removeRubbish(next *Installation) {
	all, _ := f.List("")
	for _, in := range all {
		if in.State == siteapi.InstallFailed {
			_ = f.removeFiles(in.Name)
		} else if in.isRubbish() {
			_ = f.Remove(in.Name)
		}
	}

	all, err := f.List("")
	if err != nil {
		return
	}
	isKept := layersOf(append(all, *next)...)
	for _, in := range all {
		isKept[in.Name] = !in.isRubbish() || isKept[in.Name] // a changed base may have lost its last environment
	}
	entries, _ := os.ReadDir(f.Dir)
	for _, entry := range entries {
		name := strings.TrimSuffix(entry.Name(), filepath.Ext(entry.Name()))
		if !validName.MatchString(name) || isKept[name] {
			continue
		}
		if in, err := f.read(name); isWheel(name) || errors.Is(err, fs.ErrNotExist) || err == nil && in.isRubbish() {
			_ = f.Remove(name)
		}
	}
}

// Sizes has the layers of wheels by their names.
type Sizes map[string]Installation

// Sizes reads the sizes of the layers of wheels.
func (f Folder) Sizes() (Sizes, error) {
	wheels, err := f.list(isWheel)
	sizes := Sizes{}
	for _, in := range wheels {
		sizes[in.Name] = in
	}
	return sizes, err
}

// Of returns what environments take together with their wheels. A wheel that they share counts once.
func (s Sizes) Of(environments ...Installation) (bytes, files int64) {
	for _, in := range environments {
		bytes += in.Bytes
		files += in.Files
	}
	for name := range layersOf(environments...) {
		bytes += s[name].Bytes
		files += s[name].Files
	}
	return bytes, files
}

// keepFailures is how long the log of a failure is kept.
const keepFailures = 7 * 24 * time.Hour

// makeRoom removes unused environments, the oldest first, until all fit the limits together with next. If that is not
// enough, it removes none, and fails with ErrInUse.
func (f Folder) makeRoom(next *Installation, limits *packages.Offer) error {
	f.removeRubbish(next)
	all, err := f.List("")
	users, usersErr := f.Users()
	sizes, sizesErr := f.Sizes()
	if err := errors.Join(err, usersErr, sizesErr); err != nil {
		return err
	}

	var chosen []string
	kept := []Installation{*next}
	for _, in := range all {
		if in.State == siteapi.InstallFailed && (in.ID == next.ID || time.Since(in.Used) > keepFailures) {
			chosen = append(chosen, in.Name)
		} else if in.Name != next.Name {
			kept = append(kept, in)
		}
	}
	for limits.Excess(sizes.Of(kept...)) != "" {
		isLayer := layersOf(kept...)
		i := slices.IndexFunc(kept, func(in Installation) bool {
			isNeeded := in.Name == next.Name || users[in.Name] > 0 || isLayer[in.Name]
			return !isNeeded && in.State != siteapi.InstallFailed && !in.mayHaveBatchJob()
		})
		if i < 0 {
			return ErrInUse
		}
		chosen = append(chosen, kept[i].Name)
		kept = slices.Delete(kept, i, i+1)
	}

	for _, name := range chosen {
		if err := f.Remove(name); err != nil {
			return err
		}
	}
	if chosen != nil {
		f.removeRubbish(next)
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
	defer f.removeRubbish(next)
	sizes, _ := f.Sizes() // then too much is freed
	all, _ := f.List("")  // then there is nothing to free
	before, _ := sizes.Of(all...)
	for i := 0; i < len(all); i++ {
		if now, _ := sizes.Of(all...); hasFreed && before-now >= next.Bytes {
			break
		}
		if all[i].State == siteapi.Installed && f.Remove(all[i].Name) == nil {
			all = slices.Delete(all, i, i+1)
			hasFreed = true
			i = -1 // its base may be unused now
		}
	}
	return hasFreed
}
