package cli

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"

	"consort/cmd/consort/cli/history"
	"consort/shared/lazyregexp"
	"consort/shared/sbatch"
)

// This file has what "consort run" does for the options of sbatch.

func (r *scriptRun) addSlurmFlags() {
	flags := r.cmd.Flags()
	flags.String("chdir", "", "run in the directory with this `path` at your own site, without copying the project; --with "+
		"uploads files there")
	flags.String("array", "", "run a job array with these `tasks`, such as 1-200%20, as a sweep")
	flags.StringArrayVar(&r.sbatchWords, "sbatch", nil, "run as a job script, with this sbatch `option`; repeatable")
}

var slurmDependency = lazyregexp.New(`^after(ok|any|notok|corr)?:`)

func (r *scriptRun) readSlurmFlags(ctx context.Context) error {
	if slurmDependency.MatchString(r.asked.Results) {
		return usageError(r.cmd, "-d names the directory for results; to wait for a job, use --after %s", r.asked.Results)
	}
	words := slices.DeleteFunc(slices.Clone(r.sbatchWords), func(word string) bool { return word == "" })
	options, rest, err := sbatch.ParseArguments(words, nil)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%q is not an option", rest[0])
	}
	if err != nil {
		return usageError(r.cmd, "--sbatch: %v", err)
	}

	for _, name := range []string{"chdir", "array"} {
		if flag := r.cmd.Flags().Lookup(name); flag.Changed {
			options = append(options, sbatch.Option{Name: name, Value: flag.Value.String()})
		}
	}
	r.asked.Sbatch = options
	r.asked.IsJobScript = r.cmd.Flags().Changed("sbatch")
	r.asked.SweepOfArray = r.arrayNames().read
	r.asked.Environ = os.Environ()
	r.asked.LoginVariables = func() map[string]string { return r.loginVariables(ctx) }
	return r.chooseSubmitDir(ctx)
}

// applySlurmOptions obeys the options that only the script's header may have shown.
func (r *scriptRun) applySlurmOptions() error {
	s := r.script
	r.flags.dryRun = r.flags.dryRun || s.Switches["test-only"]
	r.news.IsDryRun = r.flags.dryRun
	r.job.Settings.After = append(r.job.Settings.After, s.After...)
	r.staysPlain = s.Account.InPlace != nil // it has no private files, and retryInPlace edits its text
	if s.Account.InPlace != nil && r.flags.key != "" {
		return usageError(r.cmd, "--key cannot be used with --chdir, because a job that runs in place may start "+
			"only once, and cannot be submitted twice")
	}
	if s.Array == nil {
		return r.checkSingleJob()
	}

	flags := r.cmd.Flags()
	if s.Array.Parallel > 0 && !flags.Changed("parallel") {
		must(flags.Set("parallel", strconv.Itoa(s.Array.Parallel)))
	}
	if r.asked.Sweep == "" && (r.flags.replace || r.onlyFailed) {
		return usageError(r.cmd, `name the array to run again with --name NAME; "consort sweep ls" lists the names`)
	}
	if r.asked.Sweep == "" {
		r.asked.Sweep = s.Sweep
		r.options = append(r.options, history.Option{Name: "name", Value: s.Sweep})
	}
	return nil
}
