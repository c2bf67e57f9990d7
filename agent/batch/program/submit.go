package program

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/lazyregexp"
)

// OpenWrapper is the first step of each submit. It checks the job or array, and returns its open script, which the
// caller closes. Errors wrap batch.ErrRejected. A submit command would follow a link that a code puts in place of the
// script. So a command that reads the script must get the open file.
func OpenWrapper(spec batch.Spec, checkPlacement func(batch.Placement) error) (*os.File, error) {
	if err := errors.Join(spec.Validate(), checkPlacement(spec.Placement)); err != nil {
		return nil, Reject(err)
	}
	if err := batch.CheckWrapper(spec.Wrapper); err != nil {
		return nil, Reject(err)
	}
	script, _, err := jobfile.Open(filepath.Dir(filepath.Dir(spec.Wrapper)), spec.Wrapper)
	if err != nil {
		return nil, Reject(err)
	}
	return script, nil
}

// Reject returns err as a batch.ErrRejected.
func Reject(err error) error {
	if errors.Is(err, batch.ErrRejected) {
		return err
	}
	return fmt.Errorf("%w: %w", batch.ErrRejected, err)
}

// SubmitError returns the meaning of the answer of a submit command that has printed no job id. noAnswer matches the
// messages after which the batch system may have the job. notNow matches those for a job that it may take later.
func (a Answer) SubmitError(noAnswer, notNow *lazyregexp.Regexp) error {
	kind := batch.ErrRejected
	switch {
	case a.Err == nil:
		return fmt.Errorf("%w: the submit command printed %.80q instead of a job id", batch.ErrAmbiguous, a.Out)
	case !a.Started, a.IsStopped:
		kind = batch.ErrBusy
	case !a.IsComplete, noAnswer.MatchString(a.Message):
		kind = batch.ErrAmbiguous
	case notNow.MatchString(a.Message):
		kind = batch.ErrBusy
	}
	return fmt.Errorf("%w: %w", kind, a.Err)
}

var plainPath = lazyregexp.New(`^[\pL\pN_./+=@-]+$`)

// CheckPlainPaths returns a batch.ErrRejected if the paths of a job have a character that a shell would interpret. It
// is for batch systems that do not quote them.
func CheckPlainPaths(spec batch.Spec) error {
	if !plainPath.MatchString(spec.Dir + spec.Wrapper) {
		return Reject(fmt.Errorf("it cannot use the path %q; choose a work directory whose path has only letters, "+
			"digits and _.+=@-",
			spec.Wrapper))
	}
	return nil
}

// Clock returns a wall time as HH:MM:SS, rounded up.
func Clock(wall time.Duration) string {
	seconds := int64((wall + time.Second - 1) / time.Second)
	return fmt.Sprintf("%02d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
}
