package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// asAfterLogin starts sbatch, which passes its umask and its limits on to the job. Arguments: the umask, the limits with
// one on each line, the agent's sbatch for a login that has none, and the arguments of sbatch.
const asAfterLogin = `set +p; umask "$1"
while read -r consort_option consort_value; do
	ulimit -S "$consort_option" "$consort_value" || ulimit -S "$consort_option" hard
done <<<"$2" 2>/dev/null
exec -a sbatch "$(type -P sbatch || echo "$3")" "${@:4}"`

// relayDelay is the seconds in which Slurm signals all processes of a step, one by one. See jobscript.bash.
const relayDelay = "0.2"

// submitScript submits a job script as its owner would. It also returns the warnings of sbatch.
func (s *System) submitScript(ctx context.Context, spec batch.Spec) (id, warning string, _ error) {
	script := spec.JobScript
	l, err := s.layout(ctx)
	if err != nil {
		return "", "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	_, noDir := os.Stat(script.SubmitDir + "/.")
	cluster := cmp.Or(s.settings.Cluster, l.global["ClusterName"])
	if err := errors.Join(spec.Validate(), batch.CheckWrapper(spec.Wrapper), noDir, checkScript(script, cluster)); err != nil {
		return "", "", program.Reject(err)
	}

	dependency := OwnDependency(script)
	if script.IsDeferred {
		if dependency, err = s.checkForgotten(ctx, script); err != nil {
			return "", "", err
		}
	}
	added, err := handOverOptions(script, dependency)
	if err != nil {
		return "", "", err
	}
	script = new(*script)
	script.Overrides = slices.Concat(script.Overrides, added)

	command := []string{spec.Wrapper}
	if l.signalsAllProcesses() {
		command = append(command, relayDelay)
	}
	a := s.runAsOwner(ctx, script, command...)
	return answeredID(a), a.Message, handOverError(script, a, scriptError(a, script.IsDeferred))
}

// runAsOwner calls sbatch as after a login. command is the path of a script with its arguments.
func (s *System) runAsOwner(ctx context.Context, script *batch.JobScript, command ...string) program.Answer {
	args := append(s.inCluster(scriptArguments(script)), command...)
	ofAgent, _ := exec.LookPath("sbatch") // the shell reports a missing command
	return s.runner.Run(ctx, program.Command{
		Name: "sbatch", Args: args, IsSubmit: true, StopAt: "retrying",
		EndsWithAgent: true, // a second batch job would not run the script, but Slurm would empty its log
		Starter: []string{
			"/bin/bash", "-p", "-c", asAfterLogin, "sbatch", script.Umask, strings.Join(script.Limits, "\n"),
			cmp.Or(ofAgent, "sbatch"),
		},
		Dir: script.SubmitDir, OnlyEnv: slices.Concat(s.siteEnv, script.Env, []string{"PWD=" + script.SubmitDir}),
	})
}

// wrongOption matches messages that quote the user's words, which must not be mistaken for an outage.
var wrongOption = lazyregexp.New(`unrecognized option|Invalid directive|sbatch --help`)

// scriptError is submitError for a job script. Only deferred jobs wait while Slurm refuses jobs, as it does at a
// limit on submitted jobs.
func scriptError(a program.Answer, isDeferred bool) error {
	err := submitError(a)
	if err == nil || !a.IsComplete {
		return err
	}
	if errors.Is(err, batch.ErrBusy) && !isDeferred || wrongOption.MatchString(a.Message) {
		return program.Reject(fmt.Errorf("sbatch: %s", cmp.Or(a.Message, program.OneLine("sbatch", a.Out))))
	}
	return err
}

// scriptArguments adds the agent's options to the first component, which ends at a colon in a heterogeneous job.
func scriptArguments(s *batch.JobScript) []string {
	end := slices.Index(s.Arguments, ":")
	if end < 0 {
		end = len(s.Arguments)
	}
	return slices.Concat(s.Arguments[:end], s.Overrides, []string{"--parsable", "--chdir=" + s.StartDir}, s.Arguments[end:])
}

// mayPass matches what --test-only also says about a request that Slurm would accept, and let wait.
var mayPass = lazyregexp.New(`(?i)nodes are busy|node configuration is not available|accounting/QOS policy|time limit is invalid`)

// TryScript asks sbatch --test-only about a request, and returns its words. isRefused is false if a submit might succeed.
func (s *System) TryScript(ctx context.Context, script batch.JobScript) (words string, isRefused bool, _ error) {
	f, err := os.CreateTemp("", "consort-trial-")
	if err != nil {
		return "", false, err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString("#!/bin/sh\n" + strings.Join(script.Header, "\n") + "\ntrue\n")
	if err := errors.Join(err, f.Close()); err != nil {
		return "", false, err
	}

	script.Overrides = slices.Concat(script.Overrides, []string{"--test-only"})
	a := s.runAsOwner(ctx, &script, f.Name())
	isRefused = a.Err != nil && errors.Is(scriptError(a, true), batch.ErrRejected) && !mayPass.MatchString(a.Message)
	return a.Message, isRefused, nil
}
