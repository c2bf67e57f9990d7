package sbatch

import (
	"slices"
	"strings"
)

// JobName returns the name that the options give a job, or "". As in sbatch, later sources override earlier ones:
// #SBATCH lines, #BSUB lines, #PBS lines, the environment, and the command line.
func JobName(h Header, getenv func(name string) string, arguments []Option) (name string) {
	options := slices.Clone(FirstComponent(h.Options))
	isIgnorePBS := func(o Option) bool { return o.Name == "ignore-pbs" }
	if getenv("SBATCH_IGNORE_PBS") == "" && !slices.ContainsFunc(slices.Concat(h.Options, arguments), isIgnorePBS) {
		options = append(options, h.foreignNames("#BSUB", "-J")...)
		options = append(options, h.foreignNames("#PBS", "-N")...)
	}
	if value := getenv("SBATCH_JOB_NAME"); value != "" {
		options = append(options, Option{Name: "job-name", Value: value})
	}

	for _, o := range slices.Concat(options, FirstComponent(arguments)) {
		if o.Name == "job-name" {
			name = o.Value
		}
	}
	return name
}

// foreignNames returns the job names that a flag gives in the lines for one other batch system.
func (h Header) foreignNames(prefix, flag string) (names []Option) {
	var words []string
	for _, line := range h.Foreign {
		if rest, isOfSystem := strings.CutPrefix(line, prefix); isOfSystem {
			more, _ := split(rest) // sbatch reports an open quote
			words = append(words, more...)
		}
	}

	for i, word := range words {
		value, isName := strings.CutPrefix(word, flag)
		if isName && value == "" && i+1 < len(words) {
			value = words[i+1]
		}
		if isName {
			names = append(names, Option{Name: "job-name", Value: value})
		}
	}
	return names
}
