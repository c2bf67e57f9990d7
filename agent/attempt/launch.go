package attempt

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/software"
	"consort/shared/definition"
)

const markLaunched = `(wc -c <../meta/` + jobdir.Stderr + ` >>../meta/` + jobdir.LaunchedFile +
	`) 2>/dev/null; : >../meta/` + jobdir.LaunchFile + ` && exec "$@"`

// addLaunch puts modules, MPI launcher and container before the commands of a program.
func (a *Attempt) addLaunch(ctx context.Context, p *batch.Program, r *workspace.Ready) error {
	d, site := r.Bundle.Definition, r.Permission
	needs := software.Job{
		Dir: string(a.Dir), Env: p.Env, Keep: keptVariables(p.Env, d, site), GPUs: a.Lease.Resources.GPUs > 0,
		Cache: site.Cache, CutNetwork: a.cutsNetworkOnNode(d),
	}
	p.HasTasks, p.Srun = d.Run.Launcher != "", a.rt.Wrapper.Srun
	if p.HasTasks {
		needs.MPI = a.mpi(d, r.RunLimit())
	}
	launch, err := site.Setup.Launch(ctx, needs)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return a.softwareFailure(err.Error())
	}

	if !launch.IsEmpty() || p.HasTasks {
		a.keepSeedLine("")
		if err := a.Dir.Write(a.Dir.MetaFile(jobdir.LaunchFile), []byte("the code has not started\n")); err != nil {
			return job.PreparationFailure(err)
		}
		p.Args = slices.Concat([]string{site.Setup.Shell(), "-c", a.hashSeedCommands(d) + markLaunched, "consort"}, p.Args)
	} else {
		a.setHashSeed(p, d)
	}
	p.Args = launch.Command(p.Args)
	for i, report := range p.Reports {
		p.Reports[i] = launch.Report(report)
	}
	return nil
}

// mpi returns how the tasks of a code with a launcher are started.
func (a *Attempt) mpi(d *definition.Definition, limit time.Duration) *software.MPI {
	r := a.Lease.Resources
	mpi := &software.MPI{
		Launcher:   a.rt.Wrapper.MPI,
		Task:       batch.Task{Dir: a.Dir.Meta(), OK: d.Run.Exit.OK},
		SharesNode: r.TotalTasks() > max(1, r.Nodes),
	}
	if a.rt.Wrapper.KeepRunLimit {
		mpi.Task.RunLimit = limit
	}
	if c := d.Checkpoint; c != nil { // a task that has saved its state must not end the others
		mpi.Task.NoticeSignal, mpi.Task.OK = c.Signal, slices.Concat(d.Run.Exit.OK, []int{cmp.Or(c.Exit, d.Run.Exit.OK[0])})
	}
	return mpi
}

// keptVariables returns the names of the variables that the definition or the agent has set.
func keptVariables(env []string, d *definition.Definition, site *job.Permission) (names []string) {
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		_, isDefined := d.Run.Environment[name]
		if ofSite, found := site.Variables[name]; isDefined || !found || value != ofSite {
			names = append(names, name)
		}
	}
	return names
}

// checkLaunched returns a Failure if a job has ended before the start of its code.
func (a *Attempt) checkLaunched(e *workspace.Ended) error {
	if len(a.Dir.ReadStart(jobdir.LaunchFile, 1)) == 0 {
		return nil
	}
	return a.softwareFailure(e.General(cause.OfLaunch(a.Dir.EndOfErrors())))
}

// softwareFailure allows another attempt, unless no other site can run the job.
func (a *Attempt) softwareFailure(reason string) *job.Failure {
	failure := a.SoftwareFailure(reason)
	failure.Class = a.classOfSite()
	return failure
}
