package job

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"consort/agent/client"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// Failure is why an attempt ends without complete results. Every step can return one as its error. After
// any other error, the step is repeated.
type Failure struct {
	Class   definition.Class `json:"class"`
	Message string           `json:"message"`
	Code    string           `json:"code,omitempty"` // see siteapi.FailRequest
	// Only with ClassLost: another work folder of the site may have the files.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Only with ClassStopped: the code has saved its state.
	HasCheckpoint bool `json:"hasCheckpoint,omitempty"`
	// The batch system has refused the job, or would never have started it.
	Refused bool `json:"refused,omitempty"`
	// Only with ClassCredential: see siteapi.FailRequest.
	Credential   string `json:"credential,omitempty"`
	PauseSeconds int64  `json:"pauseSeconds,omitempty"` // see siteapi.FailRequest

	Cause error `json:"-"` // in this process only; may be nil
}

func (f *Failure) Error() string { return f.Message }

// Unwrap returns the error that caused the failure, if it is known.
func (f *Failure) Unwrap() error { return f.Cause }

func Failf(class definition.Class, format string, args ...any) *Failure {
	return &Failure{Class: class, Message: fmt.Sprintf(format, args...)}
}

// FailInputf is Failf for a failure that one of the job's inputs has caused.
func FailInputf(class definition.Class, format string, args ...any) *Failure {
	return Failf(class, format, args...).WithCode(siteapi.FailureInput)
}

func (f *Failure) WithCode(code string) *Failure {
	f.Code = code
	return f
}

// sizeLimit matches the words of batch systems for a limit on the resources or the time of one job.
var sizeLimit = lazyregexp.New(`(Assoc|QOS)(Max(Cpu|Node|Mem|GRES|Billing|Wall)\w*Per(Job|Node|User)|Min)|` +
	`Partition(Time|Node)Limit|MaxMemPerLimit|Requested (node configuration is not available|time limit is invalid)|` +
	`Memory specification can not be satisfied|More processors requested than permitted|` +
	`Job (violates|exceeds) queue (and/or server )?resource limits|not enough resources for your request`)

// Refusedf is Failf for a job that the batch system does not run. By the code, the coordinators know a
// refusal that is only about this job.
func Refusedf(class definition.Class, format string, args ...any) *Failure {
	failure := Failf(class, format, args...)
	failure.Refused = true
	if sizeLimit.MatchString(failure.Message) {
		failure.Code = siteapi.FailureJobSize
		failure.Message = siteapi.AboutSize + failure.Message
	}
	return failure
}

// PolicyFailure returns the Failure of a job that the site's policy refuses.
func (j *Job) PolicyFailure(err error) error {
	return Failf(definition.ClassSiteConfig, "site %s: %v", j.Site, err)
}

// PreparationFailure returns the Failure for an error of this machine, such as a full disk. It is nil for nil.
func PreparationFailure(err error) error {
	if err == nil || errors.Is(err, staging.ErrNotCached) { // then the step is repeated, and fetches the file again
		return err
	}
	failure := Failf(definition.ClassSiteTransient, "the site could not prepare the job: %v", err)
	failure.Cause = err
	return failure
}

// ReasonSuffix returns a reason with a colon before it, or nothing.
func ReasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// IsDiskFull reports whether a disk or a quota was full, or room could not be reserved.
func IsDiskFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) || IsShortage(err)
}

// IsShortage reports whether room could not be reserved.
func IsShortage(err error) bool {
	_, is := errors.AsType[*room.Shortage](err)
	return is
}

// IsRefusal reports whether a request was refused for good, although the attempt is still the job's current one.
func IsRefusal(err error) bool { return client.IsFinal(err) && !client.IsStale(err) }

// RunLimitFailure returns the Failure of a job that had no time left. The text continues siteapi.RunLimitPrefix.
func RunLimitFailure(format string, args ...any) *Failure {
	return Failf(definition.ClassRunLimit, siteapi.RunLimitPrefix+format, args...).WithCode(siteapi.FailureRunLimit)
}

// SoftwareFailure returns the Failure of a job whose software does not start. Another node or site may have it.
func (j *Job) SoftwareFailure(reason string) *Failure {
	message := siteapi.SoftwareFailure(j.Site) + ReasonSuffix(reason)
	return &Failure{Class: definition.ClassSiteTransient, Code: siteapi.FailureSoftware, Message: message}
}
