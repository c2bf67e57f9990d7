package attempt

import (
	"context"
	"fmt"
	"io"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
)

// Failure is why an attempt ends without complete results. Every step can return one as its error: before the job
// runs (prepare.go, inputs.go), after its end (failureOf below), and for its outputs (outputs.go, upload.go).
type Failure struct {
	Class   definition.Class `json:"class"`
	Message string           `json:"message"`
	// Only with ClassLost: another work folder of the site may have the files.
	Elsewhere bool `json:"elsewhere,omitempty"`

	cause error // in this process only; may be nil
}

// Error returns the message.
func (f *Failure) Error() string { return f.Message }

// Unwrap returns the error that caused the failure, if it is known.
func (f *Failure) Unwrap() error { return f.cause }

func failf(class definition.Class, format string, args ...any) *Failure {
	return &Failure{Class: class, Message: fmt.Sprintf(format, args...)}
}

// policyFailure returns the Failure of a job that the site's policy refuses.
func (a *Attempt) policyFailure(err error) error {
	return failf(definition.ClassSiteConfig, "site %s: %v", a.rt.Site, err)
}

// preparationFailure returns the Failure for an error of this machine, such as a full disk.
func preparationFailure(err error) error {
	failure := failf(definition.ClassSiteTransient, "the site could not prepare the job: %v", err)
	failure.cause = err
	return failure
}

// maxMessage is the greatest length in bytes of a code's own error message.
const maxMessage = 2000

// checkResult decides after the end of the job whether the attempt failed: by how the job ended, then by its outputs.
// If it did not, the outputs are uploaded next.
func (a *Attempt) checkResult(ctx context.Context) error {
	end := a.end()
	if end == nil {
		return failf(definition.ClassSiteTransient, "the site has no information on how the job ended")
	}

	bundle, err := a.loadDefinition(ctx)
	if err != nil {
		return err
	}

	if err := a.failureOf(*end, bundle.Definition); err != nil {
		return err
	}

	if _, err := a.findOutputs(ctx); err != nil {
		return err
	}

	return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
}

// failureOf returns the Failure that follows from the end of the job, or nil. What the batch system did to the job
// counts first, then its exit code.
func (a *Attempt) failureOf(end batch.Record, d *definition.Definition) error {
	switch end.Cause {
	case batch.OverRunLimit:
		return failf(definition.ClassRunLimit, "the job reached its run limit of %s", a.runLimit())
	case batch.Cancelled:
		if failure := a.endedByAgent(); failure != nil {
			return failure
		}
		// A person there decided that. Another attempt could run at the same site.
		return failf(definition.ClassSiteConfig, "the job was cancelled at the site%s", reasonSuffix(end.Reason))
	case batch.OutOfMemory:
		return failf(definition.ClassDefinition, "the job needed more memory than the %d MiB it had%s",
			a.lease.Resources.MemoryBytes>>20, reasonSuffix(end.Reason))
	case batch.NodeFailed:
		return failf(definition.ClassSiteTransient, "the machine that ran the job failed%s", reasonSuffix(end.Reason))
	case batch.Preempted:
		return failf(definition.ClassPreempted, "the batch system stopped the job in favour of another one%s",
			reasonSuffix(end.Reason))
	case batch.NeverStarts:
		return failf(definition.ClassSiteConfig, "the batch system of site %s would never start the job%s",
			a.rt.Site, reasonSuffix(end.Reason))
	case batch.Exited:
		return a.failureOfExit(end, d)
	}
	if a.isAdopted() {
		return failf(definition.ClassLost,
			"site %s has lost the job: neither the batch system nor the job's folder shows how it ended", a.rt.Site)
	}
	return failf(definition.ClassSiteTransient, "the job ended for an unknown reason%s", reasonSuffix(end.Reason))
}

func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// failureOfExit returns the Failure that follows from the exit of the code, or nil. The definition maps exit codes to
// classes.
func (a *Attempt) failureOfExit(end batch.Record, d *definition.Definition) error {
	code, message := end.ExitCode, fmt.Sprintf("the code ended with exit code %d", end.ExitCode)
	if end.Signal != 0 {
		code = 128 + end.Signal
		message = "the code was ended by signal " + unix.SignalName(syscall.Signal(end.Signal))
	}

	if exit, err := batch.ReadExit(a.dir.meta()); err == nil && exit.Error != "" {
		return failf(definition.ClassSiteTransient, "%s", exit.Problem())
	}
	if err := a.checkLaunched(); err != nil {
		return err
	}

	class := d.ExitClass(code)
	if class == definition.ClassOK {
		return nil
	}

	if own := a.errorMessage(); own != "" {
		message = own
	}
	return failf(class, "%s", message)
}

// errorMessage returns the code's own error message: the content of $CONSORT_ERROR_FILE, or the last line of its
// standard error that is not blank.
func (a *Attempt) errorMessage() string {
	if message := printable(a.dir.readEnd(errorFile, maxMessage, false)); message != "" {
		return message
	}
	lines := strings.Split(strings.TrimRight(string(a.dir.readEnd(stderrFile, maxMessage, true)), " \t\r\n"), "\n")
	return printable([]byte(lines[len(lines)-1]))
}

// readEnd reads the first or last bytes of a file in meta/. It returns nothing if the file cannot be read.
func (dir folder) readEnd(name string, most int64, last bool) []byte {
	f, size, err := dir.open(dir.metaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()
	if last && size > most {
		if _, err := f.Seek(size-most, io.SeekStart); err != nil {
			return nil
		}
	}
	data, err := io.ReadAll(io.LimitReader(f, most))
	if err != nil {
		return nil
	}
	return data
}

// printable makes a message of untrusted bytes: valid UTF-8 without control characters and surrounding blanks.
func printable(data []byte) string {
	s := strings.ToValidUTF8(string(data), string(utf8.RuneError))
	s = strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case unicode.IsControl(r) || r == 0xFFFE || r == 0xFFFF:
			return -1
		}
		return r
	}, s)
	return strings.TrimSpace(s)
}
