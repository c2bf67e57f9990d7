package slurm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/sbatch"
)

// ScriptHeader returns the lines at the top of the wrapper of a job script. The site's defaults come first, so that the
// script's lines, the login's variables and the command line all override them.
func ScriptHeader(header []string, jobName string, defaults batch.Placement) []string {
	// A further component of a heterogeneous job inherits name, account and QoS, but not the rest.
	ofComponent := directives(slices.Concat(defaults.Options, Option("partition", defaults.Partition)))
	ofJob := slices.Concat(Option("job-name", jobName), Option("account", defaults.Account), Option("qos", defaults.QOS))

	lines := slices.Concat(directives(ofJob), ofComponent)
	for _, line := range header {
		lines = append(lines, line)
		if h, _ := sbatch.Parse(line); slices.ContainsFunc(h.Options, isSeparator) {
			lines = append(lines, ofComponent...)
		}
	}
	return lines
}

func isSeparator(o sbatch.Option) bool { return o.Name == sbatch.NextComponent }

// Option returns an option of sbatch, or nothing without a value.
func Option(name, value string) []string {
	if value == "" {
		return nil
	}
	return []string{"--" + name + "=" + value}
}

func directives(arguments []string) []string {
	options, _, _ := sbatch.ParseArguments(arguments, nil) // see CheckOptions
	return sbatch.Header{Options: options}.Lines()
}

func requestOf(s *batch.JobScript) sbatch.Request {
	return sbatch.ParseRequest(s.Header, s.Arguments, func(name string) string {
		value, _ := lookup(s.Env, name)
		return value
	})
}

// valueOf returns the value of an option that sbatch will use, or "".
func valueOf(s *batch.JobScript, name string, variables ...string) (value string) {
	request := requestOf(s)
	options := request.Header.Options
	for _, variable := range variables {
		if given, isSet := lookup(s.Env, variable); isSet {
			options = append(options, sbatch.Option{Name: name, Value: given})
		}
	}
	for _, o := range slices.Concat(options, request.Arguments) {
		if o.Name == name {
			value = o.Value
		}
	}
	return value
}

func lookup(env []string, name string) (value string, isSet bool) {
	for _, v := range slices.Backward(env) {
		if value, isSet := strings.CutPrefix(v, name+"="); isSet {
			return value, true
		}
	}
	return "", false
}

// ScriptNames returns the names that the components of a job script will have in Slurm.
func ScriptNames(s *batch.JobScript) []string { return requestOf(s).JobNames("") }

// IsSingleton reports whether Slurm will let a job script wait for the earlier jobs of its name.
func IsSingleton(s *batch.JobScript) bool { return requestOf(s).IsSingleton() }

// NeedsOneArray returns the option of a job script that has another meaning if its tasks are jobs of their own, or "".
func NeedsOneArray(s *batch.JobScript) string { return requestOf(s).QueueOption() }

// ScriptFiles returns the patterns of a job script's logs and input, with the names of job and user filled in.
func ScriptFiles(s *batch.JobScript) (logs []string, input string) {
	user, _ := lookup(s.Env, "USER")
	fill := strings.NewReplacer("%%", "%%", "%x", requestOf(s).JobName(), "%u", user).Replace

	logs = []string{fill(cmp.Or(valueOf(s, "output", "SBATCH_OUTPUT"), "slurm-%j.out"))}
	if pattern := valueOf(s, "error", "SBATCH_ERROR"); pattern != "" {
		logs = append(logs, fill(pattern))
	}
	return logs, fill(valueOf(s, "input", "SBATCH_INPUT"))
}

// checkScript returns why the agent could not follow a job script. cluster is the site's, or "" if it is not known.
func checkScript(s *batch.JobScript, cluster string) error {
	asked := valueOf(s, "clusters", "SBATCH_CLUSTERS", "SLURM_CLUSTERS")
	if asked != "" && !strings.EqualFold(asked, cluster) {
		return fmt.Errorf("--clusters or its environment variable asks for %q, but this site can track jobs only "+
			"in its own cluster, %s",
			asked, cluster)
	}
	for _, v := range [][2]string{{"SBATCH_ARRAY_INX", "--array"}, {"SBATCH_WAIT", "--wait"}} {
		if _, isSet := lookup(s.Env, v[0]); isSet {
			return fmt.Errorf("the variable %s is set, so Consort cannot track the job; unset it, also in your "+
				"login files on the cluster, and use consort sbatch %s instead", v[0], v[1])
		}
	}
	return nil
}
