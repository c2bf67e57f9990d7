package attempt

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/terminal"
)

// Failure is why an attempt ends without complete results. Every step can return one as its error: before the job
// runs (prepare.go, inputs.go), after its end (failureOf below), and for its outputs (outputs.go, upload.go).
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

	cause error // in this process only; may be nil
}

// Error returns the message.
func (f *Failure) Error() string { return f.Message }

// Unwrap returns the error that caused the failure, if it is known.
func (f *Failure) Unwrap() error { return f.cause }

func failf(class definition.Class, format string, args ...any) *Failure {
	return &Failure{Class: class, Message: fmt.Sprintf(format, args...)}
}

// failInputf is failf for a failure that one of the job's inputs has caused.
func failInputf(class definition.Class, format string, args ...any) *Failure {
	return failf(class, format, args...).withCode(siteapi.FailureInput)
}

func (f *Failure) withCode(code string) *Failure {
	f.Code = code
	return f
}

// sizeLimit matches the words of batch systems for a limit on the resources or the time of one job.
var sizeLimit = regexp.MustCompile(`(Assoc|QOS)(Max(Cpu|Node|Mem|GRES|Billing|Wall)\w*Per(Job|Node|User)|Min)|` +
	`Partition(Time|Node)Limit|MaxMemPerLimit|Requested (node configuration is not available|time limit is invalid)|` +
	`Memory specification can not be satisfied|More processors requested than permitted|` +
	`Job (violates|exceeds) queue (and/or server )?resource limits|not enough resources for your request`)

// refusedf is failf for a job that the batch system does not run. By the code, the coordinators know a
// refusal that is only about this job.
func refusedf(class definition.Class, format string, args ...any) *Failure {
	failure := failf(class, format, args...)
	failure.Refused = true
	if sizeLimit.MatchString(failure.Message) {
		failure.Code = siteapi.FailureJobSize
		failure.Message = siteapi.AboutSize + failure.Message
	}
	return failure
}

// policyFailure returns the Failure of a job that the site's policy refuses.
func (a *Attempt) policyFailure(err error) error {
	return failf(definition.ClassSiteConfig, "site %s: %v", a.rt.Site, err)
}

// preparationFailure returns the Failure for an error of this machine, such as a full disk.
func preparationFailure(err error) error {
	if errors.Is(err, staging.ErrNotCached) {
		return err // no failure: the step is repeated, and fetches the file again
	}
	failure := failf(definition.ClassSiteTransient, "the site could not prepare the job: %v", err)
	failure.cause = err
	return failure
}

// checkResult decides after the end of the job whether the attempt failed: by how the job ended, then by its outputs.
// If it did not, the outputs are uploaded next.
func (a *Attempt) checkResult(ctx context.Context) (err error) {
	end := a.end()
	if end == nil {
		return failf(definition.ClassSiteTransient, "the site has no information on how the job ended")
	}
	defer func() {
		err = a.excuseLane(*end, err)
		a.judgeNode(*end, err)
		a.clearCacheAfterRun(err)
	}()

	bundle, err := a.loadDefinition(ctx)
	if err != nil {
		return err
	}

	if err := a.noteChanges(ctx); err != nil {
		return err
	}
	if err := a.checkLane(bundle); err != nil {
		return err
	}
	if err := a.checkPackages(a.failureOf(*end, bundle.Definition)); err != nil {
		return err
	}

	if _, err := a.findOutputs(ctx); err != nil {
		return err
	}

	return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
}

// failureOf returns the Failure that follows from the end of the job, or nil. What the batch system did to the job
// counts first, then its exit code. Processes that had to be ended are only noted.
func (a *Attempt) failureOf(end batch.Record, d *definition.Definition) error {
	a.noteLeftovers()
	a.noteNetwork()
	a.noteProcessor()
	a.noteHashSeed()
	if end.Cause != batch.OutOfMemory && batch.HasNodeRunOut(a.dir.Meta()) {
		a.noteAs(siteapi.NoteDoubt, "the node ran out of memory, and a process was killed; it may have belonged "+
			"to this job or to another job on that node")
	}
	end.Reason = a.general(end.Reason)
	if doubt := batch.DoubtOfFiles(a.dir.Meta()); doubt != "" {
		a.noteAs(siteapi.NoteDoubt, "%s", doubt)
	}
	exit, err := batch.ReadExit(a.dir.Meta())
	if err == nil && exit.Error != "" && (end.Cause == batch.Exited || d.Checkpoint != nil && exit.Error == "sync") {
		return failf(definition.ClassSiteTransient, "%s", a.general(terminal.Text([]byte(exit.Problem()))))
	}
	if err := a.failureOfSlurm(end); err != nil {
		return err
	}
	if err := a.failureOfStart(end); err != nil {
		return err
	}
	if err := a.endOfPart(end, d); err != nil {
		return err
	}

	switch end.Cause {
	case batch.OverRunLimit:
		whole := time.Duration(a.lease.EarlierSeconds+a.lease.RunLimitSeconds) * time.Second
		return failf(definition.ClassRunLimit, siteapi.RunLimitPrefix+" of %s", whole).withCode(siteapi.FailureRunLimit)
	case batch.Cancelled:
		if failure := a.endedByAgent(); failure != nil {
			return failure
		}
		// A person there decided that. Another attempt could run at the same site.
		return failf(definition.ClassSiteConfig, "the job was cancelled at the site%s", reasonSuffix(end.Reason))
	case batch.OutOfMemory:
		limit := fmt.Sprintf("the %d MiB it had", a.lease.Resources.MemoryBytes>>20)
		if d.OwnSite().AsWritten {
			limit = "Slurm gave it"
		}
		message := siteapi.MemoryPrefix + " " + limit + reasonSuffix(end.Reason)
		return &Failure{Class: definition.ClassDefinition, Code: siteapi.FailureMemory, Message: message}
	case batch.NodeFailed:
		return failf(definition.ClassSiteTransient, "the machine that ran the job failed%s", reasonSuffix(end.Reason))
	case batch.Preempted:
		return failf(definition.ClassPreempted, "the batch system preempted the job to run another one%s",
			reasonSuffix(end.Reason))
	case batch.NeverStarts:
		return refusedf(definition.ClassSiteConfig, "the batch system of site %s would never start the job%s",
			a.rt.Site, reasonSuffix(end.Reason))
	case batch.Exited:
		return a.failureOfExit(end, d)
	}
	if a.isAdopted() {
		return failf(definition.ClassLost,
			"site %s has lost the job: neither the batch system nor the job's directory shows how it ended", a.rt.Site)
	}
	return failf(definition.ClassSiteTransient, "the job ended for an unknown reason%s", reasonSuffix(end.Reason))
}

// failureOfStart returns a Failure of the site if nothing shows that the code has run. Then neither the time of the
// batch job nor its exit code says anything about the code.
func (a *Attempt) failureOfStart(end batch.Record) error {
	if end.Cause != batch.Exited && end.Cause != batch.OverRunLimit {
		return nil
	}
	_, noStart := batch.ReadStarted(a.dir.Meta())
	noLaunch := a.checkLaunched()
	switch {
	case noStart != nil && a.isAdopted():
		return failf(definition.ClassLost, "site %s has lost the job: the job's files are no longer there", a.rt.Site)
	case end.Cause == batch.OverRunLimit && (noStart != nil || noLaunch != nil):
		return failf(definition.ClassSiteTransient,
			"the job hung while starting at site %s, until its wall time ran out; the code did not run", a.rt.Site)
	}
	return noLaunch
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
	class := d.ExitClass(exitStatus(end))
	if class == definition.ClassOK {
		return nil
	}
	if d.Run.Launcher != "" && cause.LacksPMI(a.dir.ReadEnd(jobdir.Stderr, 0, jobdir.MaxSearched)) {
		return a.softwareFailure("srun cannot start programs with this MPI library; the site's administrator must " +
			"set batch.mpi in agent.toml")
	}
	message := a.exitMessage(exitStatus(end), d)
	if d.Script != nil && len(a.data.Argv) > 0 && cause.IsNotStarted(message, a.data.Argv[0]) {
		class = definition.ClassDefinition // ClassUser means that the status is the script's own
	}
	a.noteAdvice(d, message)
	return failf(class, "%s", message)
}

// exitStatus returns the end of a code as a shell reports it.
func exitStatus(end batch.Record) int {
	if end.Signal != 0 {
		return 128 + end.Signal
	}
	return end.ExitCode
}

// noteLeftovers adds a note about processes that the wrapper had to end.
func (a *Attempt) noteLeftovers() {
	left := batch.ReadLeftovers(a.dir.Meta())
	if left == nil {
		return
	}
	names := ""
	if len(left.Names) > 0 {
		names = fmt.Sprintf(" (%.200s)", terminal.Text([]byte(strings.Join(left.Names, ", "))))
	}
	a.notef("processes that were still running after the code ended%s were killed, because %s; results may be "+
		"incomplete. Make the script wait for them or stop them", names, left.Reason())
}
