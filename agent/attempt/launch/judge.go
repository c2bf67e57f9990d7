package launch

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
	"consort/shared/terminal"
)

// This file interprets the end of a batch job.

// AddRecord adds to facts how the job ended.
func AddRecord(f *siteapi.Facts, end batch.Record) {
	f.Started = cmp.Or(end.Start.UTC(), f.Started)
	f.Ended = cmp.Or(end.End.UTC(), time.Now().UTC())
	f.Reason = end.Reason
	if end.ID != "" {
		f.BatchID = end.ID
	}
	if end.Node != "" {
		f.Node = end.Node
	}
	if name := unix.SignalName(syscall.Signal(end.Signal)); name != "" {
		f.Signal = name
	} else if end.Cause == batch.Exited {
		code := workspace.ExitStatus(end)
		f.ExitCode = &code
	}
	f.Usage = &siteapi.Usage{CPUSeconds: end.CPUSeconds, MaxRSSBytes: end.MaxRSSBytes, NodeMemoryBytes: end.NodeMemoryBytes}
	if end.Ran > 0 {
		f.Usage.WallSeconds = end.Ran.Seconds()
	} else if !f.Started.IsZero() {
		f.Usage.WallSeconds = max(0, f.Ended.Sub(f.Started).Seconds())
	}
}

// NoteEnd adds to the notes and the facts what the wrapper has found on the node.
func NoteEnd(p Plan, e *workspace.Ended) {
	NoteStop(e.Job)
	e.Facts.Processor = strings.Join(strings.Fields(terminal.Text(e.Dir.ReadStart("processor", 100))), " ")
	e.Facts.HashSeed = p.HashSeed(e.Dir)
	if e.End.Cause != batch.OutOfMemory && batch.HasNodeRunOut(e.Dir.Meta()) {
		e.Notes.AddAs(siteapi.NoteDoubt, "the node ran out of memory, and a process was killed; it may have belonged "+
			"to this job or to another job on that node")
	}
	if doubt := batch.DoubtOfFiles(e.Dir.Meta()); doubt != "" {
		e.Notes.AddAs(siteapi.NoteDoubt, "%s", doubt)
	}
}

// NoteStop is the part of NoteEnd that a cancelled job needs too: processes that had to be ended, and an open network.
func NoteStop(j *job.Job) {
	if left := batch.ReadLeftovers(j.Dir.Meta()); left != nil {
		names := ""
		if len(left.Names) > 0 {
			names = fmt.Sprintf(" (%.200s)", terminal.Text([]byte(strings.Join(left.Names, ", "))))
		}
		j.Notes.Add("processes that were still running after the code ended%s were killed, because %s; results may be "+
			"incomplete. Make the script wait for them or stop them", names, left.Reason())
	}
	if why := j.Dir.ReadStart(software.NetworkFile, 200); len(why) > 0 {
		line, _, _ := strings.Cut(string(why), "\n")
		j.Notes.Add("%sthe node cannot block it (%s)", NetworkNote, terminal.Text([]byte(line)))
	}
}

// NetworkNote begins the note of a trusted reproduction that has a network.
const NetworkNote = "network access was not blocked: "

// HashSeedFile in meta/ has one line with the PYTHONHASHSEED that the code has started with.
const HashSeedFile = "hashseed"

// HashSeed returns the recorded seed, or "".
func (p *Plan) HashSeed(dir jobdir.Dir) string {
	const maxLine = 32
	line := p.SeedLine
	if line == "" {
		line = string(dir.ReadStart(HashSeedFile, maxLine))
	}

	line, isWhole := strings.CutSuffix(line, "\n")
	seed := cmp.Or(line, definition.RandomHashSeed)
	if !isWhole || !definition.ValidHashSeed(seed) {
		return ""
	}
	return seed
}

// FailureOf does the work of Launch.Judge. What the batch system did to the job counts first, then its exit code.
func FailureOf(d *definition.Definition, p Plan, e *workspace.Ended, endOfPart func() error) error {
	end := e.End
	end.Reason = e.Generalize(end.Reason)
	exit, err := batch.ReadExit(e.Dir.Meta())
	if err == nil && exit.Error != "" && (end.Cause == batch.Exited || d.Checkpoint != nil && exit.Error == "sync") {
		return job.Failf(definition.ClassSiteTransient, "%s", e.Generalize(terminal.Text([]byte(exit.Problem()))))
	}
	if err := failureOfStart(p, e); err != nil {
		return err
	}
	if err := endOfPart(); err != nil {
		return err
	}

	switch end.Cause {
	case batch.OverRunLimit:
		whole := time.Duration(e.Lease.EarlierSeconds+e.Lease.RunLimitSeconds) * time.Second
		return job.RunLimitFailure(" of %s", whole)
	case batch.Cancelled:
		if e.EndedByAgent != nil {
			return e.EndedByAgent
		}
		// A person there decided that. Another attempt could run at the same site.
		return job.Failf(definition.ClassSiteConfig, "the job was cancelled at the site%s", job.ReasonSuffix(end.Reason))
	case batch.OutOfMemory:
		limit := fmt.Sprintf("the %d MiB it had", e.Lease.Resources.MemoryBytes>>20)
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
			e.Site, job.ReasonSuffix(end.Reason))
	case batch.Exited:
		return failureOfExit(d, p, e)
	}
	if e.IsAdopted {
		return job.Failf(definition.ClassLost,
			"site %s has lost the job: neither the batch system nor the job's directory shows how it ended", e.Site)
	}
	return job.Failf(definition.ClassSiteTransient, "the job ended for an unknown reason%s", job.ReasonSuffix(end.Reason))
}

// failureOfStart returns a Failure of the site if nothing shows that the code has run. Then neither the time of the
// batch job nor its exit code says anything about the code.
func failureOfStart(p Plan, e *workspace.Ended) error {
	end := e.End
	if end.Cause != batch.Exited && end.Cause != batch.OverRunLimit {
		return nil
	}
	_, noStart := batch.ReadStarted(e.Dir.Meta())
	isLaunched := len(e.Dir.ReadStart(jobdir.LaunchFile, 1)) == 0
	switch {
	case noStart != nil && e.IsAdopted:
		return job.Failf(definition.ClassLost, "site %s has lost the job: the job's files are no longer there", e.Site)
	case end.Cause == batch.OverRunLimit && (noStart != nil || !isLaunched):
		return job.Failf(definition.ClassSiteTransient,
			"the job hung while starting at site %s, until its wall time ran out; the code did not run", e.Site)
	case !isLaunched:
		return softwareFailure(p, e, e.Generalize(cause.OfLaunch(e.Dir.EndOfErrors())))
	}
	return nil
}

// failureOfExit returns the Failure that follows from the exit of the code, or nil. The definition maps exit codes to
// classes.
func failureOfExit(d *definition.Definition, p Plan, e *workspace.Ended) error {
	class := d.ExitClass(workspace.ExitStatus(e.End))
	if class == definition.ClassOK {
		return nil
	}
	if d.Run.Launcher != "" && cause.LacksPMI(e.Dir.ReadEnd(jobdir.Stderr, 0, jobdir.MaxSearched)) {
		return softwareFailure(p, e, "srun cannot start programs with this MPI library; the site's administrator must "+
			"set batch.mpi in agent.toml")
	}
	message := e.ExitMessage(workspace.ExitStatus(e.End), d)
	if d.Script != nil && len(e.Argv) > 0 && cause.IsNotStarted(message, e.Argv[0]) {
		class = definition.ClassDefinition // ClassUser means that the status is the script's own
	}
	noteAdvice(e.Job, d, message)
	noteOriginal(p, e)
	if p.Sandbox == batch.Inside && meetsSandbox.Match(e.Dir.EndOfErrors()) {
		e.Notes.Add("the job ran in the site's sandbox, where it can write only to its own directories, and cannot use " +
			"srun, sbatch or other commands of the batch system")
	}
	return job.Failf(class, "%s", message)
}

// meetsSandbox matches the errors of a code that has tried what the sandbox forbids.
var meetsSandbox = lazyregexp.New(`Read-only file system|(?m)^(srun|sbatch|squeue|scontrol): (error|fatal):`)

// softwareFailure allows another attempt, unless no other site can run the job.
func softwareFailure(p Plan, e *workspace.Ended, reason string) *job.Failure {
	failure := e.SoftwareFailure(reason)
	failure.Class = p.ClassOfSite()
	return failure
}

// ClassOfSite is for a failure after which another site may run the job. To try the only one again is useless.
func (p *Plan) ClassOfSite() definition.Class {
	if p.IsBound {
		return definition.ClassSiteConfig
	}
	return definition.ClassSiteTransient
}

// ExcuseLane replaces a failure that a neighbour may have caused: the memory that the lanes share has run out, and the
// code was not seen above its own. It is repeated as after a preemption, and the attempt without neighbours decides.
func ExcuseLane(e *workspace.Ended, result error) error {
	failure, failed := errors.AsType[*job.Failure](result)
	if !failed || e.End.Cause != batch.Exited && e.End.Cause != batch.Unknown || !e.Lease.IsFirstRun() ||
		failure.Class == definition.ClassPreempted || !batch.ReadSamples(e.Dir.Meta()).NodeRanOut {
		return result
	}
	return job.Failf(definition.ClassPreempted, "the job shared a batch job with other jobs, and failed after one of "+
		"their processes, or one of its own, was killed for using too much memory; the next attempt gets its own "+
		"batch job")
}

// noteAdvice says what to do if a code has failed for lack of software.
func noteAdvice(j *job.Job, d *definition.Definition, message string) {
	switch {
	case strings.HasPrefix(message, "ModuleNotFoundError"):
		j.Notes.Add("%s", moduleAdvice(j, d))
	case cause.LacksTeX(message, j.Dir.EndOfErrors()):
		j.Notes.Add("%s", texAdvice(j, d))
	}
}

func moduleAdvice(j *job.Job, d *definition.Definition) string {
	if d.Script != nil && d.Packages != nil && d.Packages.From != "" {
		return "add the missing module to the script's dependencies, use your active environment with --packages " +
			"current, or use the site's software with --packages none"
	}
	if d.Script != nil {
		return "a script does not use your machine's environment unless you add --packages current; you can also " +
			"list its dependencies in environment.yml, requirements.txt or pyproject.toml, or use a site's " +
			"software with " + softwareOptions(j)
	}

	advice := "a job can import only the modules that come with its code or that its site provides; add the " +
		"missing module to the code's packages or files"
	if d.Packages == nil && len(d.Software) > 0 {
		advice += fmt.Sprintf(`, or add to the site's policy.toml: [software.%q] and path = ["/ENVIRONMENT/bin"]`,
			d.Software[0].Name)
	}
	return advice
}

func texAdvice(j *job.Job, d *definition.Definition) string {
	remedy := "give the code a container image or site software with TeX Live"
	if d.Script != nil {
		remedy = "use an image with TeX Live (--image FILE.sif), or a site's TeX with " + softwareOptions(j)
	}
	return "TeX is missing or incomplete at this site, and conda's texlive-core has no LaTeX; " + remedy +
		`. Matplotlib needs no TeX with rcParams["text.usetex"] = False`
}

func softwareOptions(j *job.Job) string {
	if ids.IsPersonal(j.Site) {
		return "--software, --module or --conda"
	}
	return "--software"
}
