package batch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"consort/agent/jobfile"
	"consort/shared/atomicfile"
)

// holdTarget is the target of the link that HoldStart puts in place of the file started. A link appears in one step
// with its content. It leads to a directory, because the option noclobber lets a shell write to some other things.
const holdTarget = "./."

// HoldStart keeps all batch jobs of an attempt from starting its code, until ReleaseStart. Their wrappers end as at a
// second start. dir is Spec.Dir. isStarted reports that it is too late, because a wrapper has started already.
func HoldStart(dir string) (isStarted bool, err error) {
	root, err := jobfile.OpenFolder(filepath.Dir(dir), dir)
	if err == nil {
		defer root.Close()
		err = root.Symlink(holdTarget, StartedFile)
	}
	if errors.Is(err, fs.ErrExist) {
		return !IsHeld(dir), nil
	}
	if err != nil {
		return false, fmt.Errorf("prevent the job's earlier batch jobs from starting: %w", err)
	}
	return false, nil
}

// BlockStart is HoldStart for an attempt that the site gives back. It reports whether it is certain that the code has
// not started, and that no batch job can start it, even after a power cut. Otherwise the attempt can continue.
func BlockStart(dir string) (isBlocked bool, err error) {
	_, _ = jobfile.Refresh(dir) // the next calls have the error

	// A code can delete the file started, so a missing file proves nothing in a damaged folder.
	if !IsHeld(dir) && (HasEnded(dir) || !hasFile(dir, WrapperFile)) {
		return false, nil
	}

	isStarted, err := HoldStart(dir)
	if isStarted {
		return false, nil
	}
	if err == nil {
		err = atomicfile.SyncDir(dir)
	}
	if err != nil {
		return false, errors.Join(err, ReleaseStart(dir))
	}
	return true, nil
}

// ReleaseStart ends the effect of HoldStart, also that of an earlier process.
func ReleaseStart(dir string) error {
	if !IsHeld(dir) {
		return nil
	}
	root, err := jobfile.OpenFolder(filepath.Dir(dir), dir)
	if err == nil {
		defer root.Close()
		err = root.Remove(StartedFile)
	}
	if err != nil {
		return fmt.Errorf("let the batch job start: %w", err)
	}
	return nil
}

// IsHeld reports whether HoldStart is in effect.
func IsHeld(dir string) bool {
	target, _ := os.Readlink(filepath.Join(dir, StartedFile))
	return target == holdTarget
}
