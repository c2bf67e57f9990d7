package slurm

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// reserved are options of sbatch that the agent sets itself, or with which it could not follow its jobs.
var reserved = []string{
	"account", "array", "chdir", "cluster", "clusters", "comment", "cpus-per-task", "error", "export", "export-file",
	"get-user-env", "gid", "gpus-per-task", "help", "hold", "input", "job-name", "mem", "mem-per-cpu", "mem-per-gpu",
	"no-requeue", "nodes", "ntasks", "ntasks-per-node", "open-mode", "output", "parsable",
	"partition", "qos", "requeue", "test-only", "time",
	"uid", "usage", "version", "wait", "wrap",
}

// flags are options of sbatch that can be used without a value. Any other one would take the next option as its value.
var flags = []string{
	"contiguous", "exclusive", "nice", "no-kill", "overcommit", "oversubscribe", "reboot", "spread-job", "use-min-nodes",
}

var optionPattern = lazyregexp.New(`^--([a-z][a-z0-9-]+)(=.+)?$`)

// CheckOptions returns an error if a list of options cannot be added to those of sbatch. See batch.Placement.
func CheckOptions(options []string) error {
	for _, o := range options {
		m := optionPattern.FindStringSubmatch(o)
		if m == nil || strings.ContainsAny(o, "\x00\n") {
			return fmt.Errorf("%q is not an sbatch option of the form --name=value", o)
		}

		// sbatch accepts shortened names
		isReserved := slices.ContainsFunc(reserved, func(r string) bool { return strings.HasPrefix(r, m[1]) })
		switch {
		case slices.Contains([]string{"partition", "account", "qos"}, m[1]):
			return fmt.Errorf("instead of the option --%s, use the setting %s", m[1], m[1])
		case isReserved:
			return fmt.Errorf("the option --%s cannot be used, because the agent sets it or depends on it", m[1])
		case m[2] == "" && !slices.Contains(flags, m[1]):
			return fmt.Errorf("the option --%s needs a value: write --%s=VALUE", m[1], m[1])
		}
	}
	return nil
}
