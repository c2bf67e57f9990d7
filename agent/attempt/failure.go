package attempt

import (
	"context"
	"fmt"
	"strings"
	"time"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/terminal"
)

// checkResult decides after the end of the job whether the attempt failed: by how the job ended, then by its outputs.
// If it did not, the outputs are uploaded next.
func (a *Attempt) checkResult(ctx context.Context) (err error) {
	end := a.end()
	if end == nil {
		return job.Failf(definition.ClassSiteTransient, "the site has no information on how the job ended")
	}
	defer func() {
		err = a.excuseLane(*end, err)
		a.judgeNode(*end, err)
		a.clearCacheAfterRun(err)
	}()

	bundle, err := a.load(ctx)
	if err != nil {
		return err
	}

	e := a.ended()
	err = e.NoteChanges(ctx)
	a.keepFindings(e)
	if err != nil {
		return err
	}
	if err := a.checkLane(bundle); err != nil {
		return err
	}
	if err := e.CheckPackages(a.failureOf(*end, bundle.Definition)); err != nil {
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
	e := a.ended()
	e.End = end
	a.noteLeftovers()
	a.noteNetwork()
	a.noteProcessor()
	a.noteHashSeed()
	if end.Cause != batch.OutOfMemory && batch.HasNodeRunOut(a.Dir.Meta()) {
		a.Notes.AddAs(siteapi.NoteDoubt, "the node ran out of memory, and a process was killed; it may have belonged "+
			"to this job or to another job on that node")
	}
	end.Reason = e.General(end.Reason)
	if doubt := batch.DoubtOfFiles(a.Dir.Meta()); doubt != "" {
		a.Notes.AddAs(siteapi.NoteDoubt, "%s", doubt)
	}
	exit, err := batch.ReadExit(a.Dir.Meta())
	if err == nil && exit.Error != "" && (end.Cause == batch.Exited || d.Checkpoint != nil && exit.Error == "sync") {
		return job.Failf(definition.ClassSiteTransient, "%s", e.General(terminal.Text([]byte(exit.Problem()))))
	}
	if err := a.failureOfSlurm(end); err != nil {
		return err
	}
	if err := a.failureOfStart(e); err != nil {
		return err
	}
	if parts, ok := a.workspace().(workspace.Checkpointer); ok && d.Checkpoint != nil && e.EndedByAgent == nil {
		if err := parts.EndOfPart(context.Background(), &definition.Bundle{Definition: d}, e); err != nil {
			return err
		}
	}

	switch end.Cause {
	case batch.OverRunLimit:
		whole := time.Duration(a.Lease.EarlierSeconds+a.Lease.RunLimitSeconds) * time.Second
		return job.RunLimitFailure(" of %s", whole)
	case batch.Cancelled:
		if failure := a.endedByAgent(); failure != nil {
			return failure
		}
		// A person there decided that. Another attempt could run at the same site.
		return job.Failf(definition.ClassSiteConfig, "the job was cancelled at the site%s", job.ReasonSuffix(end.Reason))
	case batch.OutOfMemory:
		limit := fmt.Sprintf("the %d MiB it had", a.Lease.Resources.MemoryBytes>>20)
		if d.OwnSite().AsWritten {
			limit = "Slurm gave it"
		}
		message := siteapi.MemoryPrefix + " " + limit + job.ReasonSuffix(end.Reason)
		return &job.Failure{Class: definition.ClassDefinition, Code: siteapi.FailureMemory, Message: message}
	case batch.NodeFailed:
		return job.Failf(definition.ClassSiteTransient, "the machine that ran the job failed%s", job.ReasonSuffix(end.Reason))
	case batch.Preempted:
		return job.Failf(definition.ClassPreempted, "the batch system preempted the job to run another one%s",
			job.ReasonSuffix(end.Reason))
	case batch.NeverStarts:
		return job.Refusedf(definition.ClassSiteConfig, "the batch system of site %s would never start the job%s",
			a.rt.Site, job.ReasonSuffix(end.Reason))
	case batch.Exited:
		return a.failureOfExit(end, d)
	}
	if a.isAdopted() {
		return job.Failf(definition.ClassLost,
			"site %s has lost the job: neither the batch system nor the job's directory shows how it ended", a.rt.Site)
	}
	return job.Failf(definition.ClassSiteTransient, "the job ended for an unknown reason%s", job.ReasonSuffix(end.Reason))
}

// failureOfStart returns a Failure of the site if nothing shows that the code has run. Then neither the time of the
// batch job nor its exit code says anything about the code.
func (a *Attempt) failureOfStart(e *workspace.Ended) error {
	end := e.End
	if end.Cause != batch.Exited && end.Cause != batch.OverRunLimit {
		return nil
	}
	_, noStart := batch.ReadStarted(a.Dir.Meta())
	noLaunch := a.checkLaunched(e)
	switch {
	case noStart != nil && a.isAdopted():
		return job.Failf(definition.ClassLost, "site %s has lost the job: the job's files are no longer there", a.rt.Site)
	case end.Cause == batch.OverRunLimit && (noStart != nil || noLaunch != nil):
		return job.Failf(definition.ClassSiteTransient,
			"the job hung while starting at site %s, until its wall time ran out; the code did not run", a.rt.Site)
	}
	return noLaunch
}

// failureOfExit returns the Failure that follows from the exit of the code, or nil. The definition maps exit codes to
// classes.
func (a *Attempt) failureOfExit(end batch.Record, d *definition.Definition) error {
	class := d.ExitClass(workspace.ExitStatus(end))
	if class == definition.ClassOK {
		return nil
	}
	if d.Run.Launcher != "" && cause.LacksPMI(a.Dir.ReadEnd(jobdir.Stderr, 0, jobdir.MaxSearched)) {
		return a.softwareFailure("srun cannot start programs with this MPI library; the site's administrator must " +
			"set batch.mpi in agent.toml")
	}
	message := a.ended().ExitMessage(workspace.ExitStatus(end), d)
	if d.Script != nil && len(a.data.Argv) > 0 && cause.IsNotStarted(message, a.data.Argv[0]) {
		class = definition.ClassDefinition // ClassUser means that the status is the script's own
	}
	a.noteAdvice(d, message)
	return job.Failf(class, "%s", message)
}

// noteLeftovers adds a note about processes that the wrapper had to end.
func (a *Attempt) noteLeftovers() {
	left := batch.ReadLeftovers(a.Dir.Meta())
	if left == nil {
		return
	}
	names := ""
	if len(left.Names) > 0 {
		names = fmt.Sprintf(" (%.200s)", terminal.Text([]byte(strings.Join(left.Names, ", "))))
	}
	a.Notes.Add("processes that were still running after the code ended%s were killed, because %s; results may be "+
		"incomplete. Make the script wait for them or stop them", names, left.Reason())
}

// classOfSite is for a failure after which another site may run the job. To try the only one again is useless.
func (a *Attempt) classOfSite() definition.Class {
	if a.data.IsBound {
		return definition.ClassSiteConfig
	}
	return definition.ClassSiteTransient
}
