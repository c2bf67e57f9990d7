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

	needs := software.Job{Env: p.Env, CutNetwork: !plan.CutNetwork && l.cutsNetworkOnNode(d)}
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

// cutsNetworkOnNode reports whether the commands before the code can cut the network, if the code wants that.
func (l *Launch) cutsNetworkOnNode(d *definition.Definition) bool {
	if !d.CutsNetwork() {
		return false
	}
	if d.Run.Launcher != "" || l.Lease.Resources.Nodes > 1 {
		l.Notes.Add("%sthe tasks of a parallel job need the network to reach each other", launch.NetworkNote)
		return false
	}
	return true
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

func (l *Launch) Finish(_ context.Context, p launch.Plan, _ *workspace.OnDisk, _ *batch.Job, _ batch.Record) launch.Plan {
	return p
}

func (l *Launch) Judge(b *definition.Bundle, p launch.Plan, e *workspace.Ended, endOfPart func() error) error {
	if err := l.checkLane(b); err != nil {
		return err
	}
	launch.NoteEnd(p, e)
	return launch.FailureOf(b.Definition, p, e, endOfPart)
}
