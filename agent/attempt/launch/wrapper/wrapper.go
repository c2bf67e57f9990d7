// Package wrapper is the usual launch: the site chooses the options of the batch job, and Consort's wrapper starts the
// code with the site's software, and writes its logs. Such jobs can share a batch job, in lanes or as an array.
package wrapper

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/ids"
)

// Launch implements launch.Launch.
type Launch struct {
	*job.Job
	Turn *launch.Turn
}

func (l *Launch) Announce() { l.Turn.Leave() }

func (l *Launch) Prepare(ctx context.Context, r *workspace.Ready) (launch.Plan, error) {
	d, site, plan := r.Bundle.Definition, r.Permission, launch.NewPlan(r)
	p := batch.Program{Args: slices.Concat(r.Enter, r.Argv), Env: r.Env, HasTasks: d.Run.Launcher != "", Srun: l.Wrapper.Srun}
	plan.AskedVersions, p.Reports = launch.VersionCommands(d, site.Software)

	needs := software.Job{Env: p.Env}
	if !plan.CutNetwork {
		if err := l.cutNetworkOnNode(d, &needs); err != nil {
			return plan, err
		}
	}
	if p.HasTasks {
		needs.MPI = l.mpi(d, r.RunLimit())
	}
	before, err := launch.Software(ctx, r, needs)
	if err != nil {
		return plan, err
	}

	if before.IsEmpty() && !p.HasTasks {
		plan.SeedLine = l.setHashSeed(&p, d)
	} else {
		if err := launch.ExpectLaunch(l.Dir); err != nil {
			return plan, err
		}
		p.Args = slices.Concat([]string{site.Setup.Shell(), "-c", l.hashSeedCommands(d) + markLaunched, "consort"}, p.Args)
	}
	p.Args = before.Command(p.Args)
	for i, report := range p.Reports {
		p.Reports[i] = before.Report(report)
	}
	if err := launch.WriteWrapper(r, p); err != nil {
		return plan, err
	}

	plan.OwnBatchJob, err = l.needsOwnBatchJob(r)
	plan.NoArray = plan.OwnBatchJob && l.maySignalItself(r)
	return plan, err
}

// markLaunched writes jobdir.LaunchedFile, empties jobdir.LaunchFile, and starts the code.
const markLaunched = `(wc -c <../meta/` + jobdir.Stderr + ` >>../meta/` + jobdir.LaunchedFile +
	`) 2>/dev/null; : >../meta/` + jobdir.LaunchFile + ` && exec "$@"`

// mpi returns how the tasks of a code with a launcher are started.
func (l *Launch) mpi(d *definition.Definition, limit time.Duration) *software.MPI {
	r := l.Lease.Resources
	mpi := &software.MPI{
		Launcher:   l.Wrapper.MPI,
		Task:       batch.Task{Dir: l.Dir.Meta(), OK: d.Run.Exit.OK},
		SharesNode: r.TotalTasks() > max(1, r.Nodes),
	}
	if l.Wrapper.KeepRunLimit {
		mpi.Task.RunLimit = limit
	}
	if c := d.Checkpoint; c != nil { // a task that has saved its state must not end the others
		mpi.Task.NoticeSignal, mpi.Task.OK = c.Signal, slices.Concat(d.Run.Exit.OK, []int{cmp.Or(c.Exit, d.Run.Exit.OK[0])})
	}
	return mpi
}

// cutNetworkOnNode lets the commands before the code cut the network, if the code wants that.
func (l *Launch) cutNetworkOnNode(d *definition.Definition, needs *software.Job) error {
	const why = "the tasks of a parallel job need the network to reach each other"
	switch isParallel := d.Run.Launcher != "" || l.Lease.Resources.Nodes > 1; {
	case !d.CutsNetwork():
	case !isParallel:
		needs.CutNetwork = true
		needs.MustCutNetwork = d.ForbidsNetwork()
	case d.ForbidsNetwork():
		return job.Failf(definition.ClassSiteConfig, "site %s cannot run a code with resources.network = false, because %s; "+
			"the code's author can remove that key", l.Site, why)
	default:
		l.Notes.Add("%s%s", launch.NetworkNote, why)
	}
	return nil
}

// The default for PYTHONHASHSEED is set last, and only if the variable is unset. Unlike other defaults, it must not
// replace the value of a module, a conda environment or an image, on which the results of a published code can depend.

// hashSeedCommands returns the shell commands that set and record the seed, after modules and inside the container.
func (l *Launch) hashSeedCommands(d *definition.Definition) string {
	return `export PYTHONHASHSEED="${PYTHONHASHSEED-` + l.ForCode(d).HashSeed() + `}"; ` +
		`echo "$PYTHONHASHSEED" 2>/dev/null >../meta/` + launch.HashSeedFile + `; `
}

// setHashSeed does what hashSeedCommands do, for a program that starts without a shell. It returns the line.
func (l *Launch) setHashSeed(p *batch.Program, d *definition.Definition) string {
	const prefix = definition.HashSeedVariable + "="

	seed := l.ForCode(d).HashSeed()
	if i := slices.IndexFunc(p.Env, func(v string) bool { return strings.HasPrefix(v, prefix) }); i >= 0 {
		seed = strings.TrimPrefix(p.Env[i], prefix)
	} else {
		p.Env = append(p.Env, prefix+seed)
	}
	return seed + "\n"
}

func (l *Launch) AwaitTurn(_ context.Context, p launch.Plan) (launch.Plan, error) { return p, nil }

func (l *Launch) Watch(batch.State) {}

func (l *Launch) OpenLog(name string) (*os.File, *io.SectionReader, error) {
	f, size, err := l.Dir.Open(l.Dir.MetaFile(name))
	return f, io.NewSectionReader(f, 0, size), err
}

// Finish looks for the batch jobs that a script has left in its copy of the project. A sandbox has no sbatch.
func (l *Launch) Finish(ctx context.Context, p launch.Plan, on *workspace.OnDisk, ended *batch.Job, _ batch.Record) launch.Plan {
	hasCopy := on.Nest != "" && on.Start == nil
	if !hasCopy || l.InSandbox(p.Sandbox) || ended == nil || !l.Dir.HasStarted() {
		return p
	}
	if !ended.AwaitOtherJobs(ctx) {
		p.HasLeftJobs = ids.IsPersonal(l.Site) // only such a site can keep the directory
		return p
	}

	left := slices.DeleteFunc(ended.LeftJobs(), func(other batch.OtherJob) bool { return other.HasEnded })
	p.HasLeftJobs = launch.NoteLeftJobs(l.Job, left, on.Work())
	return p
}

func (l *Launch) Judge(b *definition.Bundle, p launch.Plan, e *workspace.Ended, endOfPart func() error) error {
	if err := l.checkLane(b); err != nil {
		return err
	}
	launch.NoteEnd(p, e)
	if err := launch.FailureOf(b.Definition, p, e, endOfPart); err != nil {
		return err
	}
	if p.HasLeftJobs && !ids.IsPersonal(l.Site) {
		return job.Failf(definition.ClassDefinition, "the script has submitted Slurm jobs that work in its directory, and "+
			"site %s deletes that directory now; call sbatch with --wait, or use a personal site", l.Site)
	}
	return nil
}
