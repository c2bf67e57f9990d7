package slurm

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Config configures a System. The zero value is usable.
type Config struct {
	Timeout  time.Duration // of each command; 0: 30 s. sbatch has four times as long
	ConfFile string        // path of slurm.conf; empty: as Slurm's commands find it
	Settings
}

// Settings are what an administrator can set in the table [batch] of agent.toml. The zero value is usable.
type Settings struct {
	Cluster     string            // one of the clusters that share a database; empty: that of this machine
	Environment map[string]string // variables for the commands

	MemoryOption string // one of memoryOptions; empty: as Slurm's configuration needs
	CoresOption  string // one of coresOptions; empty: the first
	GPUsOption   string // matches gpusOptionPattern; empty: as Slurm's configuration needs
}

// The keys of Settings in agent.toml.
const (
	keyCluster     = "cluster"
	keyEnvironment = "environment"
	keyMemory      = "memory_option"
	keyCores       = "cores_option"
	keyGPUs        = "gpus_option"
)

var (
	clusterPattern  = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
	variablePattern = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)

	// reservedVariable matches the variables that change what the agent sets itself, or the output that it reads.
	reservedVariable = lazyregexp.New(`^(TZ|LC_ALL|SLURM_(TIME_FORMAT|BITSTR_LEN)|S(QUEUE|INFO|ACCT|CANCEL)_\w+|` +
		`SBATCH_(ARRAY_INX|ERROR|EXPORT|GET_USER_ENV|GPUS\w*|GRES|INPUT|JOB_NAME|MEM_PER_\w+|(NO_)?REQUEUE|OPEN_MODE|` +
		`OUTPUT|TIMELIMIT|WAIT))$`)

	clusterVariables = []string{"SLURM_CLUSTERS", "SBATCH_CLUSTERS"}
)

// FirstKey returns the key of a setting that has a value, or nothing.
func (s Settings) FirstKey() string {
	switch {
	case s.Cluster != "":
		return keyCluster
	case len(s.Environment) > 0:
		return keyEnvironment
	case s.MemoryOption != "":
		return keyMemory
	case s.CoresOption != "":
		return keyCores
	case s.GPUsOption != "":
		return keyGPUs
	}
	return ""
}

// Validate returns an error that begins with the key to change.
func (s Settings) Validate() error {
	unknown := func(key, value string, supported ...string) error {
		return fmt.Errorf("%s: unknown value %q; supported: %s", key, value, strings.Join(supported, ", "))
	}
	switch {
	case s.Cluster != "" && !isOneCluster(s.Cluster):
		return fmt.Errorf("%s: %q is not the name of one cluster; sacctmgr list clusters shows the names",
			keyCluster, s.Cluster)
	case s.MemoryOption != "" && !slices.Contains(memoryOptions, s.MemoryOption):
		return unknown(keyMemory, s.MemoryOption, memoryOptions...)
	case s.CoresOption != "" && !slices.Contains(coresOptions, s.CoresOption):
		return unknown(keyCores, s.CoresOption, coresOptions...)
	case s.GPUsOption != "" && !gpusOptionPattern.MatchString(s.GPUsOption):
		return unknown(keyGPUs, s.GPUsOption, append(slices.Clone(gpusOptions), typedGPUsOptions("TYPE")...)...)
	}

	for _, name := range slices.Sorted(maps.Keys(s.Environment)) {
		if problem := variableProblem(name, s.Environment[name]); problem != "" {
			return fmt.Errorf("%s.%s: %s", keyEnvironment, name, problem)
		}
	}
	return nil
}

func isOneCluster(name string) bool {
	return clusterPattern.MatchString(name) && !strings.EqualFold(name, "all")
}

// variableProblem returns why the commands cannot have a variable, or nothing.
func variableProblem(name, value string) string {
	switch {
	case !variablePattern.MatchString(name):
		return "a variable name may contain only letters, digits and '_'"
	case strings.Contains(value, "\x00"):
		return "the value must not have a zero byte"
	case name == "PATH":
		return "the agent looks for Slurm's commands in its own PATH; set PATH where you start the agent"
	case slices.Contains(clusterVariables, name):
		return "instead of this variable, use the setting batch." + keyCluster
	case reservedVariable.MatchString(name):
		return "this variable cannot be used, because it changes what the agent sets or reads; remove it"
	}
	return ""
}

// environment returns the variables of all commands. The last one of two with the same name counts.
func (c Config) environment() []string {
	// Without SLURM_BITSTR_LEN, squeue and sacct shorten the list of the members of an array.
	return append([]string{"SLURM_TIME_FORMAT=%s", "SLURM_BITSTR_LEN=0"}, c.siteVariables()...)
}

// siteVariables returns the variables by which commands find the cluster, and those of the settings.
func (c Config) siteVariables() []string {
	env := program.Inherit("SLURM_CONF", "SLURM_CONF_SERVER")
	if c.ConfFile != "" {
		env = append(env, "SLURM_CONF="+c.ConfFile)
	}
	for name, value := range c.Environment {
		env = append(env, name+"="+value)
	}
	return env
}

// unusedVariables reports the variables of the agent with which sbatch by hand would send a job elsewhere than the
// agent does. cluster is the name of the cluster that answers the agent.
func (s Settings) unusedVariables(cluster string) (list []batch.Finding) {
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		name, value, _ := strings.Cut(variable, "=")
		_, isUsed := s.Environment[name]

		var fix string
		switch {
		case value == "" || isUsed:
		case slices.Contains(clusterVariables, name) && s.Cluster == "" && value != cluster:
			first, _, _ := strings.Cut(value, ",")
			if !isOneCluster(first) {
				first = "NAME"
			}
			fix = addToBatch(keyCluster, first)
		case strings.HasPrefix(name, "SBATCH_") && variableProblem(name, value) == "":
			fix = addLine(name, value, "the table [batch."+keyEnvironment+"] of agent.toml")
		}
		if fix != "" {
			list = append(list, batch.Finding{
				Subject: name,
				Problem: fmt.Sprintf("the variable %s is set to %q, but the agent's jobs do not use it", name, value),
				Fix:     fix + ", or start the agent without this variable",
			})
		}
	}
	return list
}

func addToBatch(key, value string) string {
	return addLine(key, value, "the table [batch] of agent.toml")
}

func addLine(key, value, where string) string {
	return fmt.Sprintf("add the line `%s = %q` to %s", key, value, where)
}
