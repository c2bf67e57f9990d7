package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"consort/agent/batch"
	"consort/agent/batch/slurm"
	"consort/agent/inplace"
	"consort/agent/login"
	"consort/shared/siteapi"
)

func openSlurm(a *Agent, _ string, _ *closers) (batch.System, error) {
	return slurm.New(slurm.Config{Settings: a.cfg.Batch.Slurm}), nil
}

// validateSlurm returns an error that names the key to change.
func (b Batch) validateSlurm() error {
	if key := b.Slurm.FirstKey(); key != "" && b.System != systemSlurm {
		return fmt.Errorf("batch.%s: this key is only for slurm, but batch.system is %s; remove the key", key, b.System)
	}
	if err := b.Slurm.Validate(); err != nil {
		return fmt.Errorf("batch.%w", err)
	}
	return nil
}

// findSrun returns the path of the srun that belongs to the agent's sbatch. A site's own script in place of sbatch may
// have none next to it; then srun comes from the agent's PATH. The result is empty if there is none.
func findSrun() string {
	candidates := []string{"srun"}
	if sbatch, err := exec.LookPath("sbatch"); err == nil {
		candidates = []string{filepath.Join(filepath.Dir(sbatch), "srun"), "srun"}
		if target, err := filepath.EvalSymlinks(sbatch); err == nil {
			candidates = slices.Insert(candidates, 1, filepath.Join(filepath.Dir(target), "srun"))
		}
	}
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// inSlurm starts a launcher. Its arguments are the path of srun, which a node may lack, and the launcher's command.
// mpirun needs srun too, to reach other nodes. By default, srun lets the other tasks run on after one has failed; the
// variable also reaches an srun in a script of the site.
const inSlurm = `export SLURM_KILL_BAD_EXIT=1
[ -x "$1" ] || { shift; exec "$@"; }
[ "$2" != srun ] || { consort_srun=$1; shift 2; exec "$consort_srun" "$@"; }
command -v srun >/dev/null || PATH=$PATH:${1%/*}
shift; exec "$@"`

// slurmLauncher returns the command that runs an MPI launcher in a job of Slurm.
func slurmLauncher(srun string, launcher []string) []string {
	return slices.Concat([]string{"/bin/sh", "-c", inSlurm, "consort", srun}, launcher)
}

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
