package jobscript

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/workspace"
	"consort/agent/batch/slurm"
	"consort/agent/software"
	"consort/shared/definition"
	"consort/shared/sbatch"
)

// This file has the options, variables and command that sbatch gets.

// slurmRequest returns what this job asks of sbatch. The definition must have such a table.
func (l *Launch) slurmRequest(d *definition.Definition) definition.ScriptSlurm {
	request := *d.OwnSite().Slurm
	values, _ := l.Values(d, l.Lease.Parameters, false) // the preparation has checked all three
	variables, _ := d.Environment(values)
	argv, _ := d.Argv(values)
	task := sbatch.TaskOf(slices.Concat(argv, variables))

	header, headerErr := sbatch.Parse(strings.Join(request.Header, "\n"))
	arguments, _, err := sbatch.ParseArguments(request.Arguments, nil)
	if task.Index == "" || headerErr != nil || err != nil { // sbatch reports an error
		return request
	}
	header.Options = task.Options(header.Options)
	request.Header = header.Lines()
	request.Arguments = sbatch.Words(task.Options(arguments))
	return request
}

func isOptionOfSbatch(variable string) bool { return strings.HasPrefix(variable, "SBATCH_") }

// splitSlurmVariables drops Consort's defaults and the variables of the login. It returns the variables that sbatch
// gets, and those that only the script gets.
func splitSlurmVariables(d *definition.Definition, env []string) (submitted, onNode []string) {
	for _, v := range env {
		name, _, _ := strings.Cut(v, "=")
		_, isDefined := d.Run.Environment[name]
		switch {
		case strings.HasPrefix(name, "CONSORT_"), isDefined && strings.HasPrefix(name, "SLURM_ARRAY_"):
			onNode = append(onNode, v)
		case isDefined, name == "PYTHONNOUSERSITE" && d.Packages != nil:
			submitted = append(submitted, v)
		case name == "MODULEPATH" && len(d.OwnSite().Modules) > 0: // --module must work with --export=NONE
			submitted = append(submitted, v)
		}
	}
	return submitted, onNode
}

// loginVariables returns the environment of a login, with the variables of the site's policy.
func loginVariables(site *job.Permission) []string {
	env := slices.Clone(site.Login.FunctionVariables)
	for _, name := range slices.Sorted(maps.Keys(site.Variables)) {
		env = append(env, name+"="+site.Variables[name])
	}
	return env
}

// slurmOverrides returns what the owner has chosen with Consort's own options.
func (l *Launch) slurmOverrides(d *definition.Definition) []string {
	own := d.OwnSite()
	options := slices.Concat(own.Options,
		slurm.Option("partition", own.Partition), slurm.Option("account", own.Account), slurm.Option("qos", own.QOS))
	if limit := l.TimeLeft(); limit != d.Duration.Default.Std() {
		minutes := int((limit + time.Minute - 1) / time.Minute)
		options = append(options, "--time="+strconv.Itoa(minutes))
	}
	return options
}

// slurmCommand puts modules, packages and secrets before the script's command, if it has any. env are its own variables.
func (l *Launch) slurmCommand(ctx context.Context, r *workspace.Ready, env []string) ([]string, error) {
	d, site, argv := r.Bundle.Definition, r.Permission, r.Argv
	before, err := launch.Software(ctx, r, software.Job{Env: env})
	if err != nil {
		return nil, err
	}

	steps := r.Exports
	if before.IsEmpty() && steps == "" {
		return argv, nil
	}
	if len(before.Enter) > 0 { // a container starts in work/
		if d.OwnSite().InPlace != nil {
			return nil, job.Failf(definition.ClassDefinition, "a job with --chdir cannot have an image; start the container in the script")
		}
		steps = `cd "./$1" && shift && ` + steps
		argv = slices.Concat([]string{strings.TrimPrefix(r.StartDir, l.Dir.Work()+"/")}, argv)
	}

	if err := launch.ExpectLaunch(l.Dir); err != nil {
		return nil, err
	}
	steps += `: >"${CONSORT_PARAMS%/*}/` + jobdir.LaunchFile + `" && exec "$@"`
	return before.Command(slices.Concat([]string{site.Setup.Shell(), "-c", steps, "consort"}, argv)), nil
}
