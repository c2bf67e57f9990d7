package doctor

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/trial"
	"consort/agent/policy"
)

// checkSoftware runs a trial job for each software that needs more than variables. It also does so if this
// machine lacks a folder of its path, because the compute nodes may have it.
func (t *trials) checkSoftware(ctx context.Context) (all []Result) {
	if t.policy == nil {
		return nil // checkPolicy reports it
	}
	for _, name := range slices.Sorted(maps.Keys(t.policy.Software)) {
		if s := t.policy.Software[name]; !s.NeedsSetup() && !slices.ContainsFunc(s.Path, isNoFolder) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, t.cfg.TrialTimeout)
		result := ok("software "+name, "a trial job has loaded it")
		_, err := TrySoftware(limited, t.system, t.placed(agent.Trial{Software: name, Sandbox: t.sandbox}))
		if errors.Is(err, trial.ErrWaiting) {
			result = t.problemUnlessWaiting(result.Check, err)
		} else if err != nil {
			result = problem(result.Check, err.Error(), "correct [software."+name+"] in the policy; see docs/sites/software.md")
		}
		cancel()
		all = append(all, result)
	}
	return all
}

func isNoFolder(path string) bool {
	info, err := os.Stat(path)
	return err != nil || !info.IsDir()
}

// softwareScript prints the loaded modules in one line, and then all that a command prints. Its arguments are folders
// that must exist, then --, then the command, which may be empty.
const softwareScript = `while [ "$1" != -- ]; do
	[ -d "$1" ] || { echo "the folder $1 of path is missing" >&2; exit 1; }
	shift
done
shift
output=$("$@" 2>&1) || { status=$?; printf '%s\n' "$output" >&2; exit "$status"; }
printf '%s\n' "$LOADEDMODULES" "$output"`

// AskVersion returns a command for TrySoftware that prints what "PROGRAM --version" does, if that works.
func AskVersion(program string) []string {
	const script = `! command -v timeout >/dev/null || limit="timeout -s KILL 20"
! output=$($limit "$0" --version 2>&1) || printf '%s\n' "$output"`
	return []string{"/bin/sh", "-c", script, program}
}

// Found is what a trial job has found out about a software.
type Found struct {
	Modules string // the variable LOADEDMODULES
	Version string // in the output of the trial's command; may be empty
}

// TrySoftware runs a trial job with a software. The trial needs a policy, but no command.
func TrySoftware(ctx context.Context, system Batch, t agent.Trial) (Found, error) {
	p := *t.Policy
	s := p.Software[t.Software]
	for _, data := range p.Data { // a container must be able to mount them
		if dir, err := filepath.EvalSymlinks(data.Path); err == nil {
			s.Bind = append(slices.Clip(s.Bind), dir)
		}
	}
	p.Software = map[string]policy.Software{t.Software: s}

	t.Policy = &p
	t.Command = slices.Concat([]string{"/bin/sh", "-c", softwareScript, "consort"}, s.Path, []string{"--"}, t.Command)
	output, err := system.Run(ctx, t)
	modules, output, _ := strings.Cut(output, "\n")
	return Found{Modules: modules, Version: launch.VersionIn([]byte(output))}, err
}
