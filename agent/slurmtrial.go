package agent

import (
	"cmp"
	"context"
	"os"
	"slices"

	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/inplace"
	"consort/agent/login"
	"consort/shared/siteapi"
)

// trySlurm answers a question with a Trial, whose signature has been checked.
func (a *Agent) trySlurm(ctx context.Context, q siteapi.FileQuestion) siteapi.FileAnswer {
	answer := siteapi.FileAnswer{ID: q.ID}
	e, err := login.Read(ctx, true)
	if err != nil {
		answer.Problem = err.Error()
		return answer
	}

	var env []string
	for name, value := range e.Variables {
		env = append(env, name+"="+value)
	}
	defaults, _ := a.policy.placementOfKey(q.Key)
	dir := cmp.Or(inplace.WithHome(a.cfg.Site, q.Directory), os.Getenv("HOME"))
	script := batch.JobScript{
		StartDir: dir, SubmitDir: dir, Env: slices.Concat(env, q.Trial.Variables), Umask: e.Umask, Limits: e.Limits,
		Header: slurm.ScriptHeader(q.Trial.Header, "trial", defaults), Arguments: q.Trial.Arguments,
	}

	answer.Verdict, answer.Refused, err = slurm.New(slurm.Config{Settings: a.cfg.Batch.Slurm}).TryScript(ctx, script)
	if err != nil {
		answer.Problem = err.Error()
	}
	return answer
}
